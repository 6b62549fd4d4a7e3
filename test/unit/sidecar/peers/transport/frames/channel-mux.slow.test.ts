import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { ChannelMux } from "../../../../../../sidecar/peers/transport/frames/channel-mux.ts";
import { frameType } from "../../../../../../sidecar/peers/transport/frames/frame.ts";
import { FrameDecoder } from "../../../../../../sidecar/peers/transport/frames/frame-decoder.ts";
import { FrameWriter } from "../../../../../../sidecar/peers/transport/frames/frame-writer.ts";
import { ByteBudget } from "../../../../../../runtime/byte-budget.ts";
import { GatheredBytes } from "../../../../../../runtime/pure/collections/gathered-bytes.ts";
import { SlabPool } from "../../../../../../sidecar/peers/transport/frames/slab-pool.ts";
import type { ProtocolViolation } from "../../../../../../sidecar/peers/transport/frames/protocol-violation.ts";
import { checkWireLimits } from "../../../../../../sidecar/peers/transport/frames/wire-limits.ts";

/** Small, so that random runs meet every bound. */
const limits = checkWireLimits({
  maxFrameBytes: 400,
  segmentBytes: 100,
  maxMessageBytes: 5_000,
  windowBytes: 300,
  wideWindowBytes: 900,
  frameCostBytes: 10,
  queuedCostBytes: 10,
  maxChannels: 4,
  unreservedBytes: 1_000,
  sendTimeoutMs: 30_000,
});

const addedBytes = limits.wideWindowBytes - limits.windowBytes;

/** It has room for eight wide channels, and for two of one stream. */
const newWindowBudget = () => new ByteBudget(8 * addedBytes);

class Side {
  readonly budget = new ByteBudget(100_000);
  readonly sendBudget = new ByteBudget(240_000);
  readonly received = new Map<number, number[][]>();
  readonly closed: number[] = [];
  readonly violations: ProtocolViolation[] = [];
  readonly order: string[] = [];
  onEach: () => void = () => {};
  readonly mux: ChannelMux;
  readonly decoder: FrameDecoder;
  readonly #writer: FrameWriter;
  #out: Uint8Array[] = [];

  constructor(dialled: boolean, windowBudget = newWindowBudget()) {
    this.#writer = new FrameWriter({
      slabs: new SlabPool(1_000),
      headroomBytes: 0,
      out: (batch) => this.#out.push(batch),
    });
    this.mux = new ChannelMux({
      dialled,
      limits,
      receiveBudget: this.budget,
      windowBudget,
      writer: this.#writer,
      sendBudget: this.sendBudget,
      listener: {
        onMessage: (channel, message) => {
          const list = this.received.get(channel) ?? [];
          list.push([...message]);
          this.received.set(channel, list);
          this.order.push(`${channel}:${message.length}`);
          this.onEach();
        },
        onChannelClosed: (channel) => {
          this.closed.push(channel);
          this.order.push(`${channel} closed`);
        },
        onPending: () => {},
        onViolation: (violation) => this.violations.push(violation),
      },
    });
    this.decoder = new FrameDecoder({ sink: this.mux, maxFrameBytes: 400 });
  }

  /** @returns what goes over the network now. */
  take(): Uint8Array[] {
    this.mux.pump();
    this.#writer.flush();
    const out = this.#out;
    this.#out = [];
    return out;
  }
}

/** Carries everything over until nothing is left; what was delivered is then spoiled. */
function settle(a: Side, b: Side): void {
  for (let moved = true; moved;) {
    moved = false;
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      for (const batch of from.take()) {
        moved = true;
        const copy = batch.slice();
        expect(to.decoder.push(copy)).toBeUndefined();
        copy.fill(0xdd);
      }
    }
  }
}

/** @param windowBudget is that of the second side. */
function pair(windowBudget?: ByteBudget): [Side, Side] {
  const a = new Side(true);
  const b = new Side(false, windowBudget);
  a.mux.start();
  b.mux.start();
  return [a, b];
}

function filled(sizeBytes: number, seed: number): Uint8Array {
  return Uint8Array.from({ length: sizeBytes }, (_, i) => (seed + i) & 0xff);
}

function inParts(bytes: Uint8Array, partBytes: number): GatheredBytes {
  const parts: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += partBytes) parts.push(bytes.slice(at, at + partBytes));
  return new GatheredBytes(parts);
}

