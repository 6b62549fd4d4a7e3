import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  type NeighbourEffect,
  type NeighbourInput,
  NeighbourList,
} from "../../../../../sidecar/peers/discovery/neighbour-list.ts";
import {
  type DiscoverySource,
  discoverySources,
  type Sighting,
} from "../../../../../sidecar/peers/discovery/sighting.ts";
import { demand } from "../announcements.ts";

const at = (host: string, port = 7000) => ({ host, port });

function sighted(source: DiscoverySource, fields: Partial<Sighting> = {}): NeighbourInput {
  const sighting = { nodeId: "b", endpoints: [at("10.0.0.2")], ttlMs: 25_000, ...fields };
  return { type: "sighted", source, sighting };
}

const heard = (fields: Partial<Sighting> = {}): NeighbourInput =>
  sighted("multicast", { incarnation: 1, demands: [], ...fields });
const fixed = (fields: Partial<Sighting> = {}): NeighbourInput =>
  sighted("static", { endpoints: [at("b.example", 9)], ttlMs: Infinity, ...fields });
const opened = (incarnation = 1): NeighbourInput => ({
  type: "connectionOpened",
  nodeId: "b",
  incarnation,
});
const closed: NeighbourInput = { type: "connectionClosed", nodeId: "b" };
const left = (incarnation = 1): NeighbourInput => ({
  type: "left",
  source: "multicast",
  nodeId: "b",
  incarnation,
});

function listOf(...inputs: NeighbourInput[]): NeighbourList {
  const list = new NeighbourList("a");
  for (const input of inputs) list.handle(input, 0);
  return list;
}

const types = (effects: NeighbourEffect[]): string[] => effects.map((e) => e.type);

describe("the neighbour list", () => {
  test("reports a node as `appeared` at its first sighting", () => {
    const effects = new NeighbourList("a").handle(heard({ demands: [demand("x")] }), 0);
    expect(effects).toMatchObject([
      {
        type: "appeared",
        neighbour: {
          nodeId: "b",
          incarnation: 1,
          endpoints: [at("10.0.0.2")],
          demands: [{ name: "x" }],
          sources: ["multicast"],
          connected: false,
        },
      },
    ]);
  });

  test("merges two sources into one neighbour, with announced endpoints first", () => {
    const list = listOf(fixed(), heard());
    expect(list.neighbours()).toMatchObject([
      {
        nodeId: "b",
        endpoints: [at("10.0.0.2"), at("b.example", 9)],
        sources: ["multicast", "static"],
      },
    ]);
  });

  test("lists an endpoint once if two sources report it", () => {
    const list = listOf(fixed({ endpoints: [at("10.0.0.2")] }), heard());
    expect(list.neighbour("b")?.endpoints).toEqual([at("10.0.0.2")]);
  });

  test("leaves the incarnation and demands of a static neighbour unknown, not empty", () => {
    const neighbour = listOf(fixed()).neighbour("b");
    expect(neighbour).not.toHaveProperty("incarnation");
    expect(neighbour).not.toHaveProperty("demands");
  });

  test("uses the most recently announced demands, whatever their source", () => {
    const list = listOf(sighted("agent", { incarnation: 1, demands: [demand("old")] }));
    list.handle(heard({ demands: [demand("new")] }), 5);
    expect(list.neighbour("b")?.demands).toMatchObject([{ name: "new" }]);
  });

  test("reports a removed static peer as `vanished`", () => {
    const list = listOf(fixed());
    const effects = list.handle({ type: "removed", source: "static", nodeId: "b" }, 0);
    expect(effects).toEqual([{ type: "vanished", nodeId: "b", reason: "REMOVED" }]);
  });

  test("is sorted by node id", () => {
    const list = listOf(heard({ nodeId: "z" }), heard({ nodeId: "c" }), heard());
    expect(list.neighbours().map((n) => n.nodeId)).toEqual(["b", "c", "z"]);
  });

  test("never includes this node", () => {
    const self = listOf(heard({ nodeId: "a" }), fixed({ nodeId: "a" }), {
      type: "connectionOpened",
      nodeId: "a",
      incarnation: 1,
    });
    expect(self.neighbours()).toEqual([]);
  });

  const crowd = (source: DiscoverySource) =>
    Array.from({ length: 4_096 }, (_, i) => sighted(source, { nodeId: `n${i}` }));

  test("refuses the 4,097th node and reports its id", () => {
    const refused = [{ type: "refused", nodeId: "b", reason: "TOO_MANY_NODES" }];
    const announced = listOf(...crowd("multicast"));
    expect(announced.handle(heard(), 0)).toEqual(refused);
    expect(announced.neighbours()).toHaveLength(4_096);
    const named = listOf(...crowd("control"));
    expect(named.handle(fixed(), 0)).toEqual(refused);
    expect(named.handle(opened(), 0)).toEqual(refused);
  });

  test.each<[string, NeighbourInput]>([
    ["that the operator names", sighted("control")],
    ["of the configuration", fixed()],
    ["with an open session", opened()],
  ])("when full, evicts an announced node for one %s", (_, input) => {
    const list = listOf(sighted("control", { nodeId: "c" }), ...crowd("multicast").slice(1));
    expect(list.handle(input, 0)).toMatchObject([
      { type: "vanished", nodeId: "n4095", reason: "DISPLACED" },
      { type: "appeared", neighbour: { nodeId: "b" } },
    ]);
    expect(list.neighbour("c")).toBeDefined();
    expect(list.neighbours()).toHaveLength(4_096);
    expect(list.handle(input, 0)).toEqual([]);
  });
});

