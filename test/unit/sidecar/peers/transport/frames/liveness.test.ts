import { describe, expect, test } from "vitest";
import {
  Liveness,
  connectionTiming,
} from "../../../../../../sidecar/peers/transport/frames/liveness.ts";

describe("Liveness", () => {
  test("a ping is due at once and then every heartbeat, each with a new number", () => {
    const subject = new Liveness(connectionTiming, 100);
    expect(subject.duePing(100)).toBe(1);
    expect(subject.duePing(1_099)).toBeUndefined();
    expect(subject.duePing(1_100)).toBe(2);
  });

  test("the peer gets one more heartbeat interval to respond after this process was paused", () => {
    const subject = new Liveness(connectionTiming, 0);
    subject.duePing(0);
    expect(subject.isDead(10_000)).toBe(false);
    subject.duePing(10_000);
    expect(subject.isDead(10_999)).toBe(false);
    expect(subject.isDead(11_000)).toBe(true);
  });

  test("the RTT is a smoothed average, as in RFC 6298", () => {
    const subject = new Liveness(connectionTiming, 0);
    subject.onPong(subject.duePing(0) ?? 0, 8);
    expect(subject.rttMs).toBe(8);
    subject.onPong(subject.duePing(1_000) ?? 0, 1_016);
    expect(subject.rttMs).toBe(9);
  });

  test("unsolicited, stale and duplicate pongs do not change the RTT", () => {
    const subject = new Liveness(connectionTiming, 0);
    subject.onPong(1, 5);
    subject.onPong(0xffff_ffff, 5);
    expect(subject.rttMs).toBeUndefined();
    const number = subject.duePing(0) ?? 0;
    subject.onPong(number, 10);
    subject.onPong(number, 900);
    expect(subject.rttMs).toBe(10);
    for (let beat = 1; beat <= 9; beat++) subject.duePing(beat * 1_000);
    subject.onPong(2, 9_001);
    expect(subject.rttMs).toBe(10);
  });
});

describe("the pings of a settled connection", () => {
  /** Runs two sides for 100 s after they have settled. The `busy` ones send data all the time. */
  function run(busy: readonly number[]) {
    const sides = [0, 300].map((atMs) => ({ it: new Liveness(connectionTiming, atMs), atMs }));
    const result = { pings: 0, longestSilenceMs: 0 };
    for (let nowMs = 0; nowMs < 120_000; nowMs += 10) {
      for (const [index, side] of sides.entries()) {
        result.longestSilenceMs = Math.max(result.longestSilenceMs, nowMs - side.atMs);
        if (busy.includes(index)) {
          side.it.markSent("data", nowMs);
          side.atMs = nowMs;
        }
        if (side.it.duePing(nowMs) === undefined) continue;
        sides[1 - index]?.it.markSent("pong", nowMs);
        for (const each of sides) each.atMs = nowMs;
        if (nowMs >= 20_000) result.pings += 1;
      }
    }
    return result;
  }

  test.each([
    ["come from one side if it is idle", [], 110],
    ["come from the receiver if data flows one way", [0], 110],
    ["only measure the round trip if both sides are busy", [0, 1], 20],
  ])("%s, and each side still sends in every heartbeat", (_name, busy, maxPings) => {
    const { pings, longestSilenceMs } = run(busy);
    expect(pings).toBeGreaterThanOrEqual(20);
    expect(pings).toBeLessThanOrEqual(maxPings);
    expect(longestSilenceMs).toBeLessThanOrEqual(1_050);
  });
});
