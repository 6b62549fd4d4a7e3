import { describe, expect, test } from "vitest";
import { withJobLosses, withSessionLoss } from "../../../../operator/reconcile/losses.ts";
import type { QueueIncarnation } from "../../../../operator/reconcile/observed.ts";
import type { DemandStatus, SessionTierStatus } from "../../../../resources/index.ts";
import { withFacts } from "../../../support/message-facts.ts";

const startMs = Date.UTC(2026, 0, 1);
const quiet = { actions: [], status: { conditions: [] }, events: [], requeueAfterMs: Infinity };

function queue(over: Partial<QueueIncarnation>): QueueIncarnation {
  const pod = { start: "a/1", podUid: "a", podName: "web-0", state: "connected" } as const;
  const jobs = { unsavedJobs: 1_400, isOnDisk: false };
  return { ...pod, ...jobs, sinceMs: startMs, ...over };
}

const other = (over: Partial<QueueIncarnation> = {}) =>
  queue({ start: "b/1", podUid: "b", ...over });

function decide(queues: readonly QueueIncarnation[], afterMs: number, previous?: DemandStatus) {
  const connected = queues.filter(({ state }) => state === "connected");
  const connectedPodUids = new Set(connected.map(({ podUid }) => podUid));
  const context = { name: "thumbs", previous, connectedPodUids, nowMs: startMs + afterMs };
  return withJobLosses(quiet, queues, context);
}

describe("lost jobs", () => {
  test.each([
    ["a sidecar restarts", { state: "SidecarRestarted" }],
    ["a pod terminates", { state: "PodEnded" }],
    ["a pod terminates with the volume of its queue", { state: "PodEnded", isOnDisk: true }],
  ] as const)("are reported once, with their number, when %s", (_name, over) => {
    const queues = [queue(over), other()];
    expect(decide(queues, 1_000)).toEqual({ ...quiet, requeueAfterMs: 9_000 });
    const { status, events } = decide(queues, 10_000);
    expect(status.losses).toMatchObject([{ pod: "web-0", jobs: 1_400, cause: over.state }]);
    expect(events).toEqual([
      { type: "Warning", reason: "JobsLost", note: withFacts("thumbs", "1,400", "web-0") },
    ]);
    expect(decide(queues, 11_000, status)).toMatchObject({ status, events: [] });
  });

  test.each([
    ["a queue that has finished its jobs", [queue({ state: "PodEnded", unsavedJobs: 0 })]],
    ["a queue on a disk after a crash", [queue({ state: "SidecarRestarted", isOnDisk: true })]],
    ["a ready pod that cannot reach the operator", [queue({ state: "disconnected" })]],
  ])("are not reported for %s", (_name, queues) => {
    const { status, events } = decide(queues, 45_000);
    expect({ status, events }).toEqual({ status: quiet.status, events: [] });
  });

  test("are reported without a number for a pod that never reported, until it does", () => {
    const silent = queue({ start: "a/0", state: "PodUnreachable", unsavedJobs: undefined });
    const { status, events } = decide([silent], 40_000);
    expect(events).toMatchObject([{ reason: "JobsUnreachable", note: withFacts("unknown") }]);
    expect(decide([queue({})], 41_000, status).status.losses).toBeUndefined();
    const counted = decide([queue({ state: "PodUnreachable" })], 40_000).status;
    expect(decide([silent], 41_000, counted)).toMatchObject({ status: counted, events: [] });
  });

  test("take constant work per pod, so many pods do not delay other namespaces", () => {
    const readsPerPod = (pods: number): number => {
      let reads = 0;
      const counting: ProxyHandler<QueueIncarnation> = {
        get: (target, name: keyof QueueIncarnation) => ((reads += 1), target[name]),
      };
      const queues = Array.from({ length: pods }, (_, n) => {
        const names = { start: `${n}/1`, podUid: `${n}` };
        return new Proxy(queue({ ...names, state: "PodEnded" }), counting);
      });
      decide(queues, 10_000);
      return reads / pods;
    };
    expect(readsPerPod(1_000)).toBe(readsPerPod(100));
  });

  test("stay in the status for an hour, even under a new leader, and are not reported again", () => {
    const ended = [queue({ state: "PodEnded" })];
    const { status } = decide(ended, 10_000);
    expect(decide([], 3_000_000, status)).toEqual({ ...quiet, status, requeueAfterMs: 600_000 });
    expect(decide(ended, 3_600_000, status)).toEqual(quiet);
    expect(decide(ended, 3_601_000, quiet.status)).toEqual(quiet);
  });

  test("of an unreachable pod are reported as unreachable until it returns or terminates", () => {
    const away = [queue({ state: "PodUnreachable" })];
    expect(decide(away, 29_000).events).toEqual([]);
    const { status, events } = decide(away, 30_000);
    expect(events).toMatchObject([{ reason: "JobsUnreachable", note: withFacts("1,400") }]);
    expect(decide([queue({})], 90_000, status)).toEqual(quiet);
    expect(decide([queue({ start: "a/2", isOnDisk: true })], 90_000, status)).toEqual(quiet);
    expect(decide([queue({ start: "a/2" })], 90_000, status).status).toEqual(status);
    const ended = decide([queue({ state: "PodEnded" })], 400_000, status);
    expect(ended.events).toMatchObject([{ reason: "JobsLost" }]);
    expect(ended.status.losses).toMatchObject([{ cause: "PodEnded", jobs: 1_400 }]);
  });

  test("are not reported repeatedly when there are more pods than the status can list", () => {
    const queues = Array.from({ length: 60 }, (_, at) =>
      queue({ state: "PodEnded", start: `p${at}/1`, podUid: `p${at}` }),
    );
    const { status } = decide(queues, 10_000);
    expect(status.losses).toHaveLength(50);
    expect(decide(queues, 11_000, status)).toMatchObject({ status, events: [] });
  });
});

describe("lost sessions", () => {
  const before = { conditions: [], lastInSync: { entries: 2_053, starts: ["1", "2", "3"] } };
  const decide = (now: SessionTierStatus["lastInSync"], previous: SessionTierStatus, afterMs = 0) =>
    withSessionLoss(quiet, now, { name: "carts", previous, nowMs: startMs + afterMs });

  test("are reported once, from the status alone, when new pods come back without them", () => {
    const waiting = decide(undefined, before);
    expect(waiting).toEqual({ ...quiet, status: before });
    const empty = { entries: 0, starts: ["4", "5", "6"] };
    const { status, events } = decide(empty, waiting.status);
    expect(events).toEqual([
      { type: "Warning", reason: "SessionsLost", note: withFacts("carts", "2,053") },
    ]);
    expect(decide(empty, status, 1_000)).toMatchObject({ status, events: [] });
    expect(decide(empty, status, 3_600_000).status).not.toHaveProperty("loss");
  });

  test.each([
    ["they were removed while a pod kept running", { entries: 0, starts: ["3", "4", "5"] }],
    ["new pods have copied them or found them on disks", { entries: 2_000, starts: ["4", "5"] }],
  ])("are not reported when %s", (_name, lastInSync) => {
    expect(decide(lastInSync, before)).toEqual({ ...quiet, status: { ...before, lastInSync } });
  });
});