describe("a change of a neighbour", () => {
  test("is not reported for a repeated sighting", () => {
    expect(listOf(heard()).handle(heard(), 10)).toEqual([]);
  });

  test("is not reported if only the order of endpoints and demands differs", () => {
    const both = [at("10.0.0.2"), at("10.0.0.3")];
    const demands = [demand("x"), demand("y")];
    const list = listOf(heard({ endpoints: both, demands }));
    const turned = { endpoints: both.toReversed(), demands: demands.toReversed() };
    expect(list.handle(heard(turned), 0)).toEqual([]);
  });

  const no = {
    restarted: false,
    endpointsChanged: false,
    demandsChanged: false,
    sourcesChanged: false,
  };

  test.each([
    ["a count", heard({ demands: [demand("x", { connectedWorkers: 1 })] }), "demandsChanged"],
    [
      "another address",
      heard({ endpoints: [at("10.0.0.3")], demands: [demand("x")] }),
      "endpointsChanged",
    ],
    [
      "another port",
      heard({ endpoints: [at("10.0.0.2", 7001)], demands: [demand("x")] }),
      "endpointsChanged",
    ],
    ["a session", opened(), "sourcesChanged"],
  ])("is reported with only the matching flag for %s", (_, input, what) => {
    const effects = listOf(heard({ demands: [demand("x")] })).handle(input, 0);
    expect(effects).toMatchObject([{ type: "changed", ...no, [what]: true }]);
  });
});

describe("a neighbour's incarnation", () => {
  test("that is newer is a restart, which discards the old data but not static endpoints", () => {
    const list = listOf(fixed(), heard({ demands: [demand("x")] }));
    const gossip = sighted("gossip", { incarnation: 2, endpoints: [at("10.0.0.9")] });
    expect(list.handle(gossip, 0)).toMatchObject([{ type: "changed", restarted: true }]);
    expect(list.neighbour("b")).toMatchObject({
      incarnation: 2,
      endpoints: [at("10.0.0.9"), at("b.example", 9)],
      sources: ["gossip", "static"],
    });
    expect(list.neighbour("b")).not.toHaveProperty("demands");
  });

  test("that is older is ignored, and so is its goodbye", () => {
    const list = listOf(heard({ incarnation: 2 }));
    expect(list.handle(heard({ incarnation: 1, endpoints: [at("10.0.0.9")] }), 0)).toEqual([]);
    expect(list.handle(left(1), 0)).toEqual([]);
    expect(list.neighbour("b")).toMatchObject({ incarnation: 2, endpoints: [at("10.0.0.2")] });
  });

  test("that is older than the operator's is ignored, even from an open connection", () => {
    const list = listOf(sighted("control", { incarnation: 2 }));
    expect(list.handle(opened(1), 0)).toEqual([]);
    expect(list.neighbour("b")).toMatchObject({ incarnation: 2, connected: false });
  });

  test("is not a restart when it is first learned", () => {
    expect(listOf(fixed()).handle(opened(3), 0)).toMatchObject([{ restarted: false }]);
  });
});

