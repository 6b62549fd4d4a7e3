import { expect, test } from "vitest";
import {
  mergeFailures,
  mergeHistory,
  mergeRecent,
} from "../../../../cli/console/merge-activity.ts";
import type {
  ReportedActivity,
  ReportedQueueActivity,
  ReportedStep,
} from "../../../../cli/inspect/index.ts";

const stepMs = 30_000;

function step(index: number, fields: Partial<ReportedStep> = {}): ReportedStep {
  const counts = {
    added: 0,
    done: 0,
    failed: 0,
    waiting: 0,
    running: 0,
    delayed: 0,
    waited: [],
    ran: [],
  };
  return { startAtMs: index * stepMs, durationMs: stepMs, ...counts, ...fields };
}

function pod(queue: Partial<ReportedQueueActivity>): ReportedActivity {
  const queues = [{ demand: "d", steps: [], failures: [], retries: [], workers: [], ...queue }];
  return { stepMs, bucketsMs: [10, 100, 1_000], queues };
}

const history = (...pods: ReportedStep[][]) => mergeHistory(pods.map((steps) => pod({ steps })));

test("percentiles come from the merged histograms, not from an average over pods", () => {
  const [point] = history([step(1, { ran: [98, 0, 0, 0] })], [step(1, { ran: [0, 0, 2, 0] })]);
  expect(point?.runP50Ms).toBeCloseTo((10 * 50) / 98);
  expect(point?.runP99Ms).toBe(550);
});

test("a percentile is null without samples, and is capped at the highest bucket", () => {
  const [point] = history([step(1, { waited: [0, 0, 0, 3] })]);
  expect(point).toMatchObject({ waitP50Ms: 1_000, runP50Ms: null, runP99Ms: null });
});

test("a pod that has restarted adds only to the steps that it has seen, without a spike", () => {
  const steady = [1, 2].map((index) => step(index, { done: 30, waiting: 5 }));
  const restarted = [step(2, { done: 30, waiting: 2, durationMs: 1_500 })];
  expect(history(steady, restarted)).toMatchObject([
    { donePerSecond: 1, waiting: 5, isPartial: true },
    { donePerSecond: 2, waiting: 7, isPartial: false },
  ]);
});

test("a step that no pod knows is a gap, also after a hand-over", () => {
  const points = history([step(1, { waiting: 4 })], [step(3, { waiting: 4 })]);
  expect(points.map(({ waiting }) => waiting)).toEqual([4, null, 4]);
  const known = Object.entries(points[1] ?? {}).filter(([, value]) => value !== null);
  expect(Object.fromEntries(known)).toEqual({ startAtMs: 2 * stepMs, isPartial: true });
});

test("the current step's rate uses its elapsed time, and is null in its first second", () => {
  const rate = (durationMs: number) => history([step(1, { added: 4, durationMs })])[0];
  expect([rate(2_000)?.addedPerSecond, rate(5)?.addedPerSecond]).toEqual([2, null]);
});

test("a pod with a wrong clock cannot make the history longer than an hour", () => {
  expect(history([step(1)], [step(1_000_000)])).toHaveLength(120);
});

test("every step is partial while one pod does not respond", () => {
  expect(mergeHistory([pod({ steps: [step(1)] })], 1)).toMatchObject([{ isPartial: true }]);
});

test("all numbers are unknown if no pod responds", () => {
  expect(mergeHistory([])).toEqual([]);
  expect(mergeRecent([{}])).toEqual({ donePerSecond: null, failedPerSecond: null, trend: [] });
});

test("trends line up by time, also if one pod was read a step later", () => {
  const rates = { donePerSecond: 1.5, failedPerSecond: 0 };
  const merged = mergeRecent([
    { recent: { ...rates, trend: [1, 2, 3], lastStepAtMs: 5 * stepMs } },
    { recent: { ...rates, trend: [10, 20], lastStepAtMs: 6 * stepMs } },
  ]);
  expect(merged).toEqual({ donePerSecond: 3, failedPerSecond: 0, trend: [1, 2, 13, 20] });
});

test("failures are summed by code, the most frequent first", () => {
  const failures = (code: string, count: number, lastAtMs: number) =>
    pod({ failures: [{ code, count, lastAtMs }] });
  expect(mergeFailures([failures("A", 3, 1), failures("B", 2, 9), failures("B", 2, 4)])).toEqual([
    { code: "B", count: 4, lastAtMs: 9 },
    { code: "A", count: 3, lastAtMs: 1 },
  ]);
});

test("errors without a code have a row for each message, and one for all if some are missing", () => {
  const part = (code: string, count: number) => ({ code, count, lastAtMs: 1 });
  const errors = (count: number, ...byMessage: ReturnType<typeof part>[]) =>
    pod({ failures: [{ ...part("Error", count), byMessage }] });
  const pods = [errors(3, part("Error:a", 2), part("Error:b", 1)), errors(4, part("Error:a", 4))];
  const rows = [{ ...part("Error:a", 6), title: "Error: no order *" }, part("Error:b", 1)];
  const messages = new Map([["Error:a", "no order *"]]);
  expect(mergeFailures(pods, "failures", messages)).toEqual(rows);
  expect(mergeFailures([...pods, errors(5)], "failures", messages)).toEqual([
    { ...part("Error", 12), title: "Error (all messages)" },
    ...rows,
  ]);
});
