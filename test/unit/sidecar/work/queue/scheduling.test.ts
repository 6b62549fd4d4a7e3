import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { nextCronEpochMs } from "../../../../../runtime/calendar.ts";
import type { Calendar } from "../../../../../sidecar/work/core/ports.ts";
import { DemandRig, rigContract } from "../../../../support/demand-rig.ts";
import { type PartialDemandOptions, queueOptions } from "../../../../support/engine-options.ts";
import { restoreQueue } from "../queue-steps.ts";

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

const own = { uniqueKey: "weekly", cron: "1" };
const runsOf = (rig: DemandRig) => rig.list({ isSchedule: false });

/** Does the run that waits, if there is one. @returns the minute that it was scheduled for. */
function work(rig: DemandRig): number[] {
  if (rig.list({ state: "ready", isSchedule: false }).length === 0) return [];
  const worker = rig.worker("worker-0", 1);
  const minute = (worker.deliveries()[0]?.scheduledEpochMs ?? NaN) / minuteMs;
  worker.complete();
  return [minute];
}

test("through outages, changes and skewed clocks, each time that has come runs once", async () => {
  const step = fc.record({
    is: fc.constantFrom("pass", "add", "failover"),
    ms: fc.nat(4 * minuteMs),
    offsetMs: fc.integer({ min: 0, max: 2 * minuteMs }),
    timeZone: fc.constantFrom("UTC", "Etc/UTC"),
  });
  const property = fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
    let clock = { offsetMs: 0 };
    let rig = rigOf({}, clock);
    rig.add(own);
    let lastMinute = 0;
    for (const { is, ms, offsetMs, timeZone } of steps) {
      if (is === "pass") rig.elapse(ms);
      else if (is === "add") rig.add({ ...own, timeZone });
      else {
        clock = { offsetMs };
        const next = rigOf({}, clock);
        next.nowMs = rig.nowMs + ms;
        rig = restoreQueue(rig, next);
      }
      const minute = Math.floor((rig.nowMs + clock.offsetMs) / minuteMs);
      for (const it of work(rig)) {
        expect([it > lastMinute, it <= minute]).toEqual([true, true]);
        lastMinute = it;
      }
      // A delay that began on another clock is late by at most their difference.
      expect(lastMinute).toBeGreaterThanOrEqual(minute - 2);
    }
  });
  await fc.assert(property, { numRuns: 200 });
});

test("one tick adds the run and moves its schedule on, even in a full queue", () => {
  const rig = rigOf({ queue: { maxJobs: 2 } });
  rig.add(own, schedule.request);
  rig.queue.trackChanges(true);
  rig.elapse(minuteMs - rig.nowMs - 1);
  expect(rig.queue.takeChanges().size).toBe(0);
  rig.queue.advance(++rig.nowMs);
  expect([...rig.queue.takeChanges()].map((it) => rig.record(it))).toMatchObject([
    { state: "ready", request: schedule.request, options: { runAtEpochMs: minuteMs } },
    { state: "delayed", times: { lastEpochMs: minuteMs, nextEpochMs: 2 * minuteMs } },
  ]);
});

test("after a gap of any length, the last missed time is found in few steps", async () => {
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
    expect(work(rig)).toEqual([minutes - Math.max(0, (minutes % 1_000) - 199)]);
    expect(calls).toBeLessThan(100);
  });
  await fc.assert(property);
});

test("a time that daylight saving time skips or repeats runs once", () => {
  const clock = { offsetMs: Date.parse("2027-03-27T12:00Z") };
  const rig = rigOf({}, clock, nextCronEpochMs);
  const times: string[] = [];
  for (let count = 0; count < 220; count++) {
    rig.add({ ...own, cron: "30 2 * * *", timeZone: "Europe/Berlin" });
    rig.elapse(day * minuteMs);
    times.push(...work(rig).map((it) => new Date(it * minuteMs).toISOString().slice(5, 16)));
  }
  expect(times.slice(0, 2)).toEqual(["03-28T01:00", "03-29T00:30"]);
  expect(times.slice(-4, -1)).toEqual(["10-30T00:30", "10-31T00:30", "11-01T01:30"]);
});

