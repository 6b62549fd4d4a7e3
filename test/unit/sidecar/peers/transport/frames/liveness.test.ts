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
