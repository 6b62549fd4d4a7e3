import { describe, expect } from "vitest";
import type { HarnessFactory } from "./harness.ts";
import { record } from "./cluster.ts";
import { clusterTest } from "./cluster-test.ts";

export function describeDuplicates(create: HarnessFactory): void {
  describe("duplicate connections", () => {
    const test = clusterTest(create);

    test("when both dial at once, both keep the one dialled by the lower node id", async ({
      c,
    }) => {
      const a = await c.node("a");
      const b = await c.node("b");
      const fromA = a.transport.dial(await c.target(a, b));
      const fromB = b.transport.dial(await c.target(b, a));
      await c.settle(Promise.all([fromA, fromB]));
      await c.harness.elapse(100);
      const atA = a.transport.connections();
      const atB = b.transport.connections();
      expect(atA).toHaveLength(1);
      expect(atB).toHaveLength(1);
      expect(atA[0]?.dialled).toBe(true);
      expect(atB[0]?.dialled).toBe(false);
      const ends = [...a.ends, ...b.ends];
      expect(ends.every(({ code }) => code === "DUPLICATE_SESSION")).toBe(true);
    });

    test("a connection that the higher node id dialled is replaced by the lower one's", async ({
      c,
    }) => {
      const a = await c.node("a");
      const b = await c.node("b");
      // A twin of a without memory of it dials, as a would that has lost the connection.
      const fromB = await c.dial(b, a);
      const twin = await c.node("a", { incarnation: 1 });
      const fromTwin = await c.dial(twin, b);
      expect(fromTwin.dialled).toBe(true);
      await c.harness.until(() => b.ends.length === 1, 2_000, "the other one ends");
      expect(b.ends).toMatchObject([{ code: "DUPLICATE_SESSION", clean: true }]);
      expect(b.transport.connections()).toEqual(b.accepted);
      expect(b.transport.connections()).not.toContain(fromB);
    });

    test("a second connection from the same dialler replaces the first: SUPERSEDED", async ({
      c,
    }) => {
      const { b, near } = await c.pair();
      const again = await c.node("a");
      const connection = await c.dial(again, b);
      await c.harness.until(() => b.accepted.length === 2, 2_000, "b accepts the second");
      expect(b.ends).toMatchObject([{ code: "SUPERSEDED", clean: true }]);
      expect(b.transport.connections()).toEqual([b.accepted[1]]);
      await c.harness.until(() => near.send(0, new Uint8Array(1)) === false, 2_000, "it ended");
      expect(connection.peer.nodeId).toBe("b");
    });

    test("a newer incarnation replaces the older one, whichever side dialled", async ({ c }) => {
      const a = await c.node("a");
      const b = await c.node("b", { incarnation: 1 });
      await c.dial(a, b);
      const restarted = await c.node("b", { incarnation: 2 });
      const connection = await c.dial(restarted, a);
      expect(connection.peer.nodeId).toBe("a");
      await c.harness.until(() => a.accepted.length === 1, 2_000, "a accepts");
      expect(a.ends).toMatchObject([{ code: "SUPERSEDED" }]);
      expect(a.transport.connections()[0]?.peer.incarnation).toBe(2);
    });

    test("a lost connection is redialled and starts with fresh state", async ({ c }) => {
      const { a, b, near } = await c.pair();
      near.openChannel();
      c.harness.cut("a", "b");
      await c.harness.until(() => a.ends.length + b.ends.length === 2, 1_000, "both notice");
      const next = await c.openStreams(a, b, await c.dial(a, b));
      const atFar = record(next.far);
      expect(next.near.openChannel()).toBe(1);
      next.near.send(1, Uint8Array.of(42));
      await c.harness.until(() => atFar.length === 2, 2_000, "it arrives");
      expect(atFar[1]).toEqual({ channel: 1, message: Uint8Array.of(42) });
    });
  });
}