describe("ChannelMux", () => {
  test("delivers messages intact and in order under any sends, pauses and closes", async () => {
    const step = fc.record({
      what: fc.constantFrom(
        ...(["send", "send", "send", "open", "close", "travel"] as const),
        ...(["pause", "resume", "pauseAll", "resumeAll"] as const),
      ),
      side: fc.nat(1),
      pick: fc.nat(20),
      size: fc.oneof(fc.nat(50), fc.nat(120), fc.nat(1_500)),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 120, size: "max" }), (steps) => {
        const sides = pair();
        const sent = [new Map<number, number[][]>(), new Map<number, number[][]>()] as const;
        const open = new Set([0]);
        const ever = new Set([0]);
        steps.forEach(({ what, side, pick, size }, i) => {
          const self = sides[side as 0 | 1];
          const channel = [...open][pick % open.size] ?? 0;
          if (what === "send") {
            const message = filled(size, i);
            const before = self.mux.queuedBytes;
            const bytes = i % 2 === 0 ? message : inParts(message, 1 + 10 * pick);
            if (!self.mux.send(channel, i % 3 === 0 ? () => bytes : bytes))
              throw new Error("over a bound");
            expect(self.mux.queuedBytes).toBeGreaterThanOrEqual(before);
            const list = sent[side as 0 | 1].get(channel) ?? [];
            list.push([...message]);
            sent[side as 0 | 1].set(channel, list);
          }
          if (what === "open") {
            const opened = self.mux.openChannel();
            if (opened !== undefined) ever.add(opened);
            if (opened !== undefined) open.add(opened);
            // The other side can use it only once it knows of it.
            settle(...sides);
          }
          if (what === "close" && channel !== 0) {
            self.mux.closeChannel(channel);
            open.delete(channel);
          }
          if (what === "pause") self.mux.pause(channel);
          if (what === "resume") self.mux.resume(channel);
          if (what === "pauseAll") self.mux.pauseAll();
          if (what === "resumeAll") self.mux.start();
          if (what === "travel") settle(...sides);
        });
        for (const side of sides) {
          side.mux.start();
          for (const channel of ever) side.mux.resume(channel);
        }
        settle(...sides);
        sides.forEach((side, i) => {
          expect(side.violations).toEqual([]);
          const other = sent[i === 0 ? 1 : 0];
          for (const [channel, messages] of other) {
            const got = side.received.get(channel) ?? [];
            // A channel that somebody closed may have lost its last messages, never others.
            expect(got).toEqual(messages.slice(0, open.has(channel) ? undefined : got.length));
          }
        });
        for (const side of sides) {
          for (const channel of open) {
            const stillThere = side.mux.send(channel, new Uint8Array(0));
            expect(stillThere).toBe(true);
          }
          expect([side.budget.usedBytes, side.sendBudget.usedBytes]).toEqual([0, 0]);
        }
      }),
      { numRuns: 300 },
    );
  });

  test("buffers at most one window for a paused channel", () => {
    const [a, b] = pair();
    b.mux.pause(0);
    for (let i = 0; i < 100; i++) a.mux.send(0, filled(20, i));
    settle(a, b);
    expect(100 * 30 - a.mux.queuedBytes).toBe(limits.windowBytes);
    b.mux.resume(0);
    settle(a, b);
    expect(b.received.get(0)).toHaveLength(100);
    expect(b.budget.usedBytes).toBe(0);
  });

  test.each(["before", "after"])(
    "leaves no memory reserved for a channel that is closed %s its memory is granted",
    async (when) => {
      const [a, b] = pair();
      const other = b.budget.open();
      other.tryReserve(b.budget.limitBytes);
      const channel = a.mux.openChannel() ?? 0;
      a.mux.send(channel, filled(1_000, 1));
      settle(a, b);
      if (when === "before") b.mux.closeChannel(channel);
      other.close();
      b.mux.closeChannel(channel);
      await new Promise(setImmediate);
      expect([b.order, b.budget.usedBytes]).toEqual([[], 0]);
    },
  );

  test("delivers round-robin when each message pauses all channels", () => {
    const [a, b] = pair();
    b.mux.pauseAll();
    const channels = [0, a.mux.openChannel() ?? 0, a.mux.openChannel() ?? 0];
    for (const channel of [...channels, ...channels]) a.mux.send(channel, filled(1, 1));
    settle(a, b);
    expect(b.order).toEqual([]);
    b.onEach = () => {
      b.mux.pauseAll();
    };
    for (let turn = 0; turn < 6; turn += 1) b.mux.start();
    expect(b.order).toEqual([...channels, ...channels].map((channel) => `${channel}:1`));
  });

  test("drops an empty channel at once if it is opened and closed while all are paused", () => {
    const [a, b] = pair();
    b.mux.pauseAll();
    for (let time = 0; time < 100; time += 1) {
      a.mux.closeChannel(a.mux.openChannel() ?? 0);
      settle(a, b);
    }
    expect(b.closed).toHaveLength(100);
    // What waits on one comes first.
    const channel = a.mux.openChannel() ?? 0;
    a.mux.send(channel, filled(1, 1));
    a.mux.closeChannel(channel);
    settle(a, b);
    expect(b.order.slice(100)).toEqual([]);
    b.mux.start();
    expect(b.order.slice(100)).toEqual([`${channel}:1`, `${channel} closed`]);
  });

  test("returns credit after half a window, not after every message", () => {
    const [a, b] = pair();
    a.mux.send(0, filled(100, 1));
    settle(a, b);
    expect(b.take()).toEqual([]);
    a.mux.send(0, filled(100, 2));
    for (const batch of a.take()) b.decoder.push(batch);
    expect(b.take()).toHaveLength(1);
  });

  test("interleaves the segments of two channels", () => {
    const [a, b] = pair();
    const first = a.mux.openChannel() ?? 0;
    const second = a.mux.openChannel() ?? 0;
    a.mux.send(first, filled(1_000, 1));
    a.mux.send(second, filled(250, 2));
    settle(a, b);
    expect(b.order).toEqual([`${second}:250`, `${first}:1000`]);
  });

  test("delivers what an overflowing channel has accepted, then closes it on both sides", () => {
    const [a, b] = pair();
    const full = a.mux.openChannel() ?? 0;
    const other = a.mux.openChannel() ?? 0;
    let accepted = 0;
    while (a.mux.send(full, filled(5_000, accepted))) accepted += 1;
    // A quarter of the budget, and the first message.
    expect(accepted).toBe(12);
    expect(a.mux.send(full, filled(1, 0))).toBe(false);
    expect(a.mux.send(other, filled(1, 0))).toBe(true);
    expect(a.closed).toEqual([]);
    settle(a, b);
    const delivered = Array.from({ length: accepted }, () => `${full}:5000`);
    expect(b.order).toEqual([`${other}:1`, ...delivered, `${full} closed`]);
    expect([a.closed, a.violations, a.sendBudget.usedBytes]).toEqual([[full], [], 0]);
  });

  test("delivers lazy messages beyond the budget, and encodes each only when it is next", () => {
    const [a, b] = pair();
    const channels = [a.mux.openChannel() ?? 0, a.mux.openChannel() ?? 0];
    let encoded = 0;
    let mostAhead = 0;
    b.onEach = () => {
      mostAhead = Math.max(mostAhead, encoded - b.order.length);
    };
    for (let count = 0; count < 50; count++) {
      for (const channel of channels) a.mux.send(channel, () => filled(5_000, encoded++));
    }
    settle(a, b);
    expect([b.order.length, mostAhead, a.closed]).toEqual([100, 1, []]);
  });

  test("sends one large message at a time while slow peers hold the whole budget", () => {
    const [a, b] = pair();
    a.sendBudget.open().tryReserve(a.sendBudget.limitBytes);
    const first = a.mux.openChannel() ?? 0;
    const second = a.mux.openChannel() ?? 0;
    expect(a.mux.send(first, filled(5_000, 1))).toBe(true);
    expect(a.mux.send(second, filled(5_000, 1))).toBe(false);
    settle(a, b);
    expect(a.closed).toEqual([second]);
    expect(a.mux.send(first, filled(5_000, 1))).toBe(true);
  });

  test("fails the stream and frees its memory when channel 0, which cannot close, overflows", () => {
    const [a] = pair();
    expect(a.mux.send(0, filled(5_000, 1))).toBe(true);
    while (a.mux.send(0, filled(5_000, 1)));
    expect(a.violations).toMatchObject([{ code: "LIMIT_EXCEEDED" }]);
    expect([a.mux.queuedBytes, a.sendBudget.usedBytes]).toEqual([0, 0]);
    expect(a.mux.openChannel()).toBeUndefined();
  });

  test("limits the open channels, and frees a slot when one is closed", () => {
    const [a, b] = pair();
    const opened = [1, 2, 3, 4, 5].map(() => a.mux.openChannel());
    expect(opened).toEqual([1, 3, 5, 7, undefined]);
    settle(a, b);
    expect(b.mux.channelCount).toBe(4);
    b.mux.closeChannel(3);
    settle(a, b);
    expect(a.closed).toEqual([3]);
    expect(a.mux.openChannel()).toBe(9);
    settle(a, b);
    expect(b.violations).toEqual([]);
  });

  test("delivers no more messages after a listener has closed their channel", () => {
    const a = new Side(true);
    const b = new Side(false);
    const channel = a.mux.openChannel() ?? 0;
    for (let i = 0; i < 5; i++) a.mux.send(channel, filled(10, i));
    settle(a, b);
    b.onEach = () => b.mux.closeChannel(channel);
    b.mux.start();
    expect(b.order).toEqual([`${channel}:10`]);
    expect(b.budget.usedBytes).toBe(0);
  });

  test("never throws or exceeds the budget on random frames, and reports at most one violation", async () => {
    const frame = fc.tuple(
      fc.oneof(fc.integer({ min: 15, max: 22 }), fc.nat(255)),
      fc.oneof(fc.nat(6), fc.nat(0xffff_ffff)),
      fc.oneof(fc.uint8Array({ maxLength: 6 }), fc.uint8Array({ maxLength: 300 })),
    );
    await fc.assert(
      fc.property(
        fc.array(frame, { maxLength: 60, size: "max" }),
        fc.boolean(),
        (frames, started) => {
          const side = new Side(false);
          side.mux.openChannel();
          side.mux.send(0, filled(2_000, 1));
          if (started) side.mux.start();
          for (const [type, channel, body] of frames) {
            if (!side.mux.onFrame(type, channel, body)) break;
          }
          expect(side.violations.length).toBeLessThanOrEqual(1);
          for (const { code } of side.violations) {
            expect(["MALFORMED", "LIMIT_EXCEEDED"]).toContain(code);
          }
          expect(side.budget.usedBytes).toBeLessThanOrEqual(100_000);
        },
      ),
      { numRuns: 500 },
    );
  });
});

