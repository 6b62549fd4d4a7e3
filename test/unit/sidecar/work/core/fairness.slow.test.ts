import fc from "fast-check";
import { expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { mixedAdds, QueuePlayer, type SeenJob, stepsOf, unblockedJobs } from "../queue-steps.ts";

const priorityOf = ({ options }: SeenJob): number => options.priority ?? 4;
const laneOf = (job: SeenJob): string => `${priorityOf(job)}/${job.options.tenant ?? ""}`;

test("while a key waits, no other key of its priority is granted twice", () => {
  const property = fc.property(stepsOf(mixedAdds), (steps) => {
    const player = new QueuePlayer();
    /** For each waiting lane, the lanes that were served since it began to wait. */
    const overtakers = new Map<string, string[]>();
    let waiting: SeenJob[] = [];
    let passedOver = 0;
    for (const step of steps) {
      const before = new Set(waiting);
      waiting = unblockedJobs(player);
      // A lane starts to wait again if cancelling its only job has unblocked the next.
      const lanes = new Set(waiting.filter((it) => before.has(it)).map(laneOf));
      for (const lane of overtakers.keys()) if (!lanes.has(lane)) overtakers.delete(lane);
      const job = player.play(step);
      if (step.is === "failover") overtakers.clear();
      if (step.is === "failover") passedOver = 0;
      if (step.is === "pull") expect(job === undefined).toBe(waiting.length === 0);
      if (job === undefined) continue;
      expect(waiting).toContain(job);
      // The steps have two priorities.
      const isDue = passedOver >= 9 && waiting.some((it) => priorityOf(it) === 4);
      expect(priorityOf(job)).toBe(isDue ? 4 : Math.max(...waiting.map(priorityOf)));
      if (priorityOf(job) === 4) passedOver = 0;
      else if (waiting.some((it) => priorityOf(it) === 4)) passedOver += 1;
      for (const lane of new Set(
        waiting.filter((it) => priorityOf(it) === priorityOf(job)).map(laneOf),
      )) {
        const earlier = overtakers.get(lane) ?? [];
        expect(earlier).not.toContain(laneOf(job));
        overtakers.set(lane, lane === laneOf(job) ? [] : [...earlier, laneOf(job)]);
      }
    }
  });
  fc.assert(property, { numRuns: 150 });
});

test("a small tenant's job is the second grant behind 10,000 of another", () => {
  const rig = new DemandRig({ queue: { maxJobs: 20_000 } });
  for (let count = 0; count < 10_000; count++) rig.add({ tenant: "large" });
  const small = rig.add({ tenant: "small" });
  expect(rig.queue.explain(small, rig.nowMs)?.reasons).toEqual([
    { code: "NO_WORKER" },
    { code: "TAKING_TURNS", otherKeys: 1 },
  ]);
  const granted = rig.worker("worker-0", 4).deliveries();
  expect(granted.map(({ lease }) => Number(lease?.sequence))).toEqual([1, small, 2, 3]);
});
