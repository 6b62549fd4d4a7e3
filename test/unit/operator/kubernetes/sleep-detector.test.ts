import { describe, expect, it } from "vitest";
import { SleepDetector } from "../../../../operator/kubernetes/sleep-detector.ts";
import { FakeClock } from "../../../support/fake-clock.ts";

function detector() {
  const clock = new FakeClock();
  let aheadMs = 1_700_000_000_000;
  const wallClock = { nowEpochMs: () => clock.nowMs() + aheadMs };
  const sleep = new SleepDetector(clock, wallClock);
  const shift = (ms: number): void => {
    aheadMs += ms;
  };
  return { clock, sleep, shift };
}

describe("a sleep detector", () => {
  it("reports no sleep while both clocks advance together", () => {
    const { clock, sleep } = detector();
    clock.advance(3_600_000);
    expect(sleep.sleptMs()).toBe(0);
  });

  it("reports a forward jump of the wall clock once", () => {
    const { sleep, shift } = detector();
    shift(20_000);
    expect(sleep.sleptMs()).toBe(20_000);
    expect(sleep.sleptMs()).toBe(0);
  });

  it("ignores small corrections and a clock that is set back", () => {
    const { sleep, shift } = detector();
    shift(900);
    expect(sleep.sleptMs()).toBe(0);
    shift(-3_600_000);
    expect(sleep.sleptMs()).toBe(0);
    shift(5_000);
    expect(sleep.sleptMs()).toBe(5_000);
  });
});
