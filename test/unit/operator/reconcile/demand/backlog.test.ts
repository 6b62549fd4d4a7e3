import { expect, test } from "vitest";
import { copySecondsOf, sizeClassOf } from "../../../../../operator/reconcile/demand/backlog.ts";

test("a backlog that wavers around a threshold stays in its size class", () => {
  let current = 0;
  const classes = [3, 4, 3, 4, 1, 3, 70, 33, 31, 63, 0].map((megabytes) => {
    current = sizeClassOf({ jobs: 0, bytes: megabytes * 1_000_000 }, current);
    return current;
  });
  expect(classes).toEqual([0, 1, 1, 1, 0, 0, 3, 3, 2, 2, 0]);
});

test("a copy ends without a CPU request, and gains nothing from a second core", () => {
  const backlog = { jobs: 94_000, bytes: 0 };
  expect(copySecondsOf(backlog, 0)).not.toBe(Infinity);
  expect(copySecondsOf(backlog, 8_000)).toBe(copySecondsOf(backlog, 1_000));
});
