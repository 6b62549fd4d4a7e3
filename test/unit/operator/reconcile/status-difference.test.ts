import { expect, test } from "vitest";
import {
  differenceOf,
  deepEqual,
  type WritableStatus,
} from "../../../../operator/reconcile/status-difference.ts";

interface Told extends WritableStatus {
  readonly [field: string]: unknown;
}

const ready = { type: "Ready", status: "True", reason: "Serving", observedGeneration: 1 };
const base: Told = { observedGeneration: 1, jobs: { ready: 5, dead: 0 }, conditions: [ready] };

test.each<[string, Told | undefined, string]>([
  ["nothing", undefined, "urgent"],
  ["the same", structuredClone(base), "none"],
  ["the same without what is 0", { ...base, jobs: { ready: 5 } }, "counts"],
  ["another count", { ...base, jobs: { ready: 6, dead: 0 } }, "counts"],
  ["a count that is 0 now", { ...base, jobs: { ready: 5, dead: 1 } }, "urgent"],
  ["another generation", { ...base, observedGeneration: 2 }, "urgent"],
  ["a removed time", { ...base, since: "2026-01-01T00:00:00Z" }, "urgent"],
  ["another message", { ...base, conditions: [{ ...ready, message: "other" } as never] }, "counts"],
  ["another reason", { ...base, conditions: [{ ...ready, reason: "NoPods" }] }, "urgent"],
  ["one condition more", { ...base, conditions: [ready, { ...ready, type: "B" }] }, "urgent"],
])(
  "a status change is classified correctly when the stored status is: %s",
  (_, written, expected) => {
    expect(differenceOf(written, base)).toBe(expected);
  },
);

test("deepEqual treats absent and undefined fields as equal, but respects array order", () => {
  expect(deepEqual({ a: 1, b: undefined }, { a: 1 })).toBe(true);
  expect(deepEqual([1, 2], [2, 1])).toBe(false);
  expect(deepEqual({ a: {} }, { a: null })).toBe(false);
});
