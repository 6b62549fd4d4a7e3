/** Real relief processes that restart with their store, with a new one, or with a former one. */
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { type TierPlan, TierProcesses } from "../../support/tier-processes.ts";
import { idsOf, TierUsers } from "./tier-users.ts";

const ids = idsOf("ann", 100);
const restarted = [["relief-1"], ["relief-1", "relief-2"]];

async function startTier(plan: Omit<TierPlan, "fronts">) {
  const tier = await TierProcesses.start({ fronts: 2, ...plan });
  const users = new TierUsers(tier);
  onTestFinished(async () => {
    await users.close();
    tier.close();
    expect(tier.crashes).toEqual([]);
  });
  await users.write("web-0", ids);
  return { tier, users };
}

test("sessions survive restarts of relief processes while one is permanently down", async () => {
  const { tier, users } = await startTier({ reliefs: 3 });
  await tier.end("relief-0", "SIGKILL");
  for (const names of restarted) {
    await users.write("web-0", ids);
    await Promise.all(names.map((name) => tier.end(name, "SIGKILL")));
    await Promise.all(names.map((name) => tier.start(name)));
    expect(await users.check("web-1", ids)).toEqual([]);
  }
  await users.write("web-1", ids);
  expect(await users.check("web-0", ids)).toEqual([]);
});

test("a superseded store deletes its sessions and does not rejoin the ring", async () => {
  const volume = temporaryFolder();
  const volumeOf = (name: string) => (name === "relief-2" ? volume : undefined);
  const { tier, users } = await startTier({ reliefs: 3, volumeOf });
  const store = join(volume, "sessions");
  const former = join(volume, "former");
  const stored = () => tier.metricOf("relief-2", "spillway_relief_sessions");
  await eventually(async () => (await stored()) === ids.length);
  await tier.end("relief-2", "SIGKILL");
  renameSync(store, former);
  await tier.start("relief-2");
  await tier.ready();

  await tier.end("relief-2", "SIGKILL");
  rmSync(store, { recursive: true });
  renameSync(former, store);
  await tier.start("relief-2");
  await eventually(async () => (await stored()) === 0);
  await users.write("web-0", ids);
  expect(await users.check("web-1", ids)).toEqual([]);
  const metrics = await tier.metricsOf("relief-2");
  expect(metrics).toContain('spillway_relief_sessions{tier="web"} 0\n');
  expect(metrics).toContain('spillway_relief_whole{tier="web"} 0\n');

  // A new pod on the same volume is the member's successor.
  await tier.end("relief-2", "SIGKILL");
  await tier.replace("relief-2");
  await tier.ready();
  expect(await stored()).toBe(ids.length);
});
