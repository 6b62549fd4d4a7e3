import { describe, expect } from "vitest";
import type { HarnessFactory } from "./harness.ts";
import { clusterTest } from "./cluster-test.ts";

export function describeOpening(create: HarnessFactory): void {
  describe("opening a connection", () => {
    const test = clusterTest(create);

    test("both sides learn the peer's identity", async ({ c }) => {
      const a = await c.node("a", { incarnation: 7 });
      const b = await c.node("b", { incarnation: 9 });
      const connection = await c.dial(a, b);
      await c.harness.until(() => b.accepted.length === 1, 1_000, "b accepts");
      expect(connection.dialled).toBe(true);
      expect(connection.peer).toMatchObject({
        clusterId: "test",
        namespace: "default",
        nodeId: "b",
        incarnation: 9,
      });
      expect(connection.peer.fingerprint).toMatch(/^[0-9a-f]{64}$/);
      expect(b.accepted[0]?.dialled).toBe(false);
      expect(b.accepted[0]?.peer).toMatchObject({ nodeId: "a", incarnation: 7 });
      expect(a.transport.connections()).toEqual([connection]);
      expect(b.transport.connections()).toEqual([b.accepted[0]]);
    });

    test("a repeated dial returns the existing connection", async ({ c }) => {
      const a = await c.node("a");
      const b = await c.node("b");
      const target = await c.target(a, b);
      const first = a.transport.dial(target);
      const second = a.transport.dial(target);
      expect(await c.settle(first)).toBe(await c.settle(second));
      expect(await c.settle(a.transport.dial(target))).toBe(await c.settle(first));
    });

    test("a dial to an address with no listener: DIAL_FAILED", async ({ c }) => {
      const a = await c.node("a");
      const b = await c.node("b");
      await c.settle(b.transport.close("gone"));
      expect(await c.refusal(a.transport.dial(await c.target(a, b)))).toBe("DIAL_FAILED");
    });

    test("a different node responds than the one dialled: IDENTITY_MISMATCH", async ({ c }) => {
      const a = await c.node("a");
      const b = await c.node("b");
      expect(await c.refusal(a.transport.dial(await c.target(a, b, "other")))).toBe(
        "IDENTITY_MISMATCH",
      );
    });

    for (const claims of [{ nodeId: "x" }, { namespace: "x" }, { clusterId: "x" }]) {
      const field = Object.keys(claims).join("");
      test(`a dialler whose HELLO and certificate differ in ${field} is refused`, async ({ c }) => {
        const a = await c.node("a", { claims });
        const b = await c.node("b");
        expect(await c.refusal(a.transport.dial(await c.target(a, b)))).toBe("IDENTITY_MISMATCH");
        expect(b.accepted).toEqual([]);
        expect(b.transport.connections()).toEqual([]);
      });

      test(`an acceptor whose HELLO and certificate differ in ${field} is refused`, async ({
        c,
      }) => {
        const a = await c.node("a");
        const b = await c.node("b", { claims });
        expect(await c.refusal(a.transport.dial(await c.target(a, b)))).toBe("IDENTITY_MISMATCH");
        expect(a.transport.connections()).toEqual([]);
      });
    }

    test("a node that dials itself: IDENTITY_MISMATCH", async ({ c }) => {
      const a = await c.node("a");
      expect(await c.refusal(a.transport.dial({ nodeId: "a", ...a.address }))).toBe(
        "IDENTITY_MISMATCH",
      );
    });

    test("no common framing version: NO_COMMON_VALUE on both sides", async ({ c }) => {
      const a = await c.node("a", { offer: { framing: [1] } });
      const b = await c.node("b", { offer: { framing: [2] } });
      expect(await c.refusal(a.transport.dial(await c.target(a, b)))).toBe("NO_COMMON_VALUE");
      expect(b.transport.connections()).toEqual([]);
    });

    test("nodes of different versions negotiate what both support", async ({ c }) => {
      const a = await c.node("a", { offer: { framing: [1, 2], maxFrame: [262_144, 524_288] } });
      const b = await c.node("b", { offer: { framing: [1] } });
      const connection = await c.dial(a, b);
      expect(connection.peer.nodeId).toBe("b");
    });

    test("connections beyond the limit are refused", async ({ c }) => {
      const b = await c.node("b", { maxConnections: 1 });
      const a = await c.node("a");
      await c.dial(a, b);
      const d = await c.node("d");
      expect(await c.refusal(d.transport.dial(await c.target(d, b)))).toBe("DIAL_FAILED");
      expect(await c.refusal(b.transport.dial(await c.target(b, d)))).toBe("LIMIT_EXCEEDED");
    });

    test("a closed transport neither dials nor accepts", async ({ c }) => {
      const a = await c.node("a");
      const b = await c.node("b");
      const target = await c.target(a, b);
      await c.settle(a.transport.close("over"));
      expect(await c.refusal(a.transport.dial(target))).toBe("CLOSED");
      await c.settle(b.transport.close("over"));
      const d = await c.node("d");
      expect(await c.refusal(d.transport.dial(target))).toBe("DIAL_FAILED");
    });

    test("close aborts a dial in flight", async ({ c }) => {
      const a = await c.node("a");
      const b = await c.node("b");
      const target = await c.target(a, b);
      c.harness.freeze("a", "b");
      const refusal = c.refusal(a.transport.dial(target));
      await c.settle(a.transport.close("over"), 2_500);
      expect(await refusal).toBe("DIAL_FAILED");
    });
  });
}