test("a time more than a year away is kept, and runs once", () => {
  const rig = rigOf({}, { offsetMs: Date.parse("2028-03-01T00:00Z") }, nextCronEpochMs);
  rig.add({ ...own, cron: "0 0 29 2 *" });
  rig.elapse(5 * 365 * day * minuteMs);
  expect(work(rig)).toEqual([Date.parse("2032-02-29T00:00Z") / minuteMs]);
});

test("a change in the tick of a time that has come does not skip it", () => {
  const rig = rigOf({});
  rig.add(own);
  rig.nowMs = minuteMs + 5;
  rig.add({ ...own, cron: "10" });
  rig.elapse(0);
  expect(work(rig)).toEqual([1]);
  rig.elapse(9 * minuteMs);
  expect(work(rig)).toEqual([10]);
});

test("a crowd that is due at once adds its runs over several ticks", () => {
  const rig = rigOf({});
  for (let count = 0; count < 250; count++) rig.add({ ...own, uniqueKey: String(count) });
  rig.queue.advance((rig.nowMs = minuteMs));
  expect(runsOf(rig).length).toBeLessThan(250);
  rig.elapse(100);
  expect(runsOf(rig)).toHaveLength(250);
});

test("a dead schedule is counted until a valid add follows it, also after a failover", () => {
  const calendar: typeof periodic = (rule, afterMs) =>
    rule.cron === "never" ? Infinity : periodic(rule, afterMs);
  const first = rigOf({}, undefined, calendar);
  const sequence = first.add(own);
  first.add({ ...own, cron: "never" });
  const rig = restoreQueue(first, rigOf({}, undefined, calendar));
  rig.redrive(sequence);
  expect([rig.queue.report(rig.nowMs).deadSchedules, runsOf(rig)]).toEqual([1, []]);
  rig.add(own);
  expect(rig.queue.report(rig.nowMs).deadSchedules).toBeUndefined();
  expect(rig.redrive(sequence)?.kind).toBe("refused");
});

