import * as fc from "fast-check";
import { expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { mixedAdds, QueuePlayer, type SeenJob, stepsOf, unblockedJobs } from "../queue-steps.ts";

const tenantOf = ({ options }: SeenJob): string => options.tenant ?? "";

test("a free slot goes to a tenant with the fewest running jobs, also after a failover", async () => {
  const property = fc.property(stepsOf(mixedAdds), (steps) => {
    const player = new QueuePlayer();
    for (const step of steps) {
      const waiting = unblockedJobs(player);
      const leases = Map.groupBy(player.inState("running"), tenantOf);
      const running = (job: SeenJob): number => leases.get(tenantOf(job))?.length ?? 0;
      const job = player.play(step);
      if (step.is === "pull") expect(job === undefined).toBe(waiting.length === 0);
      if (job === undefined) continue;
      expect(waiting).toContain(job);
      expect(running(job)).toBe(Math.min(...waiting.map(running)));
    }
  });
  await fc.assert(property, { numRuns: 150 });
});

test("a small tenant's job is the second grant behind 10,000 of another", () => {
  const rig = new DemandRig({ queue: { maxJobs: 20_000 } });
  for (let count = 0; count < 10_000; count++) rig.add({ tenant: "large" });
  const small = rig.add({ tenant: "small" });
  expect(rig.queue.explain(small, rig.nowMs)?.reasons).toEqual([
    { code: "NO_WORKER" },
    { code: "TAKING_TURNS", otherTenants: 1, running: 0 },
  ]);
  const granted = rig.worker("worker-0", 4).deliveries();
  expect(granted.map(({ lease }) => Number(lease?.sequence))).toEqual([1, small, 2, 3]);
});