describe("a wide window", () => {
  /** Opens a channel, and sends one message on it. */
  function used([a, b]: [Side, Side], sizeBytes = 101): number {
    const channel = a.mux.openChannel() ?? 0;
    a.mux.send(channel, filled(sizeBytes, 1));
    settle(a, b);
    return channel;
  }

  /** Whether the channel buffers more than the usual window while it is paused. */
  function isWide([a, b]: [Side, Side], channel: number): boolean {
    b.mux.pause(channel);
    for (let count = 0; count < 100; count++) a.mux.send(channel, filled(20, count));
    settle(a, b);
    const bufferedBytes = 100 * 30 - a.mux.queuedBytes;
    expect(bufferedBytes).toBeLessThanOrEqual(limits.wideWindowBytes);
    b.mux.resume(channel);
    settle(a, b);
    expect([a.mux.queuedBytes, a.violations, b.violations]).toEqual([0, [], []]);
    return bufferedBytes > limits.windowBytes;
  }

  test("is given only to a channel that has carried a segmented message", () => {
    const sides = pair();
    expect(isWide(sides, used(sides, limits.segmentBytes))).toBe(false);
    expect(isWide(sides, used(sides, limits.segmentBytes + 1))).toBe(true);
  });

  test("is not given for a message that is only announced", () => {
    const budget = newWindowBudget();
    const [, b] = pair(budget);
    expect(b.mux.onFrame(frameType.first, 0, Uint8Array.of(120, 1))).toBe(true);
    expect(budget.usedBytes).toBe(0);
  });

  test("is given to only a few channels of a peer, and to another when one closes", () => {
    const sides = pair();
    const channels = [used(sides), used(sides), used(sides)];
    expect(channels.map((it) => isWide(sides, it))).toEqual([true, true, false]);
    sides[0].mux.closeChannel(channels[0] ?? 0);
    expect(isWide(sides, used(sides))).toBe(true);
    expect(isWide(sides, used(sides))).toBe(false);
  });

  test("is limited for all peers together, and returned when a connection ends", () => {
    const budget = newWindowBudget();
    const peers = Array.from({ length: 6 }, () => pair(budget));
    const areWide = peers.flatMap((it) => [isWide(it, used(it)), isWide(it, used(it))]);
    expect(areWide.filter((it) => it)).toHaveLength(8);
    for (const [, b] of peers) b.mux.stop();
    expect(budget.usedBytes).toBe(0);
  });

  test("does not let a peer send more than its credit", () => {
    const sides = pair();
    const [, b] = sides;
    const channel = used(sides);
    b.mux.pause(channel);
    let takenBytes = 0;
    while (takenBytes < 2_000 && b.mux.onFrame(frameType.message, channel, filled(90, 1))) {
      takenBytes += 100;
    }
    expect(takenBytes).toBe(limits.wideWindowBytes);
    expect(b.violations).toMatchObject([{ code: "LIMIT_EXCEEDED" }]);
  });

  test("makes a larger message wait for the receive budget, and then delivers it", async () => {
    const sides = pair();
    const [a, b] = sides;
    const channel = used(sides);
    const other = b.budget.open();
    other.tryReserve(b.budget.limitBytes);
    const messages = [filled(limits.wideWindowBytes, 2), filled(limits.wideWindowBytes + 1, 3)];
    for (const message of messages) a.mux.send(channel, message);
    settle(a, b);
    expect(b.received.get(channel)).toHaveLength(2);
    other.close();
    await new Promise(setImmediate);
    settle(a, b);
    expect(b.received.get(channel)?.slice(1)).toEqual(messages.map((it) => [...it]));
    expect(b.budget.usedBytes).toBe(0);
  });
});
