import { expect, test } from "vitest";
import { LogThrottle } from "../../../../runtime/observe/log-throttle.ts";
import { FakeClock } from "../../../support/fake-clock.ts";

test("the log throttle allows each key once a minute", () => {
  const clock = new FakeClock();
  const gap = new LogThrottle(clock);
  expect([gap.shouldLog("a"), gap.shouldLog("a"), gap.shouldLog("b")]).toEqual([true, false, true]);
  clock.advance(59_999);
  expect(gap.shouldLog("a")).toBe(false);
  clock.advance(1);
  expect(gap.shouldLog("a")).toBe(true);
});

test("the log throttle forgets its keys when it has too many, so they can be logged again", () => {
  const gap = new LogThrottle(new FakeClock());
  for (let n = 0; n < 1_000; n++) gap.shouldLog(`thing ${n}`);
  expect(gap.shouldLog("one more")).toBe(true);
  expect(gap.shouldLog("thing 0")).toBe(true);
});
