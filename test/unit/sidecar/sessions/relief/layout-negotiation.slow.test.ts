import { expect, onTestFinished, test, vi } from "vitest";
import { LayoutNegotiation } from "../../../../../sidecar/sessions/relief/layout-negotiation.ts";
import {
  type RecordLayout,
  recordLayouts,
} from "../../../../../sidecar/sessions/store/record-bytes.ts";
import { SharedSessionsRig } from "../shared-sessions-rig.ts";

const [baseline] = recordLayouts;
/** It writes the baseline's bytes, so that the real decoder reads them. */
const newLayout = () => ({ version: 200, write: vi.fn<RecordLayout["write"]>(baseline.write) });

/** Restarts a relief pod as a release with these layouts. */
async function restart(rig: SharedSessionsRig, pod: string, layouts: RecordLayout[]) {
  const list = recordLayouts as unknown as RecordLayout[];
  const implemented = list.splice(0, list.length, ...layouts);
  onTestFinished(() => void list.splice(0, list.length, ...implemented));
  await rig.kill(pod);
  await rig.startPod(pod);
  await rig.cluster.time.elapse(12_000);
}

test("a rolling upgrade writes a new layout only when all members can read it", async () => {
  const rig = await SharedSessionsRig.start(3);
  const next = newLayout();
  for (const pod of ["relief-0", "relief-1", "relief-2"]) {
    await rig.write("web-0", "ann", pod);
    expect(next.write).not.toHaveBeenCalled();
    await restart(rig, pod, [baseline, next]);
  }
  next.write.mockClear();
  await rig.write("web-0", "ann", "new");
  await rig.cluster.time.elapse(100);
  // Three files, and the messages to two other owners.
  expect(next.write.mock.calls.length).toBeGreaterThanOrEqual(5);
  expect(await rig.read("web-1", "ann")).toBe("new from relief");
  await rig.kill("relief-2");
  await rig.cluster.time.elapse(8_000);
  next.write.mockClear();
  await rig.write("web-0", "ann", "old");
  expect(await rig.read("web-1", "ann")).toBe("old from relief");
  expect(next.write).not.toHaveBeenCalled();
});

test("a member without a common layout is not ready, until it is rolled back", async () => {
  const rig = await SharedSessionsRig.start(3);
  await restart(rig, "relief-2", [newLayout()]);
  expect(rig.reasonsOf("relief-2")).toEqual([expect.stringContaining("record layout")]);
  await restart(rig, "relief-2", [baseline]);
  expect(["relief-0", "relief-2"].flatMap((pod) => rig.reasonsOf(pod))).toEqual([]);
});

test("only the members of the epoch count, and a joining one counts at once", () => {
  const next = newLayout();
  const negotiation = new LayoutNegotiation([baseline, next]);
  negotiation.setMembers(new Set(["a"]));
  negotiation.observe("a", negotiation.ad);
  negotiation.observe("stranger", { entries: [] });
  expect(negotiation.layout).toBe(next);
  negotiation.setMembers(new Set(["a", "b"]));
  expect(negotiation.layout).toBe(baseline);
  negotiation.setMembers(new Set(["a"]));
  expect(negotiation.layout).toBe(next);
});
