import { describe, expect, test } from "vitest";
import { MuxStream } from "../../../../../sidecar/peers/transport/mux-stream.ts";
import { ByteBudget } from "../../../../../runtime/byte-budget.ts";
import { SlabPool } from "../../../../../sidecar/peers/transport/frames/slab-pool.ts";
import { wireLimits } from "../../../../../sidecar/peers/transport/frames/wire-limits.ts";
import { FakeTime } from "../../../../support/fake-time.ts";

/** A stream whose raw connection only writes down, and whose ticks end when the test says so. */
function stream() {
  const written: Uint8Array[] = [];
  const ticks: (() => void)[] = [];
  const byteStream = {
    headroomBytes: 16,
    bufferedBytes: 0,
    write: (bytes: Uint8Array) => {
      written.push(bytes);
    },
    onBytes: () => {},
    onEnd: () => {},
  };
  const subject = new MuxStream({
    byteStream,
    dialled: true,
    owner: {
      onActivity: () => {},
      onSent: () => {},
      onViolation: () => {},
      onFailure: () => {},
      onStreamEnd: () => {},
    },
    limits: wireLimits,
    slabs: new SlabPool(),
    receiveBudget: new ByteBudget(1_000),
    windowBudget: new ByteBudget(1_000),
    sendBudget: new ByteBudget(1_000),
    timers: new FakeTime(),
    ticks: { afterTick: () => undefined, atTickEnd: (callback) => ticks.push(callback) },
  });
  return { subject, written, ticks };
}

describe("MuxStream", () => {
  test("sends all messages of a tick in one write, and schedules the flush once", () => {
    const { subject, written, ticks } = stream();
    const channel = subject.openChannel();
    for (let i = 0; i < 64; i++) subject.send(channel, new Uint8Array(128));
    expect(written).toEqual([]);
    expect(ticks).toHaveLength(1);
    ticks[0]?.();
    expect(written).toHaveLength(1);
    expect(written[0]?.byteOffset).toBeGreaterThanOrEqual(16);
    subject.send(channel, new Uint8Array(1));
    expect(ticks).toHaveLength(2);
  });

  test("writes nothing after stop", () => {
    const { subject, written, ticks } = stream();
    subject.send(0, new Uint8Array(1));
    subject.stop();
    ticks[0]?.();
    expect(written).toEqual([]);
    expect(subject.send(0, new Uint8Array(1))).toBe(false);
    expect(() => subject.openChannel()).toThrow(expect.objectContaining({ code: "CLOSED" }));
  });
});
