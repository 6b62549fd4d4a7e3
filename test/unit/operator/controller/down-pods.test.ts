import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { DownPods } from "../../../../operator/controller/down-pods.ts";
import type { CachedPod } from "../../../../operator/controller/cluster-objects.ts";
import type { SidecarState } from "../../../../operator/controller/ports.ts";
import { ReportSchema } from "../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { FakeClock } from "../../../support/fake-clock.ts";

const ready = [{ type: "Ready", status: "True" }];

/** A sidecar of web-0 that asks of web-1, and what the API server says of that one. */
function rig(
  lost: CachedPod["status"] | undefined,
  { attached = false, namespace = "shop", isFull = false } = {},
) {
  const clock = new FakeClock();
  const removedAtMs = clock.nowMs();
  const state: SidecarState = {
    ...{
      attached,
      sinceMs: removedAtMs,
      reportedAtMs: 0,
      acknowledged: undefined,
      quiesced: new Map(),
    },
    report: undefined,
  };
  const report = create(ReportSchema, { lostNodes: ["web-1"] });
  const pods = new Map<string, CachedPod>([
    ["web-0", { metadata: { namespace: "shop", name: "web-0" } }],
  ]);
  if (lost !== undefined)
    pods.set("web-1", { metadata: { namespace, name: "web-1" }, status: lost });
  const metadata = { namespace: "shop", name: "thumbs", uid: "demand", generation: 1 };
  const demand = { metadata: { ...metadata, resourceVersion: "1", labels: {}, annotations: {} } };
  const told: string[] = [];
  const notes: string[] = [];
  const ended = new DownPods({
    quota: { isFull: () => isFull },
    cluster: {
      podOf: (uid) => pods.get(uid),
      removedPod: (uid) =>
        lost || uid !== "web-1"
          ? undefined
          : { cached: { metadata: { namespace, name: "web-1" } }, removedAtMs },
      selecting: () => ({ demands: [{ kind: "Demand", ...demand }], capabilities: [], tiers: [] }),
      nowMs: () => clock.nowMs(),
    },
    sidecars: {
      stateOf: (uid) => (uid === "web-0" ? { ...state, attached: true, report } : state),
      notifyDown: (_podUid, nodeIds, terminated) =>
        told.push(...nodeIds, ...terminated.map((uid) => `terminated ${uid}`)),
    },
    recorder: { record: ({ regarding, note }) => notes.push(`${regarding.name}: ${note}`) },
    clock,
    leaderSinceMs: () => 0,
  });
  const after = (ms: number): readonly string[] => {
    clock.advance(ms);
    ended.respond("web-0");
    return told.splice(0);
  };
  return { after, notes, report };
}

test("a pod that was deleted has ended half a minute later: by force, it may go on for a while", () => {
  const { after, notes } = rig(undefined);
  expect(after(29_999)).toEqual([]);
  expect(after(1)).toEqual(["web-1"]);
  expect(after(10_000)).toEqual(["web-1"]);
  expect(notes).toEqual([
    expect.stringMatching(/^thumbs: Pod web-1 was lost. Pod web-0 continues/),
  ]);
});

test("an unknown pod of a full namespace has not ended: it may have been left out", () => {
  expect(rig(undefined, { isFull: true }).after(3_600_000)).toEqual([]);
});

test("a pod that failed has ended at once", () => {
  expect(rig({ phase: "Failed" }).after(0)).toEqual(["web-1"]);
});

test("a pod that is ready, or whose sidecar is attached, has not ended however long it is lost", () => {
  const running = { phase: "Running" } as const;
  expect(rig({ ...running, conditions: ready }).after(3_600_000)).toEqual([]);
  expect(rig(running, { attached: true }).after(3_600_000)).toEqual([]);
  expect(rig(running).after(30_000)).toEqual(["web-1"]);
});

test.each([undefined, { phase: "Failed" }])(
  "a pod of another namespace is told of nobody",
  (lost) => {
    const { after, notes } = rig(lost, { namespace: "bank" });
    expect(after(60_000)).toEqual([]);
    expect(notes).toEqual([]);
  },
);

test("a sidecar that invents lost pods causes one event", () => {
  const { after, notes, report } = rig(undefined);
  for (let round = 0; round < 10; round += 1) {
    report.lostNodes = Array.from({ length: 64 }, (_, index) => `invented-${round}-${index}`);
    expect(after(30_000)).toHaveLength(64);
  }
  expect(notes).toHaveLength(1);
});

test("a missing pod has terminated only when it has ended or is deleted, and causes no event", () => {
  const answerAfter = (ms: number, ...lost: Parameters<typeof rig>) => {
    const { after, notes, report } = rig(...lost);
    Object.assign(report, { lostNodes: [], missingNodes: ["web-1"] });
    return [...after(ms), ...notes];
  };
  expect(answerAfter(0, { phase: "Succeeded" })).toEqual(["terminated web-1"]);
  expect(answerAfter(30_000, undefined)).toEqual(["terminated web-1"]);
  expect(answerAfter(29_999, undefined)).toEqual([]);
  // Its node is unreachable, and may come back.
  expect(answerAfter(3_600_000, { phase: "Running" })).toEqual([]);
  expect(answerAfter(3_600_000, undefined, { namespace: "bank" })).toEqual([]);
});
