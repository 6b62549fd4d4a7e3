import { expect, test } from "vitest";
import { timeLimitFindings } from "./test-rules.ts";
import { asLines, readFiles } from "./tree.ts";

/** Benchmarks measure time, and support.test.ts tests the deadline of `eventually`. */
const checked = /^test\/(?!bench\/|pods\/|cluster\/|chart\/|support\/support\.test\.ts).*\.ts$/;

test("no test compares real elapsed time with a limit", () => {
  expect(asLines(readFiles(checked).flatMap(timeLimitFindings))).toEqual([]);
});

test.each([
  ["expect(performance.now() - startMs).toBeLessThan(500);", 1],
  ["expect.soft(Math.abs(Date.now() - atMs)).toBeLessThanOrEqual(limitMs);", 1],
  ["await eventually(isDone, { timeoutMs: 5_000 });", 1],
  ["await vi.waitFor(check);", 1],
  ["expect(performance.now() - startMs).toBeGreaterThan(500);", 0],
  ["expect(atMs).toBeLessThanOrEqual(Date.now());", 0],
  ["expect(clock.nowMs() - startMs).toBeLessThan(500);", 0],
  ["await eventually(() => call({ timeoutMs: 5 }), { timeoutMs: 180_000 });", 0],
])("`%s` has %i time limits", (text, count) => {
  expect(timeLimitFindings({ path: "test/snippet.test.ts", text })).toHaveLength(count);
});