describe("a schedule of the manifest", () => {
  const configure = (rig: DemandRig, over: PartialDemandOptions) =>
    rig.handle({ type: "configure", contract: rigContract, options: queueOptions(over) });

  test("has no missed times after a change, and ends at its next time once it is removed", () => {
    const rig = rigOf({ schedules: [{ ...schedule, cron: "1000" }] });
    rig.elapse(10 * minuteMs);
    configure(rig, options);
    expect(rig.list()).toMatchObject([{ schedule: { nextEpochMs: 11 * minuteMs } }]);
    configure(rig, {});
    rig.elapse(minuteMs);
    expect(rig.list()).toMatchObject([{ state: "cancelled" }]);
  });

  test("outlasts the erasure of the jobs without a tenant", () => {
    const rig = rigOf(options);
    rig.elapse(minuteMs);
    rig.bulk("erase", { tenant: "" });
    expect(rig.list()).toMatchObject([{ state: "delayed", schedule: { cron: "1" } }]);
  });

  test("counts only the runs that are done, also across a change of the manifest", () => {
    const rig = rigOf(options);
    const doneRuns = () => rig.queue.report(rig.nowMs).schedules?.[0]?.doneRuns;
    rig.elapse(minuteMs);
    expect(doneRuns()).toBe(0);
    work(rig);
    configure(rig, { schedules: [schedule] });
    expect(doneRuns()).toBe(1);
  });

  test("does not hold up a drain, and leaves a due run to the next start", () => {
    const rig = rigOf(options);
    rig.elapse(0);
    expect(rig.handle({ type: "drain" })).toContainEqual({ type: "drained" });
    rig.elapse(minuteMs);
    expect([work(rig), work(restoreQueue(rig, rigOf(options)))]).toEqual([[], [1]]);
  });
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
      minutes.push(...work(rig));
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

  test("a nightly schedule goes on after a future date has used a time", () => {
    const { minutes, pass, setClock } = worked(String(day), day - 1);
    setClock(day, failsOver);
    pass(1);
    setClock(-day, failsOver);
    pass(2 * day);
    expect(minutes).toEqual([2 * day, 3 * day]);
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

test("a schedule takes the bytes and the memory of its run from its add on", () => {
  const rig = rigOf({ queue: { maxBytes: 250_000 } });
  rig.add(own, new Uint8Array(100_000));
  const before = rig.queue.charge.totalBytes;
  expect(before).toBeGreaterThan(200_000);
  const refusal = { code: "QUEUE_FULL", detail: expect.stringContaining("next runs") };
  expect(rig.tryAdd({}, new Uint8Array(60_000))).toMatchObject({ refusal });
  rig.elapse(minuteMs);
  expect(runsOf(rig)).toHaveLength(1);
  expect(rig.queue.charge.totalBytes - before).toBeLessThan(2_000);
});

test("a schedule whose request has changed gives all its room back", () => {
  const rig = rigOf({ queue: { maxBytes: 250_000 } });
  rig.add(own, new Uint8Array(100_000));
  rig.cancel(rig.add(own, new Uint8Array(10)));
  expect(rig.tryAdd({}, new Uint8Array(250_000))).toMatchObject({ kind: "added" });
});

test("a stored schedule with an ambiguous rule goes on, and the report names it", () => {
  const before = rigOf({});
  before.add({ ...own, tenant: "ann", timeZone: "BST" });
  const rig = restoreQueue(before, rigOf({}));
  rig.elapse(minuteMs);
  expect(work(rig)).toEqual([1]);
  const named = () => rig.queue.report(rig.nowMs).ambiguousSchedules;
  expect(named()).toEqual([{ ...own, tenant: "ann", timeZone: "BST" }]);
  rig.add({ ...own, tenant: "ann", timeZone: "Europe/London" });
  expect(named()).toBeUndefined();
});

describe("a run that waits for a paused tenant", () => {
  const checkpoint = JSON.stringify({
    steps: [{ name: "all", batch: { demand: "mails", id: "1.a.0.all", pausedTenant: "bob" } }],
  });
  let workers = 0;

  /** Lets the one job that can be granted look at its batch, and sleep. */
  function look(rig: DemandRig): void {
    const worker = rig.worker(`worker-${++workers}`, 5);
    worker.credit(-5);
    expect(worker.deliveries()).toHaveLength(1);
    worker.started();
    worker.save(checkpoint);
    worker.sleep(100_000);
  }

  test("names that tenant in the report, for as long as it looks", () => {
    const rig = rigOf({});
    rig.add(own);
    rig.elapse(minuteMs);
    look(rig);
    const awaited = () => rig.queue.report(rig.nowMs).awaitedTenants;
    expect(awaited()).toEqual([{ name: "bob", demand: "mails" }]);
    rig.elapse(2 * minuteMs);
    expect(awaited()).toBeUndefined();
  });

  test("sleeps on while another such run waits, and rarely tries again", () => {
    const rig = rigOf({ lease: { durationMs: 60 * minuteMs } });
    rig.add(own);
    rig.elapse(minuteMs);
    for (let night = 0; night < 6; night++) {
      look(rig);
      rig.redrive(rig.sequences({ isSchedule: true })[0] ?? 0);
    }
    rig.worker("long", 1);
    rig.cancel(rig.sequences({ isSchedule: true })[0] ?? 0);
    rig.elapse(101_000);
    expect(rig.queue.report(rig.nowMs).counts).toMatchObject({ running: 1, ready: 1, delayed: 5 });
    expect(rig.queue.nextDeadlineMs()).toBeGreaterThan(rig.nowMs + 1_000);
  });

  test("stays aside through a failover, and returns behind the run that has passed it", () => {
    const before = rigOf({ lease: { durationMs: 10 * minuteMs } });
    before.add(own);
    before.elapse(minuteMs);
    look(before);
    before.elapse(minuteMs);
    const [older, newer] = runsOf(before);
    expect(before.worker("newer", 1).deliveries()).toMatchObject([{ id: newer?.id }]);
    const next = rigOf({ lease: { durationMs: 10 * minuteMs } });
    next.nowMs = before.nowMs;
    const rig = restoreQueue(before, next);
    const worker = rig.worker("free", 5);
    rig.elapse(50_000);
    expect(worker.deliveries()).toEqual([]);
    rig.cancel(newer?.sequence ?? 0);
    expect(worker.deliveries()).toMatchObject([{ id: older?.id }]);
  });
});
