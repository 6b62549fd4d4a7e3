import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  encodePeerMessages,
  peerService,
} from "../../../../../sidecar/sessions/wire/peer-codec.ts";
import { RecordFile } from "../../../../../sidecar/sessions/store/record-file.ts";
import { eventually } from "../../../../support/eventually.ts";
import { SharedSessionsRig } from "../../../../unit/sidecar/sessions/shared-sessions-rig.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

test("a front cannot use the protocol between relief pods", async () => {
  const rig = await SharedSessionsRig.start(3);
  const isHeard = async (nodeId: string): Promise<boolean> => {
    const links = rig.channelsOf(nodeId);
    const onMessage = vi.fn<() => void>();
    const link = links.open("relief-0", peerService, { onMessage, onLost: () => undefined }) ?? 0;
    links.send(link, Buffer.from("web"));
    links.send(link, encodePeerMessages([{ type: "ping", sentAtMs: 0 }]));
    await rig.cluster.time.elapse(100);
    return onMessage.mock.calls.length > 0;
  };
  expect([await isHeard("relief-1"), await isHeard("web-0")]).toEqual([true, false]);
});

test("a write that the file refuses is not acknowledged, and the pod recovers by itself", async () => {
  const rig = await SharedSessionsRig.start(1);
  await rig.write("web-0", "ann", "a");
  const put = vi.spyOn(RecordFile.prototype, "put");
  const commit = vi.spyOn(RecordFile.prototype, "commit").mockImplementation(() => {
    if (put.mock.calls.length > 0) throw new Error("the disk is broken");
  });
  onTestFinished(() => void vi.restoreAllMocks());
  expect(await rig.write("web-0", "ann", "b")).toBe("SESSIONS_AWAY");
  commit.mockRestore();
  await rig.cluster.time.elapse(500);
  expect(rig.reasonsOf("relief-0")).toHaveLength(1);
  // LMDB closes in real time.
  await eventually(async () => {
    await rig.cluster.time.elapse(1_000);
    return rig.reasonsOf("relief-0").length === 0;
  });
  expect(await rig.read("web-1", "ann")).toBe("a from relief");
});

test("a relief pod that shuts down gracefully hands its partitions over within 0.6 s", async () => {
  const rig = await SharedSessionsRig.start(3);
  const { time } = rig.cluster;
  const ids = Array.from({ length: 30 }, (_, id) => `${id}`);
  for (const id of ids) await rig.write("web-0", id, "a");
  const startMs = time.nowMs();
  await rig.after(rig.tiersOf("relief-1").leave());
  // A process that ends in order sends what it has written.
  await time.elapse(5);
  await rig.kill("relief-1");
  const writes = ids.map((id) => rig.sessionsOf("web-1").write(id, { value: Buffer.from("b") }));
  expect((await rig.after(Promise.all(writes))).filter(({ ok }) => !ok)).toEqual([]);
  expect(time.nowMs() - startMs).toBeLessThan(600);
});

test("a relief pod that is left alone is not ready, until its partitions have primaries", async () => {
  const rig = await SharedSessionsRig.start(3);
  const { time } = rig.cluster;
  await rig.kill("relief-1");
  await time.elapse(8_000);
  expect(rig.reasonsOf("relief-0")).toEqual([]);
  await rig.kill("relief-2");
  await time.elapse(8_000);
  expect(rig.reasonsOf("relief-0")).toEqual([expect.stringContaining("no primary")]);
  for (const pod of ["relief-1", "relief-2"]) await rig.startPod(pod);
  await time.elapse(12_000);
  expect(rig.reasonsOf("relief-0")).toEqual([]);
});

test("sessions survive a power cut of all relief pods, and only a cut of two is reported", async () => {
  const folder = temporaryFolder();
  const rig = await SharedSessionsRig.start(3, folder);
  const all = ["relief-0", "relief-1", "relief-2"];
  await rig.write("web-0", "ann", "a");
  const isReportedAfter = async (pods: readonly string[], marker: string): Promise<boolean> => {
    for (const pod of pods) await rig.kill(pod);
    for (const pod of pods) writeFileSync(join(folder, pod, "sessions/web.mdb.state"), marker);
    for (const pod of pods) await rig.startPod(pod);
    await rig.cluster.time.elapse(6_000);
    expect(await rig.read("web-1", "ann")).toMatch(/^a /);
    return all.some((it) => rig.tiersOf(it).reliefViews[0]?.hasLostWrites);
  };
  expect(await isReportedAfter(["relief-0"], "the boot before")).toBe(false);
  expect(await isReportedAfter(all, "the boot before")).toBe(true);
});

test("a pod whose file has an unknown format keeps it, and says why it is not ready", async () => {
  const folder = temporaryFolder();
  const rig = await SharedSessionsRig.start(1, folder);
  await rig.kill("relief-0");
  writeFileSync(join(folder, "relief-0/sessions/web.mdb.format"), "77");
  await rig.startPod("relief-0");
  await rig.cluster.time.elapse(2_000);
  expect(rig.reasonsOf("relief-0")).toEqual([expect.stringContaining("format 77")]);
  expect(rig.tiersOf("relief-0").reliefStates[0]?.unknownFormat).toContain("format 77");
  expect(existsSync(join(folder, "relief-0/sessions/web.mdb"))).toBe(true);
});
