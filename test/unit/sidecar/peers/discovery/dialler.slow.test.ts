import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  Dialler,
  type DiallerEffect,
  type DiallerInput,
  type DiallerOptions,
} from "../../../../../sidecar/peers/discovery/dialler.ts";

const at = (host: string, port = 7000) => ({ host, port });
const neighbour = (nodeId: string, hosts = ["h1"], incarnation = 1): DiallerInput => ({
  type: "neighbour",
  nodeId,
  incarnation,
  endpoints: hosts.map((host) => at(host)),
});
const wanted = (...nodeIds: string[]): DiallerInput => ({
  type: "wanted",
  nodeIds: new Set(nodeIds),
});
const failed = (nodeId: string, refused = false): DiallerInput => ({
  type: "dialFailed",
  nodeId,
  refused,
});
const opened = (nodeId: string, dialled = true): DiallerInput => ({
  type: "connectionOpened",
  nodeId,
  dialled,
});
const closed = (nodeId: string): DiallerInput => ({ type: "connectionClosed", nodeId });

function dialler(options: DiallerOptions = {}, chance = 0.999): Dialler {
  return new Dialler("a", { next: () => chance }, options);
}

/** Hands over the inputs at time 0 and gives the effects of the last. */
function feed(engine: Dialler, ...inputs: DiallerInput[]): DiallerEffect[] {
  return inputs.map((input) => engine.handle(input, 0)).at(-1) ?? [];
}

const dials = (effects: DiallerEffect[]): string[] =>
  effects.filter((e) => e.type === "dial").map((e) => `${e.nodeId}@${e.host}`);

describe("the dialler", () => {
  test("dials as soon as a node is wanted and has an address, in either order", () => {
    expect(feed(dialler(), wanted("b"), neighbour("b"))).toEqual([
      { type: "dial", nodeId: "b", host: "h1", port: 7000 },
    ]);
    expect(dials(feed(dialler(), neighbour("b"), wanted("b")))).toEqual(["b@h1"]);
  });

  test("does not dial a node that is not wanted or has no address", () => {
    expect(feed(dialler(), neighbour("b"))).toEqual([]);
    expect(feed(dialler(), wanted("b"), neighbour("b", []))).toEqual([]);
  });

  test("never dials this node", () => {
    const engine = dialler();
    expect(feed(engine, wanted("a"), neighbour("a"))).toEqual([]);
    expect(feed(engine, opened("a"))).toEqual([]);
    expect(engine.nextDeadlineMs()).toBe(Infinity);
  });

  test("does not dial a connected node, even if the peer opened the connection", () => {
    expect(feed(dialler(), opened("b", false), neighbour("b"), wanted("b"))).toEqual([]);
  });

  test("tries the addresses in order without delay, and backs off when all have failed", () => {
    const engine = dialler();
    expect(dials(feed(engine, neighbour("b", ["h1", "h2", "h3"]), wanted("b")))).toEqual(["b@h1"]);
    expect(dials(feed(engine, failed("b")))).toEqual(["b@h2"]);
    expect(dials(feed(engine, failed("b")))).toEqual(["b@h3"]);
    expect(feed(engine, failed("b"))).toEqual([]);
    expect(dials(engine.advance(engine.nextDeadlineMs()))).toEqual(["b@h1"]);
  });

  test("times out a dial after 10 s", () => {
    const engine = dialler();
    feed(engine, neighbour("b", ["h1", "h2"]), wanted("b"));
    expect(engine.nextDeadlineMs()).toBe(10_000);
    expect(dials(engine.advance(10_000))).toEqual(["b@h2"]);
  });

  test("stops when the node is no longer wanted", () => {
    const engine = dialler();
    feed(engine, neighbour("b"), wanted("b"), failed("b"), wanted());
    expect(engine.nextDeadlineMs()).toBe(Infinity);
    expect(dials(feed(engine, wanted("b")))).toEqual(["b@h1"]);
  });

  test("does not retry a failed dial if the node is no longer wanted", () => {
    const engine = dialler();
    feed(engine, neighbour("b", ["h1", "h2"]), wanted("b"), wanted());
    expect(feed(engine, failed("b"))).toEqual([]);
    expect(engine.nextDeadlineMs()).toBe(Infinity);
  });

  test("forgets a node that is gone, also while it is being dialled", () => {
    const engine = dialler();
    feed(engine, neighbour("b"), wanted("b"), { type: "neighbourGone", nodeId: "b" });
    expect(feed(engine, failed("b"))).toEqual([]);
    expect(engine.nextDeadlineMs()).toBe(Infinity);
    expect(dials(feed(engine, neighbour("b")))).toEqual(["b@h1"]);
  });

  test("ignores events about unknown nodes", () => {
    const engine = dialler();
    const gone: DiallerInput = { type: "neighbourGone", nodeId: "x" };
    expect(feed(engine, failed("x"), closed("x"), gone)).toEqual([]);
  });
});