describe("announcements in another node's name", () => {
  const forged = heard({ incarnation: 9, endpoints: [at("10.6.6.6")], demands: [] });
  const known = { incarnation: 1, demands: [{ name: "x" }] };
  const told = sighted("session", { incarnation: 1, demands: [demand("x")], ttlMs: Infinity });

  test.each([
    ["the operator names", [sighted("control", { incarnation: 1, demands: [demand("x")] })]],
    ["has an open session", [opened(), told]],
  ])("are ignored for a node that %s", (_, inputs) => {
    const list = listOf(...inputs);
    expect(list.handle(forged, 5)).toEqual([]);
    expect(list.neighbour("b")).toMatchObject(known);
    list.handle(heard({ demands: [] }), 5);
    expect(list.neighbour("b")).toMatchObject(known);
  });

  test("are overridden once a connection to the node opens", () => {
    const list = listOf(forged, opened(), told);
    expect(list.neighbour("b")).toMatchObject({ ...known, endpoints: [at("10.0.0.2")] });
  });

  test("are trusted again after the connection closes, so that a restart is noticed", () => {
    const list = listOf(opened(), told, closed);
    list.handle(heard({ incarnation: 2 }), 5);
    expect(list.neighbour("b")).toMatchObject({ incarnation: 2 });
  });
});

describe("the TTL of a sighting", () => {
  test("removes the neighbour when it expires, and not before", () => {
    const list = listOf(heard());
    expect(list.nextDeadlineMs()).toBe(25_000);
    expect(list.advance(24_999)).toEqual([]);
    expect(list.advance(25_000)).toEqual([{ type: "vanished", nodeId: "b", reason: "EXPIRED" }]);
    expect(list.nextDeadlineMs()).toBe(Infinity);
  });

  test("is extended by each new sighting", () => {
    const list = listOf(heard());
    list.handle(heard(), 20_000);
    expect(list.advance(25_000)).toEqual([]);
    expect(list.nextDeadlineMs()).toBe(45_000);
    expect(types(list.advance(45_000))).toEqual(["vanished"]);
  });

  test("removes only its own source when it expires", () => {
    const list = listOf(fixed(), heard());
    expect(list.advance(25_000)).toMatchObject([
      { type: "changed", sourcesChanged: true, endpointsChanged: true },
    ]);
    expect(list.neighbour("b")).toMatchObject({ sources: ["static"] });
    expect(list.nextDeadlineMs()).toBe(Infinity);
  });

  test("does not remove demands and endpoints until an open connection has closed", () => {
    const list = listOf(heard({ demands: [demand("x")] }), opened());
    expect(types(list.advance(25_000))).toEqual(["changed"]);
    expect(list.neighbour("b")).toMatchObject({
      demands: [{ name: "x" }],
      endpoints: [at("10.0.0.2")],
      sources: [],
      connected: true,
    });
    expect(list.handle(closed, 30_000)).toEqual([
      { type: "vanished", nodeId: "b", reason: "CONNECTION_CLOSED" },
    ]);
  });

  test("may expire while connected, and the next sighting replaces the retained data", () => {
    const list = listOf(heard({ demands: [demand("x")] }), opened());
    list.advance(25_000);
    list.handle(heard({ demands: [] }), 26_000);
    expect(list.neighbour("b")).toMatchObject({ demands: [], sources: ["multicast"] });
  });
});

