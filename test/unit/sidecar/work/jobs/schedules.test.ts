import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { nextCronEpochMs } from "../../../../../runtime/calendar.ts";
import type { Calendar } from "../../../../../sidecar/work/core/ports.ts";
import { DemandRig, rigContract } from "../../../../support/demand-rig.ts";
import { type PartialDemandOptions, queueOptions } from "../../../../support/engine-options.ts";
import { restoreQueue } from "../queue-steps.ts";
import { jobIn } from "../../../../../sidecar/work/jobs/state-records.ts";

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

test("through outages and wrong clocks, each occurrence adds one job or counts as skipped", () => {
  const step = fc.record({
    is: fc.constantFrom("pass", "pass", "end", "failover"),
    ms: fc.nat(4 * minuteMs),
    offsetMs: fc.integer({ min: 0, max: 2 * minuteMs }),
  });
  const property = fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
    let clock = { offsetMs: 0 };
    let rig = rigOf(options, clock);
    rig.elapse(0);
    const model = { lastMinute: 0, jobs: 0, isOpen: false };
    let earlierJobs = 0;
    for (const { is, ms, offsetMs } of steps) {
      if (is === "pass") rig.elapse(ms);
      else if (is === "end") {
        for (const { sequence } of rig.list({ state: "ready" })) {
          rig.cancel(sequence);
        }
        model.isOpen = false;
      } else {
        earlierJobs += added(rig);
        clock = { offsetMs };
        const next = rigOf(options, clock);
        next.nowMs = rig.nowMs + ms;
        rig = restoreQueue(rig, next);
      }
      const minute = Math.floor((rig.nowMs + clock.offsetMs) / minuteMs);
      if (minute > model.lastMinute) {
        if (!model.isOpen) model.jobs += 1;
        Object.assign(model, { lastMinute: minute, isOpen: true });
      }
      expect(earlierJobs + added(rig)).toBe(model.jobs);
      expect(rig.queue.schedules()[0]?.skipped).toBe(model.lastMinute - model.jobs);
      expect(rig.queue.schedules()[0]?.added).toBe(model.jobs);
    }
  });
  fc.assert(property, { numRuns: 200 });
});

test("the last run time is updated in the tick that adds the job, even to a full queue", () => {
  const rig = rigOf({ ...options, queue: { maxJobs: 1 } });
  rig.add();
  rig.queue.trackChanges(true);
  rig.elapse(minuteMs - rig.nowMs - 1);
  expect(rig.queue.takeChanges().size).toBe(0);
  rig.queue.advance(++rig.nowMs);
  const records = [...rig.queue.takeChanges()].map((it) => rig.queue.record(it, rig.nowMs));
  expect(records).toMatchObject([
    { case: "job", value: { state: "ready", request: schedule.request } },
    { case: "schedule", value: { scheduleEpochMs: minuteMs, receiptFor: jobIn(records[0])?.id } },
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
  const rig = rigOf(options);
  const next = rigOf(options);
  rig.elapse(0);
  rig.handle({ type: "drain" });
  rig.elapse(minuteMs);
  rig.queue.advance(rig.nowMs);
  restoreQueue(rig, next);
  expect([added(rig), added(next)]).toEqual([0, 1]);
});

/** A schedule whose jobs are done at once, and the minutes that they were scheduled for. */
function worked(cron: string, startMinute: number) {
  const over = { schedules: [{ ...schedule, cron }] };
  const clock = { offsetMs: startMinute * minuteMs };
  let rig = rigOf(over, clock);
  rig.elapse(0);
  const minutes: number[] = [];
  const pass = (count: number): void => {
    for (let minute = 0; minute < count; minute++) {
      rig.elapse(minuteMs);
      if (rig.queue.openJobs === 0) continue;
      const worker = rig.worker("worker-0", 1);
      minutes.push((worker.deliveries()[0]?.scheduledEpochMs ?? NaN) / minuteMs);
      worker.complete();
    }
  };
  const setClock = (byMinutes: number, failsOver: boolean): void => {
    clock.offsetMs += byMinutes * minuteMs;
    if (failsOver) rig = restoreQueue(rig, rigOf(over, clock));
  };
  return { minutes, pass, setClock };
}

const day = 1_440;

describe.each([false, true])("with a wrong date (at a failover: %s)", (failsOver) => {
  test("a schedule continues at once after a date in the future", () => {
    const { minutes, pass, setClock } = worked("1", 0);
    setClock(day, failsOver);
    pass(1);
    setClock(-day, failsOver);
    pass(3);
    expect(minutes.slice(-2)).toEqual([3, 4]);
  });

  test("a nightly time that a future date has used comes again on its day", () => {
    const { minutes, pass, setClock } = worked(String(day), 600);
    setClock(day, failsOver);
    pass(1);
    setClock(-day, failsOver);
    pass(day);
    expect(minutes).toEqual([day, day]);
  });

  test("no time is repeated after a date in the past", () => {
    const { minutes, pass, setClock } = worked(String(day), 3 * day - 1);
    pass(2);
    setClock(-2 * day, failsOver);
    pass(1);
    setClock(2 * day, failsOver);
    pass(day);
    expect(minutes).toEqual([3 * day, 4 * day]);
  });

  test.each([
    ["1", 5],
    [String(day), 120],
  ])("a period of %s minutes repeats no time after a step of %d back", (cron, stepMinutes) => {
    const { minutes, pass, setClock } = worked(cron, day - 1);
    pass(1);
    setClock(-stepMinutes, failsOver);
    pass(stepMinutes);
    expect(minutes).toEqual([day]);
  });
});

test("the next time replaces a job that waits for a retry, but not one that runs", () => {
  const rig = rigOf({ ...options, lease: { durationMs: 1e9 } });
  const worker = rig.worker("worker-0", 9);
  rig.elapse(minuteMs);
  worker.fail(worker.lease(), { delayMs: 1_000 });
  rig.elapse(minuteMs);
  const failing = Number(worker.lease().sequence);
  worker.fail(worker.lease(), { delayMs: 10 * minuteMs });
  rig.elapse(minuteMs);
  const runs = worker.deliveries().map((it) => [it.scheduledEpochMs, it.attempt]);
  expect(runs).toEqual([
    [minuteMs, 1],
    [minuteMs, 2],
    [3 * minuteMs, 1],
  ]);
  expect(rig.job(failing).outcome).toMatchObject({ system: { code: "SUPERSEDED" } });
  expect(rig.queue.schedules()).toMatchObject([{ added: 2, skipped: 1 }]);
});
