import fc from "fast-check";
import { expect, test } from "vitest";
import { nextCronEpochMs } from "../../../../../runtime/calendar.ts";
import type { Calendar } from "../../../../../sidecar/work/core/ports.ts";
import { DemandRig, rigContract } from "../../../../support/demand-rig.ts";
import { type PartialDemandOptions, queueOptions } from "../../../../support/engine-options.ts";
import { restoreQueue } from "../../../../support/queue-steps.ts";

const minuteMs = 60_000;
const schedule = { name: "tick", cron: "1", timeZone: "UTC", request: Uint8Array.of(5) };
const options = { schedules: [schedule] };

/** Here an expression is a period in minutes. */
const periodic: Calendar["nextEpochMs"] = ({ cron }, afterEpochMs) =>
  (Math.floor(afterEpochMs / (Number(cron) * minuteMs)) + 1) * Number(cron) * minuteMs;

let incarnation = 0;

/** A queue whose wall clock is `clock.offsetMs` ahead of its monotonic one. */
function rigOf(over: PartialDemandOptions, clock = { offsetMs: 0 }, nextEpochMs = periodic) {
  const calendar: Calendar = { nowEpochMs: () => rig.nowMs + clock.offsetMs, nextEpochMs };
  incarnation += 1;
  const rig: DemandRig = new DemandRig(over, { calendar, self: { nodeId: "web-0", incarnation } });
  return rig;
}

const added = (rig: DemandRig): number => rig.queue.tally().added;

test("through outages and wrong clocks, each occurrence adds one item or counts as skipped", () => {
  const step = fc.record({
    is: fc.constantFrom("pass", "pass", "end", "failover"),
    ms: fc.nat(4 * minuteMs),
    offsetMs: fc.integer({ min: 0, max: 2 * minuteMs }),
  });
  const property = fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
    let clock = { offsetMs: 0 };
    let rig = rigOf(options, clock);
    rig.elapse(0);
    const model = { lastMinute: 0, items: 0, isOpen: false };
    let earlierItems = 0;
    for (const { is, ms, offsetMs } of steps) {
      if (is === "pass") rig.elapse(ms);
      else if (is === "end") {
        for (const { sequence } of rig.queue.list({ limit: 9, state: "ready" }).items) {
          rig.cancel(sequence);
        }
        model.isOpen = false;
      } else {
        earlierItems += added(rig);
        clock = { offsetMs };
        const next = rigOf(options, clock);
        next.nowMs = rig.nowMs + ms;
        rig = restoreQueue(rig, next);
      }
      const minute = Math.floor((rig.nowMs + clock.offsetMs) / minuteMs);
      if (minute > model.lastMinute) {
        if (!model.isOpen) model.items += 1;
        Object.assign(model, { lastMinute: minute, isOpen: true });
      }
      expect(earlierItems + added(rig)).toBe(model.items);
      expect(rig.queue.schedules()[0]?.skipped).toBe(model.lastMinute - model.items);
      expect(rig.queue.schedules()[0]?.added).toBe(model.items);
    }
  });
  fc.assert(property, { numRuns: 200 });
});

test("the last run time is updated in the tick that adds the item, even to a full queue", () => {
  const rig = rigOf({ ...options, queue: { maxItems: 1 } });
  rig.add();
  rig.queue.trackChanges(true);
  rig.elapse(minuteMs - rig.nowMs - 1);
  expect(rig.queue.takeChanges().size).toBe(0);
  rig.queue.advance(++rig.nowMs);
  const records = [...rig.queue.takeChanges()].map((it) => rig.queue.record(it, rig.nowMs));
  expect(records).toMatchObject([
    { state: "ready", request: schedule.request },
    { state: "schedule", scheduleEpochMs: minuteMs, receiptFor: records[0]?.ticket },
  ]);
  rig.elapse(minuteMs);
  expect(rig.queue.explain(3, rig.nowMs)?.reasons.slice(-1)).toEqual([
    { code: "SCHEDULED", schedule: "tick", skipped: 1 },
  ]);
});

test("after a gap of any length, the last missed occurrence is found in few steps", () => {
  // The times are uneven, as those of office hours: the first 200 of every 1,000 minutes.
  const uneven: Calendar["nextEpochMs"] = (rule, afterMs) => {
    const timeMs = periodic(rule, afterMs);
    return (timeMs / minuteMs) % 1_000 < 200 ? timeMs : periodic({ ...rule, cron: "1000" }, timeMs);
  };
  const property = fc.property(fc.integer({ min: 1, max: 5e6 }), fc.nat(58_000), (minutes, ms) => {
    const clock = { offsetMs: 0 };
    let calls = 0;
    const rig = rigOf(options, clock, (rule, afterMs) => (calls++, uneven(rule, afterMs)));
    rig.elapse(0);
    clock.offsetMs = (minutes - 1) * minuteMs + ms;
    rig.elapse(minuteMs - rig.nowMs);
    const lastMinute = minutes - Math.max(0, (minutes % 1_000) - 199);
    expect(rig.queue.schedules()).toMatchObject([{ lastEpochMs: lastMinute * minuteMs }]);
    expect(added(rig)).toBe(1);
    expect(calls).toBeLessThan(200);
  });
  fc.assert(property);
});

test("a jump of the wall clock is noticed within a minute", () => {
  const clock = { offsetMs: Date.parse("2027-03-27T12:00Z") };
  const nightly = { ...schedule, cron: "30 2 * * *", timeZone: "Europe/Berlin" };
  const rig = rigOf({ schedules: [nightly] }, clock, nextCronEpochMs);
  rig.elapse(0);
  clock.offsetMs = Date.parse("2027-03-29T12:00Z");
  rig.elapse(minuteMs);
  const lastEpochMs = Date.parse("2027-03-29T00:30Z");
  expect(rig.queue.schedules()).toMatchObject([{ lastEpochMs, skipped: 1 }]);
});

test("a changed expression has no missed runs, and a removed schedule leaves no record", () => {
  const rig = rigOf({ schedules: [{ ...schedule, cron: "1000" }] });
  const configure = (over: PartialDemandOptions) =>
    rig.handle({ type: "configure", contract: rigContract, options: queueOptions(over) });
  rig.elapse(10 * minuteMs);
  configure(options);
  expect([added(rig), rig.queue.sequences().length]).toEqual([0, 1]);
  configure({});
  expect([rig.queue.sequences().length, rig.queue.nextDeadlineMs()]).toEqual([0, Infinity]);
});

test("a draining queue leaves due runs to the next start", () => {
  const [rig, next] = [rigOf(options), rigOf(options)];
  rig.elapse(0);
  rig.handle({ type: "drain" });
  rig.elapse(minuteMs);
  rig.queue.advance(rig.nowMs);
  restoreQueue(rig, next);
  expect([added(rig), added(next)]).toEqual([0, 1]);
});
