import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  PacketRelay,
  type RelayEffect,
  relayLimits,
} from "../../../../../sidecar/peers/discovery/packet-relay.ts";

const packet = (...bytes: number[]): Uint8Array => Uint8Array.from(bytes);

/** A relay with connections 1, 2, … of these namespaces. */
function relay(...namespaces: string[]): PacketRelay {
  const engine = new PacketRelay();
  for (const [at, namespace] of namespaces.entries()) {
    engine.handle({ type: "opened", connection: at + 1, nodeId: `n${at + 1}`, namespace }, 0);
  }
  return engine;
}

const cuts = (effects: readonly RelayEffect[]) =>
  effects.flatMap((it) => (it.type === "disconnect" ? [`${it.connection} ${it.reason}`] : []));

describe("relayed packets", () => {
  test("from a sidecar are multicast, and delivered to the other sidecars of its namespace", () => {
    const bytes = packet(1, 2);
    const effects = relay("a", "b", "a").handle({ type: "packet", connection: 1, bytes }, 0);
    expect(effects).toEqual([
      { type: "multicast", bytes },
      { type: "deliver", connections: [3], bytes },
    ]);
  });

  test("from the network go to the sidecars of their namespace, and are not multicast again", () => {
    const bytes = packet(1);
    const effects = relay("a", "b", "a").handle({ type: "heard", namespace: "a", bytes }, 0);
    expect(effects).toEqual([{ type: "deliver", connections: [1, 3], bytes }]);
    expect(relay("a").handle({ type: "heard", namespace: "b", bytes }, 0)).toEqual([]);
  });

  test("are dropped if no sidecar is connected, or if their connection is unknown", () => {
    expect(relay().handle({ type: "heard", namespace: "a", bytes: packet(1) }, 0)).toEqual([]);
    const unknown = { type: "packet", connection: 9, bytes: packet(1) } as const;
    expect(relay("a").handle(unknown, 0)).toEqual([]);
  });

  test.each([0, 1_201])("of %d bytes get their sidecar disconnected", (size) => {
    const engine = relay("a", "a");
    const bytes = new Uint8Array(size);
    expect(cuts(engine.handle({ type: "packet", connection: 1, bytes }, 0))).toEqual([
      "1 PACKET_SIZE",
    ]);
    expect(engine.size).toBe(1);
  });

  test("from the network are dropped at 1,201 bytes, and delivered at 1,200", () => {
    const engine = relay("a");
    const heard = (size: number) =>
      engine.handle({ type: "heard", namespace: "a", bytes: new Uint8Array(size) }, 0);
    expect(heard(1_201)).toEqual([]);
    expect(heard(1_200)).toHaveLength(1);
  });
});

describe("the packet relay's rate limit", () => {
  test("is not reset when a sidecar reconnects", () => {
    const engine = relay("a", "a");
    const say = (connection: number) =>
      engine.handle({ type: "packet", connection, bytes: packet(1) }, 0);
    for (let count = 0; count < relayLimits.packetBurst; count += 1) say(1);
    engine.handle({ type: "opened", connection: 3, nodeId: "n1", namespace: "a" }, 0);
    expect(say(3)).toContainEqual({ type: "dropped", from: "sidecar" });
  });

  test("drops the excess packets of a sidecar, and pauses only its connection", () => {
    const engine = relay("a", "a");
    const send = (nowMs: number) =>
      engine.handle({ type: "packet", connection: 1, bytes: packet(1) }, nowMs);
    for (let n = 0; n < relayLimits.packetBurst; n++) expect(send(0)).toHaveLength(2);
    const [dropped, pause] = send(0);
    expect(dropped).toEqual({ type: "dropped", from: "sidecar" });
    expect(pause).toMatchObject({ type: "pause", connection: 1 });
    const forMs = pause?.type === "pause" ? pause.forMs : 0;
    expect(forMs).toBeGreaterThan(0);
    expect(send(forMs)).toHaveLength(2);
    // Nobody else pays.
    const other = { type: "packet", connection: 2, bytes: packet(1) } as const;
    expect(engine.handle(other, 0)).toHaveLength(2);
  });

  test("drops and reports excess packets from the network", () => {
    const engine = relay("a");
    const hear = (nowMs: number) =>
      engine.handle({ type: "heard", namespace: "a", bytes: packet(1) }, nowMs);
    for (let n = 0; n < relayLimits.networkPacketBurst; n++)
      expect(hear(0)[0]?.type).toBe("deliver");
    expect(hear(0)).toEqual([{ type: "dropped", from: "network" }]);
    expect(hear(1)[0]?.type).toBe("deliver");
  });

  test("is per namespace, so a flood in one does not affect the others", () => {
    const engine = relay("a", "b", "a");
    const hear = (namespace: string) =>
      engine.handle({ type: "heard", namespace, bytes: packet(1) }, 0)[0]?.type;
    while (hear("a") === "deliver");
    expect(hear("b")).toBe("deliver");
    // One more sidecar does not make it more.
    engine.handle({ type: "opened", connection: 4, nodeId: "n4", namespace: "a" }, 0);
    engine.handle({ type: "closed", connection: 1 }, 0);
    expect(hear("a")).toBe("dropped");
  });
});

