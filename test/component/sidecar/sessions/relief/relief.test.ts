import { existsSync, readFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { createMetrics } from "../../../../../runtime/index.ts";
import { collectTierMetrics } from "../../../../../sidecar/sessions/metrics.ts";
import { Primary } from "../../../../../sidecar/sessions/protocol/primary.ts";
import { RecordFile } from "../../../../../sidecar/sessions/store/record-file.ts";
import { eventually } from "../../../../support/eventually.ts";
import { SharedSessionsRig } from "../../../../unit/sidecar/sessions/shared-sessions-rig.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const ids = Array.from({ length: 20 }, (_, id) => `${id}`);

function changeUsers(path: string): void {
  const text = readFileSync(path, "latin1").replaceAll("user-1", "user-3");
  writeFileSync(path, text, { encoding: "latin1", flag: "r+" });
}

test.each([
  { what: "changed while its pod runs", isStopped: false, damage: changeUsers },
  { what: "changed while its pod is stopped", isStopped: true, damage: changeUsers },
  {
    what: "given a version that is no number",
    isStopped: true,
    damage: (path: string) => writeFileSync(`${path}.format`, "r\n"),
  },
  {
    what: "truncated",
    isStopped: true,
    damage: (path: string) => truncateSync(path, statSync(path).size >> 1),
  },
])("a store that is $what is set aside, reported and filled again", async (it) => {
  const folder = temporaryFolder();
  const path = join(folder, "relief-0/sessions/web.mdb");
  const rig = await SharedSessionsRig.start(3, folder);
  const view = () => rig.tiersOf("relief-0").reliefViews[0];
  for (const id of ids) await rig.write("web-0", id, "user-1");
  if (it.isStopped) await rig.kill("relief-0");
  it.damage(path);
  if (it.isStopped) await rig.startPod("relief-0");
  for (const id of ids) expect(await rig.read("web-1", id)).toBe("user-1 from relief");
  // LMDB closes in real time.
  await eventually(async () => {
    await rig.cluster.time.elapse(1_000);
    const isReported = view()?.diskProblem?.includes("damaged") === true;
    return isReported && rig.reasonsOf("relief-0").length === 0;
  });
  expect(view()).toMatchObject({ records: ids.length, hasLostWrites: false });
  expect(existsSync(`${path}.damaged`)).toBe(true);
  expect(readFileSync(path, "latin1")).not.toContain("user-3");
});

test("a store that is too large for one step of its check is opened after the last", async () => {
  const folder = temporaryFolder();
  const rig = await SharedSessionsRig.start(1, folder);
  await rig.write("web-0", "ann", "a");
  await rig.kill("relief-0");
  const file = new RecordFile(join(folder, "relief-0/sessions/web.mdb"));
  const version = { low: 1, high: 1 };
  const times = { firstVersion: version, version, expiresAtMs: 1, hardExpiresAtMs: 1 };
  for (const id of ids) file.put([id, { ...times, value: Buffer.alloc(500_000) }], undefined);
  file.commit();
  await file.close();
  await rig.startPod("relief-0");
  expect(rig.reasonsOf("relief-0")).toEqual([expect.stringContaining("being checked")]);
  await rig.cluster.time.elapse(5_000);
  expect(await rig.read("web-1", "ann")).toBe("a from relief");
});

test("a relief pod reports for a minute that it has refused calls, and counts them", async () => {
  const rig = await SharedSessionsRig.start(1);
  const isOverloaded = () => rig.tiersOf("relief-0").reliefViews[0]?.isOverloaded;
  // The first write waits for a holder that is silent, and the second has no time to wait.
  const call: Primary["call"] = Reflect.get(Primary.prototype, "call");
  const late = vi.spyOn(Primary.prototype, "call");
  late.mockImplementation(function (this: Primary, caller, keyCall, nowMs) {
    call.call(this, { ...caller, startByMs: nowMs }, keyCall, nowMs);
  });
  onTestFinished(() => late.mockRestore());
  await rig.write("web-1", "ann", "a");
  await rig.kill("web-1");
  const written = await rig.after(
    Promise.all([1, 2].map(() => rig.sessionsOf("web-0").write("ann", { value: Buffer.of(1) }))),
  );
  expect(written).toMatchObject([{ ok: true }, { refusal: { code: "SESSIONS_AWAY" } }]);
  await rig.cluster.time.elapse(1_000);
  expect(isOverloaded()).toBe(true);
  const metrics = createMetrics();
  collectTierMetrics(rig.tiersOf("relief-0"), metrics);
  expect(await metrics.expose()).toContain('_overload_refusals_total{tier="web"} 1');
  await rig.cluster.time.elapse(60_000);
  expect(isOverloaded()).toBe(false);
});
