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

function run(id: string, minute: number): LeaseLine {
  const scheduledAt = new Date(minute * 60_000).toISOString();
  return lease(id, minute * 60_000, { key: "schedule", scheduledAt });
}

const ordered = { orderingKey: "o" };

const correct: readonly HistoryLine[] = [
  add("a", { id: "a" }),
  add("a", { id: "a" }),
  add("b", { id: "b" }, 10),
  add("refused", { code: "QUEUE_AWAY" }),
  lease("a", 1_000, ordered),
  lease("b", 1_100, ordered),
  lease("c", 1_150),
  run("s1", 1),
  run("s2", 3),
];

function violationsOf(lines: readonly HistoryLine[]): string[] {
  const history = historyOf(lines);
  return [
    ...lostJobs(history),
    ...keysWithTwoJobIds(history),
    ...jobsOutOfOrder(history),
    ...overlappingLeases(history, 2),
    ...excessGrants(history, { perSecond: 1, burst: 2, slots: 3 }),
    ...scheduleViolations(history, 200_000),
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
  ["a time that adds two jobs", [run("s3", 3)], "two jobs for 180000"],
])("the checkers find %s", (_name, added, words) => {
  expect(violationsOf([...correct, ...added])).toEqual([expect.stringContaining(words)]);
});

test("a schedule that has stopped, or never ran, is a violation", () => {
  expect(scheduleViolations(historyOf(correct), 240_000)).toHaveLength(1);
  expect(scheduleViolations(historyOf([]), 240_000)).toHaveLength(1);
});