describe("a connection to the packet relay", () => {
  test("replaces an older one of the same sidecar, but not one in another namespace", () => {
    const engine = relay("a");
    const again = { type: "opened", connection: 2, nodeId: "n1", namespace: "a" } as const;
    expect(cuts(engine.handle(again, 0))).toEqual(["1 SUPERSEDED"]);
    expect(cuts(engine.handle({ ...again, connection: 3, namespace: "b" }, 0))).toEqual([]);
    expect(engine.size).toBe(2);
  });

  test("is closed if it exceeds the connection limit, and accepted once another has closed", () => {
    const engine = new PacketRelay();
    const open = (connection: number) =>
      cuts(
        engine.handle({ type: "opened", connection, nodeId: `n${connection}`, namespace: "a" }, 0),
      );
    for (let id = 1; id <= relayLimits.connections; id++) expect(open(id)).toEqual([]);
    expect(open(1_000)).toEqual(["1000 TOO_MANY_CONNECTIONS"]);
    engine.handle({ type: "closed", connection: 1 }, 0);
    expect(open(1_001)).toEqual([]);
  });

  test("is closed after a minute without packets, and not before", () => {
    const engine = relay("a", "a");
    engine.handle({ type: "packet", connection: 2, bytes: packet(1) }, 30_000);
    expect(cuts(engine.advance(relayLimits.idleMs - 1))).toEqual([]);
    expect(cuts(engine.advance(relayLimits.idleMs))).toEqual(["1 IDLE"]);
    expect(cuts(engine.advance(30_000 + relayLimits.idleMs))).toEqual(["2 IDLE"]);
    expect(engine.nextDeadlineMs()).toBe(Infinity);
  });

  test("gets one heartbeat every 10 s, however often advance is called", () => {
    const engine = relay("a", "b");
    expect(engine.nextDeadlineMs()).toBe(relayLimits.signOfLifeMs);
    const sign = { type: "heartbeat", connections: [1, 2] };
    expect(engine.advance(relayLimits.signOfLifeMs)).toEqual([sign]);
    expect(engine.advance(relayLimits.signOfLifeMs)).toEqual([]);
    expect(engine.advance(2 * relayLimits.signOfLifeMs)).toEqual([sign]);
  });
});

test("no packet returns to its sender, crosses namespaces or is multicast twice, for any inputs", async () => {
  const input = fc.oneof(
    fc.record({ what: fc.constant("open" as const), id: fc.nat(20), ns: fc.nat(1) }),
    fc.record({ what: fc.constant("packet" as const), id: fc.nat(20), size: fc.nat(1_300) }),
    fc.record({ what: fc.constant("heard" as const), size: fc.nat(1_300) }),
    fc.record({ what: fc.constant("close" as const), id: fc.nat(20) }),
  );
  await fc.assert(
    fc.property(fc.array(input, { maxLength: 60 }), (inputs) => {
      const engine = new PacketRelay();
      const namespaces = new Map<number, string>();
      for (const each of inputs) {
        if (each.what === "open") {
          if (namespaces.has(each.id)) continue;
          const namespace = `ns${each.ns}`;
          const nodeId = `n${each.id}`;
          engine.handle({ type: "opened", connection: each.id, nodeId, namespace }, 0);
          namespaces.set(each.id, namespace);
        } else if (each.what === "close") {
          engine.handle({ type: "closed", connection: each.id }, 0);
          namespaces.delete(each.id);
        } else {
          const bytes = new Uint8Array(each.size);
          const effects =
            each.what === "heard"
              ? engine.handle({ type: "heard", namespace: "ns0", bytes }, 0)
              : engine.handle({ type: "packet", connection: each.id, bytes }, 0);
          const out = effects.filter(({ type }) => type === "multicast");
          expect(out.length).toBeLessThanOrEqual(each.what === "heard" ? 0 : 1);
          for (const effect of effects) {
            if (effect.type === "disconnect") namespaces.delete(effect.connection);
            if (effect.type !== "deliver") continue;
            expect(effect.connections.every((id) => namespaces.has(id))).toBe(true);
            const mine = each.what === "packet" ? namespaces.get(each.id) : "ns0";
            if (each.what === "packet") expect(effect.connections).not.toContain(each.id);
            expect(effect.connections.every((id) => namespaces.get(id) === mine)).toBe(true);
          }
        }
        expect(engine.size).toBe(namespaces.size);
      }
    }),
  );
});