describe("the dialler's backoff", () => {
  test("doubles from 100 ms to 10 s, with full jitter", () => {
    const waits = (chance: number): number[] => {
      const engine = dialler({}, chance);
      let nowMs = 0;
      engine.handle(neighbour("b"), nowMs);
      engine.handle(wanted("b"), nowMs);
      return Array.from({ length: 9 }, () => {
        engine.handle(failed("b"), nowMs);
        const waitMs = engine.nextDeadlineMs() - nowMs;
        nowMs = engine.nextDeadlineMs();
        engine.advance(nowMs);
        return Math.round(waitMs);
      });
    };
    const bounds = [200, 400, 800, 1_600, 3_200, 6_400, 10_000, 10_000, 10_000];
    expect(waits(1)).toEqual(bounds);
    expect(waits(0.5)).toEqual(bounds.map((ms) => ms / 2));
  });

  test("is 5 to 10 s after a peer has refused the connection", () => {
    const engine = dialler({}, 0);
    feed(engine, neighbour("b"), wanted("b"), failed("b", true));
    expect(engine.nextDeadlineMs()).toBe(5_000);
  });

  test("is reset by a connection that lasted 10 s, and grows after a shorter one", () => {
    const after = (heldMs: number): number => {
      const engine = dialler({}, 1);
      feed(engine, neighbour("b"), wanted("b"), failed("b"));
      engine.advance(200);
      engine.handle(opened("b"), 200);
      engine.handle(closed("b"), 200 + heldMs);
      return Math.round(engine.nextDeadlineMs() - 200 - heldMs);
    };
    expect(after(10_000)).toBe(100);
    expect(after(9_999)).toBe(400);
  });

  test("is skipped and reset for a new incarnation or address", () => {
    for (const [incarnation, hosts] of [
      [2, ["h1"]],
      [1, ["h1", "h9"]],
    ] as const) {
      const engine = dialler({}, 1);
      feed(engine, neighbour("b"), wanted("b"), failed("b"));
      expect(dials(engine.handle(neighbour("b", [...hosts], incarnation), 150))).toEqual(["b@h1"]);
      for (const _ of hosts) engine.handle(failed("b"), 150);
      // As long as after the first failure.
      expect(engine.nextDeadlineMs()).toBe(150 + 200);
    }
  });

  test("is not affected by a repeated, unchanged announcement", () => {
    const engine = dialler({}, 1);
    feed(engine, neighbour("b"), wanted("b"), failed("b"));
    expect(engine.handle(neighbour("b"), 150)).toEqual([]);
    expect(engine.nextDeadlineMs()).toBe(200);
  });

  test("is at least 100 ms, however often the neighbour changes", () => {
    const engine = dialler({}, 1);
    feed(engine, neighbour("b"), wanted("b"), failed("b"));
    for (let i = 2; i < 50; i++) expect(engine.handle(neighbour("b", ["h1"], i), 1)).toEqual([]);
    expect(engine.nextDeadlineMs()).toBe(100);
  });

  test("restarts with the new addresses if they changed during the failed dial", () => {
    const engine = dialler();
    feed(engine, neighbour("b", ["h1", "h2"]), wanted("b"), neighbour("b", ["new"]));
    expect(feed(engine, failed("b"))).toEqual([]);
    expect(dials(engine.advance(100))).toEqual(["b@new"]);
  });

  test("is cancelled when the neighbour has no address left", () => {
    const engine = dialler({}, 1);
    feed(engine, neighbour("b"), wanted("b"), failed("b"), neighbour("b", []));
    expect(engine.nextDeadlineMs()).toBe(Infinity);
  });
});

