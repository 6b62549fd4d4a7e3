import { describe, expect } from "vitest";
import { wireLimits } from "../../../sidecar/peers/transport/frames/wire-limits.ts";
import { patterned, record } from "./cluster.ts";
import type { HarnessFactory } from "./harness.ts";
import { clusterTest } from "./cluster-test.ts";

const { windowBytes, frameCostBytes } = wireLimits;

export function describeCredit(create: HarnessFactory): void {
  describe("credit-based flow control", () => {
    const test = clusterTest(create);

    test("a paused reader buffers at most one window, and the rest waits at the sender", async ({
      c,
    }) => {
      const { near, far, accepted } = await c.pair();
      let received = 0;
      far.onMessage((_channel, message) => {
        received += message.length;
      });
      const channel = near.openChannel();
      near.send(channel, new Uint8Array(1));
      await c.harness.until(() => received === 1, 2_000, "the channel is there");
      far.pause(channel);
      const before = accepted.stats.receivedBytes;
      const count = 5_000;
      for (let i = 0; i < count; i++) near.send(channel, patterned(1_000, i));
      await c.harness.elapse(300);
      // All the other side took is one window; the rest waits where it comes from.
      expect(accepted.stats.receivedBytes - before).toBeLessThanOrEqual(windowBytes);
      expect(near.queuedBytes).toBeGreaterThan(count * 1_000 - windowBytes);
      expect(received).toBe(1);
      far.resume(channel);
      await c.harness.until(() => received === 1 + count * 1_000, 10_000, "all arrives");
      expect(near.queuedBytes).toBe(0);
    });

    test("a paused channel does not block other channels", async ({ c }) => {
      const { near, far } = await c.pair();
      const atFar = record(far);
      const held = near.openChannel();
      const free = near.openChannel();
      near.send(held, new Uint8Array(1));
      await c.harness.until(() => atFar.length === 2, 2_000, "the channel is there");
      far.pause(held);
      for (let i = 0; i < 1_000; i++) near.send(held, new Uint8Array(1_000));
      for (let i = 0; i < 1_000; i++) near.send(free, new Uint8Array(1_000));
      await c.harness.until(() => atFar.length === 1_002, 5_000, "the free one goes on");
      expect(atFar.slice(2).every(({ channel }) => channel === free)).toBe(true);
    });

    test("empty messages use credit too", async ({ c }) => {
      const { near, far } = await c.pair();
      const atFar = record(far);
      await c.harness.until(() => atFar.length === 1, 2_000, "the stream is there");
      far.pause(0);
      const count = 2 * Math.ceil(windowBytes / frameCostBytes);
      for (let i = 0; i < count; i++) near.send(0, new Uint8Array(0));
      await c.harness.elapse(200);
      expect(near.queuedBytes).toBeGreaterThan(0);
      far.resume(0);
      await c.harness.until(() => atFar.length === count + 1, 5_000, "all arrive");
    });

    test("pausing and resuming inside the listener keeps the message order", async ({ c }) => {
      const { near, far } = await c.pair();
      const seen: number[] = [];
      far.onMessage((channel, message) => {
        if (message.length === 0) return;
        seen.push(message[0] ?? -1);
        far.pause(channel);
        c.harness.timers.after(1, () => far.resume(channel));
      });
      for (let i = 0; i < 50; i++) near.send(0, Uint8Array.of(i));
      await c.harness.until(() => seen.length === 50, 5_000, "all arrive");
      expect(seen).toEqual(Array.from({ length: 50 }, (_, i) => i));
    });

    test("a paused channel reports its close only after its messages", async ({ c }) => {
      const { near, far } = await c.pair();
      const events: string[] = [];
      far.onMessage((channel, message) => events.push(`${channel}:${message.length}`));
      far.onChannelClosed((channel) => events.push(`${channel} closed`));
      const channel = near.openChannel();
      near.send(channel, new Uint8Array(1));
      await c.harness.until(() => events.length === 2, 2_000, "the channel is there");
      far.pause(channel);
      near.send(channel, new Uint8Array(2));
      near.closeChannel(channel);
      await c.harness.elapse(50);
      expect(events).toHaveLength(2);
      far.resume(channel);
      expect(events.slice(2)).toEqual([`${channel}:2`, `${channel} closed`]);
    });

    test("a peer that reads nothing loses its connection after the send timeout", async ({ c }) => {
      const { near, far, a } = await c.pair({ limits: { sendTimeoutMs: 200 } });
      record(far);
      far.pauseAll();
      near.send(near.openChannel(), new Uint8Array(2 * windowBytes));
      await c.harness.until(() => a.ends.length > 0, 5_000, "the connection ends");
      expect(a.ends).toMatchObject([{ code: "LIMIT_EXCEEDED" }]);
    });

    test("a peer that reads slowly keeps its connection", async ({ c }) => {
      const { near, far, a } = await c.pair({ limits: { sendTimeoutMs: 1_000 } });
      const channel = near.openChannel();
      let received = 0;
      far.onMessage((from) => {
        if (from !== channel) return;
        received += 1;
        far.pause(channel);
        c.harness.timers.after(50, () => far.resume(channel));
      });
      for (let count = 0; count < 30; count++) near.send(channel, new Uint8Array(windowBytes));
      await c.harness.until(() => received === 30, 20_000, "all arrive");
      expect(a.ends).toEqual([]);
    });

    test("large messages that exceed the receive budget wait, and all arrive", async ({ c }) => {
      const b = await c.node("b", { receiveBudgetBytes: 1_000_000 });
      const senders = [await c.node("a"), await c.node("d")];
      const pairs = [];
      for (const sender of senders)
        pairs.push(await c.openStreams(sender, b, await c.dial(sender, b)));
      const { receiveBudget } = b.transport;
      const message = patterned(700_000, 1);
      let arrived = 0;
      let mostBytes = 0;
      for (const { near, far } of pairs) {
        far.onMessage((_channel, bytes) => {
          if (Buffer.compare(bytes, message) === 0) arrived += 1;
          mostBytes = Math.max(mostBytes, receiveBudget.usedBytes);
        });
        for (let count = 0; count < 4; count++) near.send(near.openChannel(), message);
      }
      await c.harness.until(() => arrived === 8, 10_000, "all arrive");
      expect(mostBytes).toBe(message.length);
      expect([receiveBudget.usedBytes, b.ends]).toEqual([0, []]);
    });
  });
}
