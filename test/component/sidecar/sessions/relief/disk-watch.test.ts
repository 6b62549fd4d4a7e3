import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { expect, onTestFinished, test, vi } from "vitest";
import { createMetrics } from "../../../../../runtime/index.ts";
import { collectTierMetrics } from "../../../../../sidecar/sessions/metrics.ts";
import { eventually } from "../../../../support/eventually.ts";
import { SharedSessionsRig } from "../../../../unit/sidecar/sessions/shared-sessions-rig.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const all = ["relief-0", "relief-1", "relief-2"];
const ids = Array.from({ length: 12 }, (_, id) => `${id}`);

/** A tier on disks with 4 MiB free, of which some no longer finish a flush. */
async function tierWithHungDisks(hung: readonly string[]) {
  const waiting: (() => void)[] = [];
  let isHung = false;
  const volume = { ...fs.statfsSync("/"), type: 0, bsize: 4_096, bavail: 1_024 };
  vi.spyOn(fs, "statfsSync").mockReturnValue(volume);
  const blockingFlush = vi.spyOn(fs, "fdatasyncSync").mockReturnValue();
  vi.spyOn(fs, "fdatasync").mockImplementation((fd, done) => {
    const path = fs.readlinkSync(`/proc/self/fd/${fd}`);
    if (isHung && hung.some((it) => path.includes(it))) waiting.push(() => done(null));
    else done(null);
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  const rig = await SharedSessionsRig.start(3, temporaryFolder());
  const recover = (): void => {
    isHung = false;
    for (const finish of waiting.splice(0)) finish();
  };
  onTestFinished(recover);
  for (const id of ids) await rig.write("web-0", id, "a");
  isHung = true;
  blockingFlush.mockClear();
  await rig.write("web-0", "first", "a");
  await rig.cluster.time.elapse(8_000);
  const reporting = () => all.filter((it) => rig.tiersOf(it).reliefViews[0]?.diskProblem);
  return { rig, blockingFlush, recover, reporting };
}

test.each([[all], [all.slice(1)]])(
  "slow disks at %j are reported, and refuse writes but no reads",
  async (hung) => {
    const { rig, blockingFlush, recover, reporting } = await tierWithHungDisks(hung);
    expect(reporting()).toEqual(hung);
    const metrics = createMetrics();
    collectTierMetrics(rig.tiersOf("relief-1"), metrics);
    expect(await metrics.expose()).toMatch(/_checkpoint_age_seconds\{tier="web"\} [89]/);
    for (let count = 0; count < 120; count += 1) {
      await rig.write("web-0", `new ${count}`, "a");
      if (count % 5 === 0) await rig.cluster.time.elapse(500);
    }
    for (const id of ids) {
      expect(await rig.write("web-0", id, "b")).toBe("SESSIONS_AWAY");
      expect(await rig.read("web-1", id)).toBe("a from relief");
    }
    expect(all.flatMap((it) => rig.reasonsOf(it))).toEqual([]);
    expect(blockingFlush).not.toHaveBeenCalled();
    recover();
    await eventually(async () => {
      await rig.cluster.time.elapse(10_000);
      return reporting().length === 0;
    });
    expect(await rig.write("web-0", "0", "c")).toBe("ok");
  },
);

test("with a pod away, one slow disk refuses writes, and reads and revocations go on", async () => {
  const { rig } = await tierWithHungDisks(["relief-0"]);
  await rig.kill("relief-1");
  for (let count = 0; count < 120; count += 1) {
    await rig.write("web-0", `new ${count}`, "a");
    if (count % 5 === 0) await rig.cluster.time.elapse(500);
  }
  for (const id of ids) {
    const written = rig.sessionsOf("web-0").write(id, { value: Buffer.from("b") });
    expect(await rig.after(written)).toMatchObject({ refusal: { retryAfterMs: 5_000 } });
    expect(await rig.read("web-1", id)).toBe("a from relief");
  }
  const revoked = rig.sessionsOf("web-0").revoke({ id: "0" });
  expect(await rig.after(revoked)).toMatchObject({ ok: true });
});

test("a pod whose disk is the only slow one gives way, and no write fails", async () => {
  const { rig, blockingFlush } = await tierWithHungDisks(["relief-0"]);
  const results = new Set<string>();
  for (let count = 0; count < 120; count += 1)
    results.add(await rig.write("web-0", `${count}`, "b"));
  expect([...results]).toEqual(["ok"]);
  expect(rig.tiersOf("relief-0").reliefStates[0]?.stats?.primaryPartitions).toBe(0);
  expect(blockingFlush).not.toHaveBeenCalled();
});
