import { expect, test } from "vitest";
import {
  type Entry,
  fittedSlope,
  checkActivities,
  checkGrowth,
  loggedErrors,
  missingJobs,
  type Usage,
} from "../../../../torture/soak/checker.ts";

/** Judges 100 samples of a sidecar, beside a process that is level. */
function check(measure: keyof Usage, growthAt: (round: number) => number): string[] {
  const level = { name: "up", heapKiB: 20_000, buffersKiB: 5_000, descriptors: 40 };
  const samples = Array.from({ length: 100 }, (_, round) => [
    level,
    { ...level, name: "sidecar", [measure]: level[measure] + growthAt(round) },
  ]);
  const allowed = { heapKiB: 100, buffersKiB: 100, descriptors: 0 };
  return checkGrowth(samples.flat(), allowed, () => undefined);
}

const failover = (round: number, atRound: number) => (round > atRound ? 3_000 : 0);

test.each<[string, keyof Usage, (round: number) => number]>([
  ["a slow leak on the heap", "heapKiB", (round) => 11 * round],
  ["a leak of buffers", "buffersKiB", (round) => 11 * round],
  ["a leak in a process that hands queues over", "heapKiB", (it) => 15 * it - failover(it, 55)],
  ["a leak that begins after 60 % of the run", "heapKiB", (it) => 20 * Math.max(0, it - 60)],
  ["one leaked descriptor in each tenth", "descriptors", (round) => Math.floor(round / 10)],
])("the soak finds %s", (_, measure, growthAt) => {
  expect(check(measure, growthAt)).toEqual([expect.stringContaining(`${measure} of sidecar`)]);
});

test.each<[string, (round: number) => number]>([
  ["a cache that is full after half of the run", (round) => 100 * Math.min(round, 50)],
  ["a process that takes queues over", (round) => failover(round, 55) + failover(round, 85)],
  ["bursts of work in flight", (round) => (round % 5) * round * 100],
])("the soak accepts %s", (_, growthAt) => {
  expect(check("heapKiB", growthAt)).toEqual([]);
});

test("the soak accepts a connection that is open in every other tenth", () => {
  expect(check("descriptors", (round) => Math.floor(round / 10) % 2)).toEqual([]);
});

test("the operator's soak measures a steady leak in full, and discounts a heap that falls back", () => {
  expect(fittedSlope([500, 600, 700, 800, 900, 1_000])).toBe(100);
  expect(fittedSlope([500, 600, 700, 800, 500, 600])).toBeLessThan(10);
});

test("the soak finds an acknowledged job that has not run", () => {
  const entries: Entry[] = [
    { type: "ran", id: "fast" },
    { type: "acknowledged", store: "postgres", id: "fast" },
    { type: "acknowledged", store: "postgres", id: "lost" },
    { type: "ran", id: "unacknowledged" },
  ];
  expect(missingJobs(entries, "postgres")).toEqual(["lost"]);
});

test("the soak finds activities that hang or are refused late in the run", () => {
  const calls = (name: string, errors: readonly string[]): Entry[] =>
    errors.map((error, atMs) => ({ type: "activity", name, atMs, ...(error && { error }) }));
  const entries = [
    ...calls("busy", ["AWAY", "AWAY", "AWAY", "", "AWAY", ""]),
    ...calls("hung", ["", "", ""]),
    ...calls("refused", ["", "", "", "", "FULL", "FULL"]),
  ];
  const expected = ["hung", "refused"].map((name) => expect.stringContaining(name));
  expect(checkActivities(entries, 3)).toEqual(expected);
});

test("the soak finds errors and crashes in the logs, but not the faults that it causes", () => {
  const errors = [
    "worker-0.sidecar │ error 10:00:00.000 sidecar:node: a pool failed",
    "spillway         │ warn: restarted-worker-0.sidecar ended (exit code 1)",
    '{"level":"fatal","msg":"the operator cannot continue"}',
  ];
  const harmless = [
    "worker-0         │ Error: dgmlhlph",
    "spillway         │ warn: restarted-worker-0.sidecar ended (exit code 0)",
    "spillway         │ warn: restarted-worker-0 ended (SIGKILL)",
  ];
  expect(loggedErrors([...harmless, ...errors])).toEqual(errors);
});

test("a job that was found still waiting is not lost", () => {
  const entries: Entry[] = [
    { type: "acknowledged", store: "postgres", id: "found" },
    { type: "acknowledged", store: "postgres", id: "lost" },
    { type: "found", id: "found" },
  ];
  expect(missingJobs(entries, "postgres")).toEqual(["lost"]);
});

test("an unusable database is an error only after its last crash", () => {
  const away = '{"level":"error","msg":"the database cannot be used"}';
  const bug = '{"level":"error","msg":"a queue failed"}';
  expect(loggedErrors([bug, away, away], 2)).toEqual([bug, away]);
});
