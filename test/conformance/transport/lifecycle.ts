import { describe, expect } from "vitest";
import { record } from "./cluster.ts";
import type { HarnessFactory } from "./harness.ts";
import { clusterTest } from "./cluster-test.ts";

export function describeLife(create: HarnessFactory): void {
  describe("liveness and closing", () => {
    const test = clusterTest(create);

    test("pings measure the round trip", async ({ c }) => {
      const beforeMs = c.harness.clock.nowMs();
      const { dialled, accepted } = await c.pair();
      await c.harness.until(() => dialled.rttMs !== undefined, 2_000, "the dialler knows");
      await c.harness.until(() => accepted.rttMs !== undefined, 2_000, "the acceptor knows");
      expect(dialled.rttMs).toBeGreaterThan(0);
      expect(dialled.rttMs).toBeLessThanOrEqual(c.harness.clock.nowMs() - beforeMs);
    });

    test("a killed peer is detected within 100 ms as an unclean close", async ({ c }) => {
      const { a, b } = await c.pair();
      c.harness.cut("a", "b");
      await c.harness.until(() => a.ends.length + b.ends.length === 2, 100, "both notice");
      expect(a.ends).toMatchObject([{ code: "TRANSPORT_LOST", clean: false }]);
      expect(b.ends).toMatchObject([{ code: "TRANSPORT_LOST", clean: false }]);
    });

    test("GOODBYE carries a code and a reason, and arrives after all earlier messages", async ({
      c,
    }) => {
      const { a, b, near, far, dialled, accepted } = await c.pair();
      const atFar = record(far);
      near.send(0, new Uint8Array(100));
      dialled.close("DRAINING", "over for today");
      expect(a.ends).toEqual([{ code: "DRAINING", reason: "over for today", clean: true }]);
      await c.harness.until(() => b.ends.length === 1, 2_000, "b hears of it");
      expect(b.ends).toEqual(a.ends);
      expect(atFar.map(({ message }) => message.length)).toEqual([0, 100]);
      const late: unknown[] = [];
      accepted.onClosed((end) => late.push(end));
      expect(late).toEqual(b.ends);
      dialled.close("IDLE", "again");
      expect(a.ends).toHaveLength(1);
      expect(() => dialled.openStream()).toThrow(expect.objectContaining({ code: "CLOSED" }));
      expect(() => near.openChannel()).toThrow(expect.objectContaining({ code: "CLOSED" }));
    });

    test("the acceptor can send GOODBYE too, and so can both sides at once", async ({ c }) => {
      const { a, b, accepted, dialled } = await c.pair();
      accepted.close("IDLE", "nothing to do");
      dialled.close("SHUTDOWN", "me too");
      await c.harness.elapse(50);
      expect(a.ends).toMatchObject([{ code: "SHUTDOWN", clean: true }]);
      expect(b.ends).toMatchObject([{ code: "IDLE", clean: true }]);
    });

    test("closing a transport sends SHUTDOWN to every peer within 2 s", async ({ c }) => {
      const { a, b } = await c.pair();
      await c.settle(a.transport.close("stopping"), 2_100);
      await c.harness.until(() => b.ends.length === 1, 1_000, "b hears of it");
      expect(b.ends).toEqual([{ code: "SHUTDOWN", reason: "stopping", clean: true }]);
    });

    test("a message listener that throws closes only its own connection", async ({ c }) => {
      const { a, b, near, far } = await c.pair();
      far.onMessage((_channel, message) => {
        if (message.length > 0) throw new Error("a bug");
      });
      near.send(0, new Uint8Array(1));
      await c.harness.until(() => a.ends.length === 1, 2_000, "the session ends");
      const reason = "this node failed to handle a message; see the log of b";
      expect(b.ends).toEqual([{ code: "INTERNAL", reason, clean: true }]);
      expect(a.ends).toEqual(b.ends);
      expect(await c.dial(a, b)).toBeDefined();
    });

    test.for(["of sessions", "of streams", "of the end"])(
      "a listener %s that throws closes at most its connection, with INTERNAL",
      async (which, { c }) => {
        const a = await c.node("a");
        const b = await c.node("b");
        let bugs = 1;
        const bug = (): void => {
          bugs -= 1;
          if (bugs >= 0) throw new Error("a bug");
        };
        b.transport.onConnection((connection) => {
          if (which === "of sessions") bug();
          if (which === "of streams") connection.onStream(bug);
          if (which === "of the end") connection.onClosed(bug);
          b.accepted.push(connection);
          connection.onClosed((end) => b.ends.push(end));
        });
        const dialled = await c.dial(a, b);
        if (which === "of streams") dialled.openStream().send(0, new Uint8Array(1));
        if (which === "of the end") dialled.close("IDLE", "nothing to do");
        await c.harness.until(() => a.ends.length === 1, 2_000, "the session ends");
        const code = which === "of the end" ? "IDLE" : "INTERNAL";
        expect(a.ends).toMatchObject([{ code, clean: true }]);
        await c.harness.until(() => b.transport.connections().length === 0, 2_000, "b knows");
        // What listens beside the one that threw is told all the same.
        if (which !== "of sessions") expect(b.ends).toMatchObject([{ code, clean: true }]);
        expect(await c.dial(a, b)).not.toBe(dialled);
      },
    );
  });
}