describe("goodbyes and connections", () => {
  test("a goodbye removes its source at once", () => {
    expect(listOf(heard()).handle(left(), 0)).toEqual([
      { type: "vanished", nodeId: "b", reason: "GOODBYE" },
    ]);
  });

  test("a goodbye does not remove a neighbour while its connection is open", () => {
    const list = listOf(heard(), opened());
    expect(types(list.handle(left(), 0))).toEqual(["changed"]);
    expect(list.neighbour("b")?.connected).toBe(true);
  });

  test("a goodbye from an unknown node is ignored", () => {
    expect(listOf().handle(left(), 0)).toEqual([]);
  });

  test("a peer that dialled us is a neighbour while its connection is open", () => {
    const list = new NeighbourList("a");
    expect(types(list.handle(opened(), 0))).toEqual(["appeared"]);
    expect(types(list.handle(closed, 0))).toEqual(["vanished"]);
  });

  test("data that was learned over a connection is discarded when it closes", () => {
    const told = sighted("session", { incarnation: 1, demands: [demand("x")], ttlMs: Infinity });
    const list = listOf(fixed(), opened(), told);
    expect(list.neighbour("b")).toMatchObject({ demands: [{ name: "x" }] });
    list.handle(closed, 0);
    expect(list.neighbour("b")).toMatchObject({ sources: ["static"], connected: false });
    expect(list.neighbour("b")).not.toHaveProperty("demands");
  });

  test("closing a connection that is not open has no effect", () => {
    expect(listOf(heard()).handle(closed, 0)).toEqual([]);
    expect(listOf().handle(closed, 0)).toEqual([]);
  });
});

test("the effects match the neighbour list and no entry outlives its TTL, for any inputs", async () => {
  const nodeId = fc.constantFrom("a", "b", "c");
  const incarnation = fc.integer({ min: 1, max: 3 });
  const source = fc.constantFrom(...discoverySources);
  const input: fc.Arbitrary<NeighbourInput> = fc.oneof(
    fc
      .record({ source, nodeId, incarnation, ttlMs: fc.constantFrom(10, 50, Infinity) })
      .map((r) =>
        sighted(r.source, { nodeId: r.nodeId, incarnation: r.incarnation, ttlMs: r.ttlMs }),
      ),
    fc.record({ type: fc.constant("left" as const), source, nodeId, incarnation }),
    fc.record({ type: fc.constant("removed" as const), source, nodeId }),
    fc.record({ type: fc.constant("connectionOpened" as const), nodeId, incarnation }),
    fc.record({ type: fc.constant("connectionClosed" as const), nodeId }),
  );
  await fc.assert(
    fc.property(fc.array(fc.tuple(input, fc.nat({ max: 20 })), { maxLength: 60 }), (steps) => {
      const list = new NeighbourList("a");
      const told = new Map<string, unknown>();
      let nowMs = 0;
      for (const [next, waitMs] of steps) {
        nowMs += waitMs;
        for (const effect of [...list.advance(nowMs), ...list.handle(next, nowMs)]) {
          if (effect.type === "vanished") expect(told.delete(effect.nodeId)).toBe(true);
          else if (effect.type === "refused") expect.unreachable();
          else {
            expect(told.has(effect.neighbour.nodeId)).toBe(effect.type === "changed");
            told.set(effect.neighbour.nodeId, effect.neighbour);
          }
        }
        expect(list.neighbours().map((n) => n.nodeId)).toEqual([...told.keys()].toSorted());
        for (const n of list.neighbours()) {
          expect(n.sources.length > 0 || n.connected).toBe(true);
          expect(told.get(n.nodeId)).toMatchObject({ sources: n.sources, endpoints: n.endpoints });
        }
        expect(list.nextDeadlineMs()).toBeGreaterThan(nowMs);
      }
    }),
    { numRuns: 500 },
  );
});
