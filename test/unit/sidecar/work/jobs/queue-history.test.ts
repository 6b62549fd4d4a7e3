import { expect, test } from "vitest";
import { historyLayout, QueueHistory } from "../../../../../sidecar/work/jobs/queue-history.ts";

/** The start of a step. */
const epochMs = 1_800_000_000_000;
const idle = { added: 0, done: 0, failed: 0, waiting: 0, running: 0, delayed: 0 };
const noTimes = { waitedMs: [], ranMs: [] };

test("steps are aligned to the wall clock, and show how much of each was observed", () => {
  expect(new QueueHistory(epochMs + 20_000).steps(epochMs + 65_000)).toEqual(
    [10_000, 30_000, 5_000].map((durationMs, index) => {
      return { ...idle, startAtMs: epochMs + index * 30_000, durationMs, waited: [], ran: [] };
    }),
  );
});

test("a step counts only its own events, and the depth carries over through empty steps", () => {
  const history = new QueueHistory(epochMs);
  history.record({ ...idle, added: 5, waiting: 5 }, noTimes, epochMs);
  history.record(
    { added: 7, done: 2, failed: 1, waiting: 4, running: 1, delayed: 2 },
    noTimes,
    epochMs + 1,
  );
  history.record({ ...idle, added: 8, done: 8, failed: 1 }, noTimes, epochMs + 60_000);
  expect(history.steps(epochMs + 60_000)).toMatchObject([
    { added: 7, done: 2, failed: 1, waiting: 4, running: 1, delayed: 2 },
    { ...idle, waiting: 4, running: 1, delayed: 2 },
    { ...idle, added: 1, done: 6 },
  ]);
});

test("a bucket includes its upper bound, and the last one has everything above", () => {
  const history = new QueueHistory(epochMs);
  history.record({ ...idle, added: 1 }, { waitedMs: [0, 1, 1.1], ranMs: [3_600_001] }, epochMs);
  const zeros = historyLayout.bucketsMs.map(() => 0);
  expect(history.steps(epochMs)).toMatchObject([
    { waited: [2, 1, ...zeros.slice(1)], ran: [...zeros, 1] },
  ]);
});

test.each([3_600_000, 365 * 86_400_000])("after %i ms the old counts are gone", (laterMs) => {
  const history = new QueueHistory(epochMs);
  history.record({ ...idle, added: 3, waiting: 3 }, { waitedMs: [1], ranMs: [1] }, epochMs);
  const steps = history.steps(epochMs + laterMs);
  expect(steps).toHaveLength(120);
  for (const step of steps) expect(step).toMatchObject({ added: 0, waiting: 3, waited: [] });
});

test("a small backward clock jump loses nothing, and a large one resets the history", () => {
  const history = new QueueHistory(epochMs);
  history.record({ ...idle, added: 1 }, noTimes, epochMs);
  history.record({ ...idle, added: 2 }, noTimes, epochMs - 1_000);
  expect(history.steps(epochMs + 1)).toMatchObject([{ startAtMs: epochMs, added: 2 }]);
  const earlierMs = epochMs - 3_600_000;
  history.record({ ...idle, added: 3 }, noTimes, earlierMs);
  expect(history.steps(earlierMs)).toMatchObject([{ startAtMs: earlierMs, added: 1 }]);
});

test("recent rates cover the running step and the one before, and the trend 30 steps", () => {
  const history = new QueueHistory(epochMs - 3_600_000);
  history.record({ ...idle, done: 1_000 }, noTimes, epochMs - 60_000);
  history.record({ ...idle, done: 1_060, failed: 10 }, noTimes, epochMs - 1);
  history.record({ ...idle, done: 1_080, failed: 20 }, noTimes, epochMs);
  expect(history.recent(epochMs + 10_000)).toEqual({
    donePerSecond: 2,
    failedPerSecond: 0.5,
    trend: [...Array.from({ length: 27 }, () => 0), 1_000, 70, 30],
    lastStepAtMs: epochMs,
  });
});
