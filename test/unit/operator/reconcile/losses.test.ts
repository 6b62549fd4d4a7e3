import { describe, expect, test } from "vitest";
import { withJobLosses, withSessionLoss } from "../../../../operator/reconcile/losses.ts";
import type { DemandStatus, JobLoss, SessionTierStatus } from "../../../../resources/index.ts";
import { withFacts } from "../../cli/message-facts.ts";
import { queue, reporting } from "./reconcile-rig.ts";

const startMs = Date.UTC(2026, 0, 1);
const quiet = { actions: [], status: { conditions: [] }, events: [], requeueAfterMs: Infinity };

describe("lost jobs", () => {
  const time = new Date(startMs).toISOString();
  const lossAt = (pod: string): JobLoss => ({ pod, start: `${pod}/1`, cause: "PairEnded", time });
  const at = (afterMs: number, previous?: DemandStatus) => ({
    name: "thumbs",
    previous,
    nowMs: startMs + afterMs,
  });
  const decide = (loss: JobLoss | undefined, afterMs: number, previous?: DemandStatus) =>
    withJobLosses(quiet, { replication: { loss }, pods: [] }, at(afterMs, previous));
  const dropping = (atMs: number) => {
    const lostQueue = { incarnation: 1, jobs: 7, deadJobs: 2, atMs };
    return { pods: [reporting("web-0", queue()), reporting("web-1", queue({ lostQueue }))] };
  };

  test("of a Demand that was created again are QueueLost once, and are shown for an hour", () => {
    const { status, events } = withJobLosses(quiet, dropping(startMs), at(1_000));
    expect(status.losses).toMatchObject([{ pod: "web-1", cause: "Recreated", jobs: 7 }]);
    expect(events).toEqual([
      { type: "Warning", reason: "QueueLost", note: withFacts("thumbs", "7", "2 dead", "web-1") },
    ]);
    const again = withJobLosses(quiet, dropping(startMs), at(2_000, status));
    expect(again).toMatchObject({ status, events: [] });
    expect(withJobLosses(quiet, dropping(startMs), at(3_600_000, status))).toEqual(quiet);
  });

  test.each([Number.NaN, startMs + 3_600_000])("are ignored with the reported time %d", (atMs) => {
    expect(withJobLosses(quiet, dropping(atMs), at(0))).toEqual(quiet);
  });

  test("stay in the status for an hour, even under a new leader, and do not come back", () => {
    const loss = lossAt("web-0");
    const { status } = decide(loss, 10_000);
    expect(status.losses).toEqual([loss]);
    const underNewLeader = decide(undefined, 3_000_000, status);
    expect(underNewLeader).toEqual({ ...quiet, status, requeueAfterMs: 600_000 });
    expect(decide(loss, 3_600_000, status)).toEqual(quiet);
    expect(decide(loss, 3_601_000, quiet.status)).toEqual(quiet);
  });

  test("displace the oldest record when the status lists as many as it can", () => {
    const losses = Array.from({ length: 50 }, (_, index) => lossAt(`web-${index}`));
    const { status } = decide(lossAt("last"), 10_000, { conditions: [], losses });
    expect(status.losses).toEqual([...losses.slice(1), lossAt("last")]);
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
