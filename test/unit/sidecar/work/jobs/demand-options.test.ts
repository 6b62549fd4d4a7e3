import { expect, test } from "vitest";
import { demandSettings } from "../../../../../resources/settings/index.ts";
import { demandOptions } from "../../../../../sidecar/work/jobs/demand-options.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { settingsOf } from "../../../../support/engine-options.ts";

test("with the defaults, a job is still retried after an outage of an hour", () => {
  // The jitter takes 30 % of each delay here, and 50 % on average.
  const rig = new DemandRig({}, { random: 0.3 });
  const sequence = rig.add();
  const worker = rig.worker("worker-0", 100);
  let failed = 0;
  for (const endMs = rig.nowMs + 3_600_000; rig.nowMs < endMs; rig.elapse(1_000)) {
    worker.renew([]);
    if (worker.deliveries().length === failed) continue;
    worker.started();
    worker.fail();
    failed += 1;
  }
  expect(failed).toBeGreaterThan(20);
  expect(rig.job(sequence).outcome).toBeUndefined();
});

test.each([
  { deadLetter: {}, dead: 1_200 },
  { deadLetter: { maxJobs: 5 }, dead: 5 },
])("the dead-letter list holds a whole queue unless the Demand sets a limit: %j", (row) => {
  const written = { queue: { maxJobs: 1_200 }, deadLetter: row.deadLetter };
  const rig = new DemandRig(demandOptions(settingsOf(demandSettings, written)));
  const worker = rig.worker("worker-0");
  for (let index = 0; index < 1_200; index++) {
    rig.effects.length = 0;
    worker.credit(1);
    rig.add();
    worker.reject();
  }
  rig.elapse(1_000);
  expect(rig.queue.snapshot(rig.nowMs).counts.dead).toBe(row.dead);
});
