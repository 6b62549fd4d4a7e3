import { expect, test } from "vitest";
import {
  type AddLine,
  excessGrants,
  type HistoryLine,
  historyOf,
  jobsOutOfOrder,
  keysWithTwoJobIds,
  type LeaseLine,
  lostJobs,
  overlappingLeases,
  type ScheduleLine,
  scheduleViolations,
} from "../../../support/queue-history.ts";

function add(key: string, result: Pick<AddLine, "id" | "code">, atMs = 0): AddLine {
  return { what: "add", pod: "web-0", key, atMs, notBeforeMs: atMs, tookMs: 1, ...result };
}

/** A lease of 100 ms, whose key is named like its id. */
function lease(id: string, fromMs: number, more: Partial<LeaseLine> = {}): LeaseLine {
  const times = { fromMs, validUntilMs: fromMs + 100 };
  return { what: "lease", id, key: id, orderingKey: "", isWorked: true, ...times, ...more };
}

function reading(minute: number, added: number, skipped: number, lateMs = 1_000): ScheduleLine {
  const lastMs = minute * 60_000;
  return { what: "schedule", atMs: lastMs + lateMs, added, skipped, lastMs };
}

const ordered = { orderingKey: "o" };
const scheduled = { key: "schedule" };

const correct: readonly HistoryLine[] = [
  add("a", { id: "a" }),
  add("a", { id: "a" }),
  add("b", { id: "b" }, 10),
  add("refused", { code: "QUEUE_AWAY" }),
  lease("a", 1_000, ordered),
  lease("b", 1_100, ordered),
  lease("c", 1_150),
  reading(1, 1, 0),
  reading(3, 2, 1),
  lease("s1", 60_000, scheduled),
  lease("s2", 180_000, scheduled),
];

function violationsOf(lines: readonly HistoryLine[]): string[] {
  const history = historyOf(lines);
  return [
    ...lostJobs(history),
    ...keysWithTwoJobIds(history),
    ...jobsOutOfOrder(history),
    ...overlappingLeases(history, 2),
    ...excessGrants(history, { perSecond: 1, burst: 2, slots: 3 }),
    ...scheduleViolations(history),
  ];
}

test("a correct history has no violation", () => {
  expect(violationsOf(correct)).toEqual([]);
});

const abandoned = lease("d", 9_000, { isWorked: false });
const tooFast = [0, 1, 2, 3, 4, 5].map((at) => lease(`fast-${at}`, 9_000 + 150 * at));

test.each<[string, readonly HistoryLine[], string]>([
  ["a lost job", [add("d", { id: "d" })], "never done"],
  ["a job that was only begun", [add("d", { id: "d" }), abandoned], "never done"],
  ["a second id in a response", [add("a", { id: "b" })], "has the job ids a and b"],
  ["a second job of a key", [lease("d", 9_000, { key: "a" })], "has the job ids a and d"],
  ["a job that overtakes", [add("d", { id: "d" }, 5), lease("d", 500, ordered)], "d ran before a"],
  ["two leases of an ordering key", [lease("d", 950, ordered)], "o had two valid leases"],
  ["two leases of a job", [lease("c", 1_220)], "c had two valid leases"],
  ["too many leases", [lease("d", 1_160)], "3 leases were valid at once"],
  ["too many grants", tooFast, "rate limit was exceeded"],
  ["a time that is not counted", [reading(4, 2, 1)], "counts 3 times until 240000"],
  ["a time that is counted twice", [reading(4, 2, 3)], "counts 5 times until 240000"],
  ["a time that adds two jobs", [lease("s3", 181_000, scheduled)], "2 jobs, and 3 ran"],
  ["a time whose job is lost", [reading(4, 3, 1)], "3 jobs, and 2 ran"],
  ["a schedule that has stopped", [reading(3, 2, 1, 61_000)], "stopped"],
])("the checkers find %s", (_name, added, words) => {
  expect(violationsOf([...correct, ...added])).toEqual([expect.stringContaining(words)]);
});

test("a schedule that never ran is a violation", () => {
  expect(scheduleViolations(historyOf([]))).toHaveLength(1);
});
