import { expect, test } from "vitest";
import { DueSchedules } from "../../../../../sidecar/work/window/due-schedules.ts";

test("the next schedules of a crowd wait for the end of the pause, or for 200 ms", () => {
  const due = new DueSchedules();
  due.scanned(due.take(0), true, 0);
  expect([due.wantsScan(199), due.take(199)]).toEqual([false, 0]);
  due.scanned(0, true, 199);
  expect([due.wantsScan(200), due.take(200)]).toEqual([true, 100]);
  due.scanned(100, true, 210);
  due.endPause();
  expect([due.wantsScan(211), due.take(211)]).toEqual([true, 100]);
  due.scanned(100, false, 220);
  expect([due.wantsScan(221), due.take(221)]).toEqual([false, 100]);
});
