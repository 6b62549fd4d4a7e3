import { describe, expect, test } from "vitest";
import {
  Announcer,
  type AnnouncerEffect,
  type AnnouncerOptions,
  DiscoveryError,
} from "../../../../../sidecar/peers/discovery/announcer.ts";
import type { AnnouncementSource } from "../../../../../sidecar/peers/discovery/sighting.ts";
import { announcedNode, announcement, demand } from "../announcements.ts";

function announcer(chance = 0.5, options: Partial<AnnouncerOptions> = {}): Announcer {
  return new Announcer({ ...announcedNode(), ...options }, { next: () => chance });
}

const sent = (effects: AnnouncerEffect[]) =>
  effects.filter((e) => e.type === "send").map((e) => e.announcement);

/** Packets sent until a time, with the time of each. */
function run(engine: Announcer, untilMs: number): number[] {
  const times: number[] = [];
  while (engine.nextDeadlineMs() <= untilMs) {
    const nowMs = engine.nextDeadlineMs();
    times.push(...sent(engine.advance(nowMs)).map(() => nowMs));
  }
  return times;
}

const hear = (
  engine: Announcer,
  nodeId: string,
  nowMs: number,
  source: AnnouncementSource = "multicast",
): AnnouncerEffect[] =>
  engine.handle(
    {
      type: "received",
      source,
      announcement: announcement({ nodeId }),
      fromAddress: "10.0.0.2",
      receivedAtEpochMs: 1_000_000,
    },
    nowMs,
  );

describe("the announcer", () => {
  test("announces at start, again after 50–150 ms, then every period", () => {
    const engine = announcer();
    expect(sent(engine.handle({ type: "start" }, 0))).toHaveLength(1);
    expect(run(engine, 15_200)).toEqual([100, 5_100, 10_100, 15_100]);
  });

  test.each([
    [0, 50, 4_050],
    [0.999_999, 150, 6_150],
  ])(
    "with random value %f, repeats after %d ms and jitters the period by 20 %%",
    (chance, repeat, next) => {
      const engine = announcer(chance);
      engine.handle({ type: "start" }, 0);
      expect(run(engine, 6_200).slice(0, 2).map(Math.round)).toEqual([repeat, next]);
    },
  );

  test("sends a renewed certificate's fingerprint in the next round, not in an extra one", () => {
    const engine = announcer();
    engine.handle({ type: "start" }, 0);
    const fingerprint = new Uint8Array(32).fill(9);
    expect(engine.handle({ type: "certificateChanged", fingerprint }, 10)).toEqual([]);
    const [next] = sent(engine.advance(100));
    expect(next?.certificateFingerprint).toEqual(fingerprint);
  });

  test("numbers its packets without a gap", () => {
    const engine = announcer();
    const packets = sent(engine.handle({ type: "start" }, 0));
    packets.push(...sent(engine.advance(100)), ...sent(engine.handle({ type: "stop" }, 200)));
    expect(packets.map((p) => p.sequence)).toEqual([1n, 2n, 3n]);
  });

  test("announces a TTL of five periods", () => {
    const engine = announcer(0.5, { periodMs: 100 });
    expect(sent(engine.handle({ type: "start" }, 0))[0]?.ttlMs).toBe(500);
  });

  test("is idle before start and after stop, and sends one goodbye at stop", () => {
    const engine = announcer();
    expect(engine.nextDeadlineMs()).toBe(Infinity);
    expect(engine.handle({ type: "stop" }, 0)).toEqual([]);
    engine.handle({ type: "start" }, 0);
    expect(sent(engine.handle({ type: "stop" }, 10))).toMatchObject([{ goodbye: true }]);
    expect(engine.nextDeadlineMs()).toBe(Infinity);
    expect(engine.handle({ type: "stop" }, 10)).toEqual([]);
    expect(hear(engine, "b", 20).map((e) => e.type)).toEqual(["heard"]);
  });

  test("ignores extra calls of advance and start", () => {
    const engine = announcer();
    engine.handle({ type: "start" }, 0);
    expect(engine.advance(50)).toEqual([]);
    expect(engine.handle({ type: "start" }, 60)).toEqual([]);
  });

  test.each([9, Number.NaN, 120_001])("refuses a period of %d ms", (periodMs) => {
    expect(() => announcer(0.5, { periodMs })).toThrow(DiscoveryError);
  });
});

describe("an immediate announcement", () => {
  test("is triggered by a new node, but not by a known one", () => {
    const engine = announcer();
    engine.handle({ type: "start" }, 0);
    expect(hear(engine, "b", 30).map((e) => e.type)).toEqual(["heard", "send"]);
    const again = announcement({ nodeId: "b", sequence: 2n });
    const received = {
      type: "received",
      source: "multicast",
      announcement: again,
      fromAddress: "10.0.0.2",
    } as const;
    const effects = engine.handle({ ...received, receivedAtEpochMs: 1_000_000 }, 40);
    expect(effects.map((e) => e.type)).toEqual(["heard"]);
  });

  test("does not cancel the repeat after start", () => {
    const engine = announcer();
    engine.handle({ type: "start" }, 0);
    hear(engine, "b", 30);
    expect(engine.nextDeadlineMs()).toBe(100);
  });

  test("waits 20 ms after the previous round, so many new nodes trigger only one", () => {
    const engine = announcer();
    engine.handle({ type: "start" }, 0);
    for (let i = 0; i < 50; i++) expect(hear(engine, `n${i}`, 5)).toHaveLength(1);
    expect(run(engine, 99)).toEqual([20]);
    expect(hear(engine, "late", 99).map((e) => e.type)).toEqual(["heard", "send"]);
  });

  test("is sent with the new addresses when the network paths change", () => {
    const engine = announcer();
    engine.handle({ type: "start" }, 0);
    const effects = engine.handle({ type: "pathsChanged", addresses: ["10.9.9.9"] }, 30);
    expect(sent(effects)).toMatchObject([{ addresses: ["10.9.9.9"] }]);
  });

  test("is rate-limited to a burst of five and five a second, and the rest are merged", () => {
    const engine = announcer();
    engine.handle({ type: "start" }, 0);
    let rounds = 0;
    for (let i = 0; i < 1_000; i++) {
      const nowMs = i;
      rounds += sent(hear(engine, `n${i}`, nowMs)).length;
      if (engine.nextDeadlineMs() <= nowMs) rounds += sent(engine.advance(nowMs)).length;
    }
    expect(rounds).toBeGreaterThanOrEqual(9);
    expect(rounds).toBeLessThanOrEqual(12);
    expect(engine.nextDeadlineMs()).toBeLessThan(1_400);
  });
});

