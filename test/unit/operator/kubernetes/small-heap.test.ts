import { expect, test } from "vitest";
import { IdleDetector } from "../../../../operator/kubernetes/small-heap.ts";

/** What is answered to a process that is busy like this, ms of every two seconds. */
const looks = (...busyMs: readonly number[]): boolean[] => {
  const watch = new IdleDetector();
  return busyMs.map((it) => watch.sample(it));
};

test("the idle detector fires once when the process becomes idle after work", () => {
  expect(looks(1_900, 400, 50, 40, 1)).toEqual([false, false, true, false, false]);
});

test("the idle detector never fires while the process stays busy", () => {
  expect(looks(...Array.from({ length: 50 }, () => 150))).not.toContain(true);
});

test("the idle detector fires after light work only once enough has accumulated", () => {
  expect(looks(20, 20, 20, 20)).not.toContain(true);
  const told = looks(...Array.from({ length: 60 }, () => 20));
  expect(told.filter((it) => it)).toHaveLength(2);
});
