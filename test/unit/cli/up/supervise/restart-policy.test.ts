import { expect, test } from "vitest";
import {
  isCrashLooping,
  shouldRestart,
  restartDelayMs,
} from "../../../../../cli/up/supervise/restart-policy.ts";

/** Delays of a process that lives this long at each start. */
function delaysOf(livesMs: readonly number[]): number[] {
  const delays: number[] = [];
  for (const livedMs of livesMs) delays.push(restartDelayMs(delays.at(-1), livedMs));
  return delays;
}

test("the restart delay starts at 100 ms and doubles up to 5 s", () => {
  expect(delaysOf(Array.from({ length: 8 }, () => 5))).toEqual([
    ...[100, 200, 400, 800, 1_600, 3_200, 5_000, 5_000],
  ]);
});

test("a run of 10 s resets the backoff, and a shorter one does not", () => {
  expect(delaysOf([5, 5, 5, 9_999, 10_000, 5])).toEqual([100, 200, 400, 800, 100, 200]);
});

test.each([
  ["always", [true, true, true]],
  ["on-failure", [false, true, true]],
  ["never", [false, false, false]],
] as const)("the policy %s restarts after success, failure and a signal: %j", (how, is) => {
  expect([0, 3, null].map((exitCode) => shouldRestart(how, exitCode))).toEqual(is);
});

test("a program is crash-looping if it exited twice in the last five minutes", () => {
  const nowMs = 1_000_000;
  expect(isCrashLooping([nowMs - 299_000, nowMs - 10], nowMs)).toBe(true);
  expect(isCrashLooping([nowMs - 301_000, nowMs - 10], nowMs)).toBe(false);
  expect(isCrashLooping([nowMs - 10], nowMs)).toBe(false);
});
