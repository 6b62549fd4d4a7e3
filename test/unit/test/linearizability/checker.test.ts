/** porcupine.test.ts compares the checker with Porcupine, whose model lacks expiry and `revoke`. */
import { expect, test } from "vitest";
import { findViolation } from "../../../linearizability/checker.ts";
import type { Action, Operation } from "../../../linearizability/history.ts";
import { leaderlessHistory } from "../../../linearizability/leaderless.ts";

function at(startMs: number, action: Action): Operation {
  return { ...action, key: "k", client: "c", startMs, endMs: startMs + 1 };
}

const expiring = at(0, { kind: "put", value: "a", ttlMs: 1_000 });
const touch = at(500, { kind: "touch", ttlMs: 5_000, succeeded: true });
const revoke = at(10, { kind: "revoke" });
const put = (isTagged: boolean) => at(0, { kind: "put", value: "a", isTagged });

test("the history of sessions without primaries is rejected", () => {
  expect(findViolation(leaderlessHistory)).toBeDefined();
});

test.each([
  ["a session before its expiry", [expiring], 900, "a"],
  ["a session after its expiry", [expiring], 1_100, null],
  ["a session that was touched", [expiring, touch], 4_000, "a"],
  ["a touched session after its new expiry", [expiring, touch], 7_000, null],
  ["a session whose tag was revoked", [put(true), revoke], 20, null],
  ["a session without the revoked tag", [put(false), revoke], 20, "a"],
])("a read of %s has only one valid result", (_, before, startMs, value) => {
  const right = at(startMs, { kind: "get", value });
  const wrong = at(startMs, { kind: "get", value: value === null ? "a" : null });
  expect(findViolation([...before, right])).toBeUndefined();
  expect(findViolation([...before, wrong])).toBe(wrong);
});

test.each([
  ["a barred tag", "tagged blank bar", false],
  ["a barred tag and a later save", "tagged blank bar blank", false],
  ["a renewal after the bar", "tagged blank bar renew", true],
  ["a renewal before the bar", "tagged blank renew bar", true],
  ["a revoked key", "tagged bar", false],
])("a tagged save after %s has only one valid result", (_, steps, succeeded) => {
  const save = { kind: "save", value: "a", isTagged: true, renews: false, succeeded } as const;
  const before = steps.split(" ").map((step, index) => {
    const how = { isTagged: step === "tagged", renews: step === "renew", succeeded: true };
    return at(10 * index, step === "bar" ? { kind: "bar" } : { ...save, ...how });
  });
  const wrong = at(100, { ...save, succeeded: !succeeded });
  expect(findViolation([...before, at(100, save)])).toBeUndefined();
  expect(findViolation([...before, wrong])).toBe(wrong);
});