describe("changes of demands", () => {
  const change = (before: object, after: object): number => {
    const engine = announcer();
    engine.handle({ type: "start" }, 0);
    engine.handle({ type: "demandsChanged", demands: [demand("x", before)] }, 500);
    return engine.handle({ type: "demandsChanged", demands: [demand("x", after)] }, 600).length;
  };

  test.each([
    ["another desired", {}, { desiredProviders: 3 }, 1],
    ["another max", {}, { maxProviders: 9 }, 1],
    ["desired reached", { connectedWorkers: 1 }, { connectedWorkers: 2 }, 1],
    ["full", { connectedWorkers: 3 }, { connectedWorkers: 4 }, 1],
    ["below desired again", { connectedWorkers: 2 }, { connectedWorkers: 1 }, 1],
    ["another route", {}, { routeHash: 8n }, 1],
    ["one more of the same group", { connectedWorkers: 2 }, { connectedWorkers: 3 }, 0],
    ["nothing", {}, {}, 0],
  ])("are announced at once only if significant: %s", (_, before, after, rounds) => {
    expect(change(before, after)).toBe(rounds);
  });

  test("are sent with the next round if only a worker count changes insignificantly", () => {
    const engine = announcer();
    engine.handle({ type: "start" }, 0);
    engine.handle({ type: "demandsChanged", demands: [demand("x", { connectedWorkers: 2 })] }, 1);
    engine.handle({ type: "demandsChanged", demands: [demand("x", { connectedWorkers: 3 })] }, 2);
    const demands = sent(engine.advance(100)).flatMap((p) => p.demands);
    expect(demands).toMatchObject([{ connectedWorkers: 3 }]);
  });

  test("are announced at once when a demand is added or removed", () => {
    const engine = announcer();
    engine.handle({ type: "start" }, 0);
    const more = engine.handle({ type: "demandsChanged", demands: [demand("x")] }, 30);
    const less = engine.handle({ type: "demandsChanged", demands: [] }, 60);
    expect([sent(more), sent(less)].map((p) => p.length)).toEqual([1, 1]);
  });

  test("are announced at once when the node becomes the primary of a queue", () => {
    const engine = announcer();
    const backup = { ...demand("x"), isReplicated: true };
    engine.handle({ type: "demandsChanged", demands: [backup] }, 0);
    engine.handle({ type: "start" }, 0);
    const primary = { ...backup, queueId: 7, primarySince: 2 };
    const effects = engine.handle({ type: "demandsChanged", demands: [primary] }, 30);
    expect(sent(effects)).toMatchObject([{ demands: [{ queueId: 7, primarySince: 2 }] }]);
  });

  test("are not sent before start, but with the first round", () => {
    const engine = announcer();
    expect(engine.handle({ type: "demandsChanged", demands: [demand("x")] }, 0)).toEqual([]);
    expect(sent(engine.handle({ type: "start" }, 0))[0]?.demands).toHaveLength(1);
  });
});

describe("a received packet", () => {
  test("is reported as `left` if it is a goodbye", () => {
    const engine = announcer();
    const received = {
      type: "received",
      source: "multicast",
      announcement: announcement({ goodbye: true }),
      fromAddress: "10.0.0.2",
      receivedAtEpochMs: 1_000_000,
    } as const;
    expect(engine.handle(received, 0)).toEqual([
      { type: "left", source: "multicast", nodeId: "b", incarnation: 1 },
    ]);
  });

  test("is reported with the reason if it is refused", () => {
    const engine = announcer();
    hear(engine, "b", 0);
    expect(hear(engine, "b", 0)).toEqual([
      { type: "refused", source: "multicast", reason: "DUPLICATE" },
    ]);
  });

  test("is ignored if this node sent it", () => {
    expect(hear(announcer(), "a", 0)).toEqual([]);
  });
});

describe("a packet that arrives by multicast and from the agent", () => {
  test("is accepted once per source, and triggers only one announcement", () => {
    const engine = announcer();
    engine.handle({ type: "start" }, 0);
    const types = (effects: AnnouncerEffect[]) =>
      effects.map((it) => (it.type === "send" ? it.type : `${it.type} ${it.source}`));
    expect(types(hear(engine, "b", 1_000))).toEqual(["heard multicast", "send"]);
    expect(types(hear(engine, "b", 1_001, "agent"))).toEqual(["heard agent"]);
    expect(types(hear(engine, "b", 1_002, "agent"))).toEqual(["refused agent"]);
  });
});
