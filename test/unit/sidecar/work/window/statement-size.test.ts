import { expect, test } from "vitest";
import { StatementSize } from "../../../../../sidecar/work/window/statement-size.ts";

test("a slow statement that succeeds shrinks less than one that times out", () => {
  const sizes = [false, true].map((hasFailed) => {
    const size = new StatementSize();
    for (let count = 0; count < 10; count++) size.ended(9_000, hasFailed);
    return size.of(2_000);
  });
  expect(sizes).toEqual([125, 8]);
});

test.for([300, 2_000])(
  "statements fit into a statement_timeout of %i ms, and few fail",
  (limitMs) => {
    const size = new StatementSize();
    const failures = Array.from({ length: 500 }, () => {
      const needsMs = 5 * size.of(2_000);
      size.ended(Math.min(needsMs, limitMs), needsMs > limitMs);
      return needsMs > limitMs;
    }).filter(Boolean);
    expect(failures.length).toBeLessThan(6);
  },
);

test("the size recovers from a slow failure that was no timeout, and ignores a quick one", () => {
  const size = new StatementSize();
  size.ended(20, true);
  expect(size.of(2_000)).toBe(2_000);
  size.ended(300, true);
  for (let count = 0; count < 2_000; count++) size.ended(400, false);
  expect(size.of(2_000)).toBe(2_000);
});