describe("concurrent dials", () => {
  const peers = Array.from({ length: 40 }, (_, i) => `n${i}`);

  test("are limited to 16, and a free slot goes to the node that has waited longest", () => {
    const engine = dialler();
    feed(engine, ...peers.map((id) => neighbour(id)));
    expect(dials(feed(engine, wanted(...peers)))).toHaveLength(16);
    expect(dials(feed(engine, opened("n3")))).toEqual(["n16@h1"]);
    expect(dials(feed(engine, failed("n5")))).toEqual(["n17@h1"]);
  });

  test("set no deadline in the past while all slots are taken", () => {
    const engine = dialler({ maxConcurrentDials: 1 });
    feed(engine, neighbour("b"), neighbour("c"), wanted("b", "c"));
    expect(engine.nextDeadlineMs()).toBe(10_000);
  });
});

describe("idle connections", () => {
  test("an unwanted outbound connection is reported after 30 s, and then every 30 s", () => {
    const engine = dialler();
    feed(engine, neighbour("b"), wanted("b"), opened("b"));
    expect(engine.nextDeadlineMs()).toBe(Infinity);
    engine.handle(wanted(), 1_000);
    engine.handle(wanted(), 5_000);
    expect(engine.nextDeadlineMs()).toBe(31_000);
    expect(engine.advance(30_999)).toEqual([]);
    expect(engine.advance(31_000)).toEqual([{ type: "idle", nodeId: "b" }]);
    expect(engine.nextDeadlineMs()).toBe(61_000);
  });

  test("a connection that is wanted again in time is not reported", () => {
    const engine = dialler();
    feed(engine, neighbour("b"), wanted("b"), opened("b"), wanted(), wanted("b"));
    expect(engine.nextDeadlineMs()).toBe(Infinity);
  });

  test("an inbound connection is not reported, because the peer closes it", () => {
    const engine = dialler();
    feed(engine, neighbour("b"), opened("b", false), wanted());
    expect(engine.nextDeadlineMs()).toBe(Infinity);
  });

  test("an inbound connection frees the slot of a pending dial to the same node", () => {
    const engine = dialler({ maxConcurrentDials: 1 });
    feed(engine, neighbour("b"), neighbour("c"), wanted("b", "c"));
    expect(dials(feed(engine, opened("b", false)))).toEqual(["c@h1"]);
    expect(feed(engine, failed("b"))).toEqual([]);
  });
});

test("dials are limited, one per node, and never to this or a connected node, for any events", async () => {
  const nodeId = fc.constantFrom("a", "b", "c", "d", "e");
  const hosts = fc.uniqueArray(fc.constantFrom("h1", "h2", "h3"), { maxLength: 3 });
  const input: fc.Arbitrary<DiallerInput> = fc.oneof(
    fc.uniqueArray(nodeId).map((ids) => wanted(...ids)),
    fc.tuple(nodeId, hosts, fc.nat({ max: 3 })).map((args) => neighbour(...args)),
    nodeId.map((id) => ({ type: "neighbourGone", nodeId: id }) as const),
    fc.tuple(nodeId, fc.boolean()).map((args) => opened(...args)),
    fc.tuple(nodeId, fc.boolean()).map((args) => failed(...args)),
    nodeId.map(closed),
  );
  const step = fc.tuple(input, fc.nat({ max: 3_000 }));
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 120 }), (steps) => {
      const engine = dialler({ maxConcurrentDials: 2, dialTimeoutMs: Infinity }, 0.7);
      const open = new Set<string>();
      const running = new Set<string>();
      let nowMs = 0;
      const carryOut = (effects: DiallerEffect[]): void => {
        for (const effect of effects) {
          expect(effect.nodeId).not.toBe("a");
          if (effect.type === "idle") expect(open).toContain(effect.nodeId);
          if (effect.type !== "dial") continue;
          expect(open).not.toContain(effect.nodeId);
          expect(running).not.toContain(effect.nodeId);
          running.add(effect.nodeId);
        }
        expect(running.size).toBeLessThanOrEqual(2);
      };
      for (const [next, waitMs] of steps) {
        nowMs += waitMs;
        carryOut(engine.advance(nowMs));
        if (next.type === "connectionOpened") {
          open.add(next.nodeId);
          running.delete(next.nodeId);
        } else if (next.type === "connectionClosed") open.delete(next.nodeId);
        else if (next.type === "dialFailed") running.delete(next.nodeId);
        carryOut(engine.handle(next, nowMs));
        expect(engine.nextDeadlineMs()).toBeGreaterThan(nowMs);
      }
    }),
    { numRuns: 500 },
  );
});
