import { describe, expect } from "vitest";
import { clusterTest } from "./cluster-test.ts";
import { watch } from "./malformed.ts";
import type { HarnessFactory } from "./harness.ts";

/** What shows only when seconds have passed, all at once: over a real network they are real. */
export function describeSilence(create: HarnessFactory): void {
  describe.concurrent("unresponsive peers", () => {
    const test = clusterTest(create);

    test("a peer that sends nothing is disconnected after 5 s: OPEN_TIMEOUT", async ({ c }) => {
      const b = await c.node("b");
      const [, closes] = watch(await c.stranger(b));
      await c.harness.until(() => closes.length === 1, 6_500, "the connection ends");
      expect(b.accepted).toEqual([]);
    });

    test("a dial with no response: DIAL_FAILED within 5 s", async ({ c }) => {
      const a = await c.node("a");
      const b = await c.node("b");
      const target = await c.target(a, b);
      c.harness.freeze("a", "b");
      expect(await c.refusal(c.settle(a.transport.dial(target), 5_500))).toBe("DIAL_FAILED");
    });

    test("a dial from the higher node id is refused while the lower one's connection exists", async ({
      c,
    }) => {
      const a = await c.node("a");
      const b = await c.node("b");
      const first = await c.dial(a, b);
      await c.harness.until(() => b.accepted.length === 1, 1_000, "b accepts");
      // b itself would not dial; a twin does, and waits in vain for the connection that stays.
      const twin = await c.node("b");
      expect(await c.refusal(twin.transport.dial(await c.target(twin, a)))).toBe("DIAL_FAILED");
      expect(a.transport.connections()).toEqual([first]);
    });

    test("an older incarnation is refused", async ({ c }) => {
      const a = await c.node("a");
      const b = await c.node("b", { incarnation: 2 });
      const kept = await c.dial(a, b);
      const ghost = await c.node("b", { incarnation: 1 });
      const refusal = await c.refusal(ghost.transport.dial(await c.target(ghost, a)));
      expect(refusal).toBe("DIAL_FAILED");
      expect(a.transport.connections()).toEqual([kept]);
      expect(a.accepted).toEqual([]);
    });

    test("a half-open connection is replaced as soon as the dialler reconnects", async ({ c }) => {
      const { a, b } = await c.pair();
      c.harness.freeze("a", "b");
      await c.harness.until(() => a.ends.length === 1, 4_500, "a notices");
      c.harness.thaw("a", "b");
      await c.dial(a, b);
      await c.harness.until(() => b.transport.connections().length === 1, 2_000, "b has it");
      await c.harness.until(() => b.ends.length === 1, 2_000, "the old one ended");
      expect(b.transport.connections()).toEqual([b.accepted.at(-1)]);
    });

    test("an idle connection stays open", async ({ c }) => {
      const { a, b } = await c.pair();
      await c.harness.elapse(4_500);
      expect([...a.ends, ...b.ends]).toEqual([]);
    });

    test("a frozen peer is detected within 4 s as an unclean close", async ({ c }) => {
      const { a, b } = await c.pair();
      c.harness.freeze("a", "b");
      await c.harness.until(() => a.ends.length + b.ends.length === 2, 4_000, "both notice");
      expect(a.ends).toMatchObject([{ code: "HEARTBEAT_TIMEOUT", clean: false }]);
      expect(b.ends).toMatchObject([{ code: "HEARTBEAT_TIMEOUT", clean: false }]);
      expect(a.transport.connections()).toEqual([]);
    });

    test("closing a transport whose peer is frozen takes at most 2 s", async ({ c }) => {
      const { a } = await c.pair();
      c.harness.freeze("a", "b");
      await c.settle(a.transport.close("stopping"), 2_100);
    });
  });
}
