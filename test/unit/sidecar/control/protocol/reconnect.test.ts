import { create } from "@bufbuild/protobuf";
import { describe, expect, it } from "vitest";
import { settleMs } from "../../../../../operator/reconcile/survey.ts";
import {
  RefusalCode,
  RefusalSchema,
} from "../../../../../proto/gen/spillway/control/v1/control_pb.ts";
import { Reconnect } from "../../../../../sidecar/control/protocol/reconnect.ts";
import { SeededRandom } from "../../../../support/seeded-random.ts";

const worst = { next: () => 1 };

function leaderAt(leaderAddress: string) {
  return create(RefusalSchema, { code: RefusalCode.NOT_LEADER, leaderAddress });
}

describe("reconnecting the control stream", () => {
  it("waits a random time of up to 5 s after a lost stream, to spread the load", () => {
    for (const part of [0, 0.3, 1]) {
      const reconnect = new Reconnect({ next: () => part });
      expect(reconnect.next(true, undefined).delayMs).toBe(part * 5_000);
    }
  });

  it("waits longer with each failure, up to 30 s", () => {
    const reconnect = new Reconnect(worst);
    const waits = Array.from({ length: 9 }, () => reconnect.next(false, undefined).delayMs);
    expect(waits).toEqual([1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000, 30_000, 30_000]);
  });

  it("resets its backoff after a stable stream, but not after one that flapped", () => {
    const reconnect = new Reconnect(worst);
    for (let failure = 0; failure < 4; failure++) reconnect.next(false, undefined);
    reconnect.streamLasted(500);
    expect(reconnect.next(true, undefined).delayMs).toBe(16_000);
    reconnect.streamLasted(20_000);
    expect(reconnect.next(true, undefined).delayMs).toBe(5_000);
  });

  it("reaches the next leader before that gives up on it, after the last one's node was lost", () => {
    const noticedMs = 15_000;
    const takeoverMs = 17_000;
    const timeoutMs = 1_000;
    const reachedMs = Array.from({ length: 200 }, (_, seed) => {
      const random = new SeededRandom(seed);
      const reconnect = new Reconnect(random);
      reconnect.streamLasted(3_600_000);
      let nowMs = noticedMs * random.next() + reconnect.next(true, undefined).delayMs;
      // The Service still leads to the dead pod half of the time.
      while (nowMs < takeoverMs || random.chance(0.5)) {
        nowMs += timeoutMs + reconnect.next(false, undefined).delayMs;
      }
      return nowMs;
    });
    expect(Math.max(...reachedMs)).toBeLessThan(takeoverMs + settleMs);
  });

  it("backs off again if no operator takes over", () => {
    const reconnect = new Reconnect(worst);
    reconnect.streamLasted(3_600_000);
    const waits = Array.from(
      { length: 50 },
      (_, at) => reconnect.next(at === 0, undefined).delayMs,
    );
    expect([waits[0], waits[1], waits.at(-1)]).toEqual([5_000, 500, 30_000]);
  });

  it("follows a redirect to the leader at once, at most three times in a row", () => {
    const reconnect = new Reconnect(worst);
    for (let hop = 0; hop < 3; hop++) {
      expect(reconnect.next(false, leaderAt("10.0.0.1:17079"))).toEqual({
        delayMs: 0,
        address: "10.0.0.1:17079",
      });
    }
    const gaveUp = reconnect.next(false, leaderAt("10.0.0.1:17079"));
    expect(gaveUp.address).toBeUndefined();
    expect(gaveUp.delayMs).toBeGreaterThan(0);
    expect(reconnect.next(false, leaderAt("10.0.0.2:17079")).address).toBe("10.0.0.2:17079");
  });

  it("returns to the configured address when no leader is known", () => {
    const { address, delayMs } = new Reconnect(worst).next(false, leaderAt(""));
    expect([address, delayMs]).toEqual([undefined, 1_000]);
  });

  it("waits at least the operator's retryAfter, plus jitter", () => {
    const retryAfter = { seconds: 20n, nanos: 0 };
    const refusal = create(RefusalSchema, { code: RefusalCode.REVIEW_LIMIT, retryAfter });
    expect(new Reconnect({ next: () => 0 }).next(false, refusal).delayMs).toBe(20_000);
    expect(new Reconnect(worst).next(false, refusal).delayMs).toBe(25_000);
  });

  it("retries about every 500 ms for 10 s after the operator stops gracefully", () => {
    const stopping = create(RefusalSchema, { code: RefusalCode.STOPPING });
    const reconnect = new Reconnect(worst);
    expect(reconnect.next(true, stopping)).toEqual({ delayMs: 500, address: undefined });
    // The ones that are asked still name the one that is gone, then know none.
    expect(reconnect.next(false, leaderAt("10.0.0.1:17079")).delayMs).toBe(0);
    expect(reconnect.next(false, undefined)).toEqual({ delayMs: 500, address: undefined });
    const retryAfter = { seconds: 0n, nanos: 500_000_000 };
    const unknown = create(RefusalSchema, { code: RefusalCode.NOT_LEADER, retryAfter });
    let waitedMs = 500;
    for (; waitedMs < 10_000; waitedMs += 750) {
      expect(reconnect.next(false, unknown).delayMs).toBe(750);
    }
    expect(reconnect.next(false, unknown).delayMs).toBe(5_500);
    expect(reconnect.next(false, undefined).delayMs).toBe(2_000);
  });

  it("returns to normal delays once a stream has opened after a graceful stop", () => {
    const reconnect = new Reconnect(worst);
    reconnect.next(true, create(RefusalSchema, { code: RefusalCode.STOPPING }));
    reconnect.streamLasted(500);
    expect(reconnect.next(true, undefined).delayMs).toBe(5_000);
  });

  it("uses retryAfter plus jitter if a stopping operator sends one", () => {
    const retryAfter = { seconds: 1n, nanos: 0 };
    const stopping = create(RefusalSchema, { code: RefusalCode.STOPPING, retryAfter });
    const reconnect = new Reconnect(worst);
    expect(reconnect.next(true, stopping).delayMs).toBe(6_000);
    expect(reconnect.next(false, undefined).delayMs).toBe(2_000);
  });

  it("waits at least 5 s after the stream was replaced by another", () => {
    const refusal = create(RefusalSchema, { code: RefusalCode.REPLACED });
    expect(new Reconnect({ next: () => 0 }).next(true, refusal).delayMs).toBe(5_000);
  });
});
