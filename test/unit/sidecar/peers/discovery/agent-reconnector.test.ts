import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  AgentReconnector,
  reconnectLimits,
} from "../../../../../sidecar/peers/discovery/agent-reconnector.ts";

const link = (chance = 0.5): AgentReconnector => new AgentReconnector({ next: () => chance });

/** A link that is open since a moment. */
function open(sinceMs = 0, chance = 0.5): AgentReconnector {
  const engine = link(chance);
  engine.handle({ type: "start" }, sinceMs);
  engine.handle({ type: "opened" }, sinceMs);
  return engine;
}

describe("the connection to the discovery agent", () => {
  test("is opened at start, and reported as up once it is open", () => {
    const engine = link();
    expect(engine.nextDeadlineMs()).toBe(Infinity);
    expect(engine.handle({ type: "start" }, 0)).toEqual([{ type: "connect" }]);
    expect(engine.isOpen).toBe(false);
    expect(engine.handle({ type: "opened" }, 10)).toEqual([{ type: "up" }]);
    expect(engine.isOpen).toBe(true);
  });

  test("is closed and retried when connecting times out", () => {
    const engine = link();
    engine.handle({ type: "start" }, 0);
    const { connectTimeoutMs, backoffInitialMs } = reconnectLimits;
    expect(engine.advance(connectTimeoutMs)).toEqual([{ type: "close", reason: "TIMEOUT" }]);
    expect(engine.nextDeadlineMs()).toBe(connectTimeoutMs + backoffInitialMs / 2);
    expect(engine.advance(engine.nextDeadlineMs())).toEqual([{ type: "connect" }]);
  });

  test("is closed when the agent's heartbeats stop, and not before", () => {
    const engine = open();
    engine.handle({ type: "heard" }, 20_000);
    expect(engine.advance(reconnectLimits.silenceMs)).toEqual([]);
    const closed = engine.advance(20_000 + reconnectLimits.silenceMs);
    expect(closed).toEqual([{ type: "close", reason: "SILENT" }]);
    expect(engine.isOpen).toBe(false);
  });

  test("is retried with exponential backoff, up to 30 s", () => {
    const engine = link(0.999_999);
    engine.handle({ type: "start" }, 0);
    const waits: number[] = [];
    let nowMs = 0;
    for (let n = 0; n < 9; n++) {
      engine.handle({ type: "ended" }, nowMs);
      waits.push(Math.round(engine.nextDeadlineMs() - nowMs));
      nowMs = engine.nextDeadlineMs();
      engine.advance(nowMs);
    }
    expect(waits).toEqual([500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000, 30_000]);
  });

  test("resets its backoff only after it was stable for a while", () => {
    const held = open(0, 0.999_999);
    held.handle({ type: "ended" }, 1_000);
    held.advance(held.nextDeadlineMs());
    held.handle({ type: "opened" }, 2_000);
    held.handle({ type: "ended" }, 2_001);
    expect(Math.round(held.nextDeadlineMs() - 2_001)).toBe(1_000);
    held.advance(held.nextDeadlineMs());
    held.handle({ type: "opened" }, 4_000);
    held.handle({ type: "ended" }, 4_000 + reconnectLimits.stableAfterMs);
    expect(Math.round(held.nextDeadlineMs() - 4_000 - reconnectLimits.stableAfterMs)).toBe(500);
  });

  test("is not reopened after stop, whatever events arrive late", () => {
    const engine = open();
    expect(engine.handle({ type: "stop" }, 0)).toEqual([{ type: "close", reason: "STOPPED" }]);
    for (const type of ["opened", "heard", "ended", "stop"] as const) {
      expect(engine.handle({ type }, 1)).toEqual([]);
    }
    expect([engine.isOpen, engine.nextDeadlineMs()]).toEqual([false, Infinity]);
  });
});

test("at most one connection to the agent is open or opening, for any events", async () => {
  const input = fc.constantFrom("start", "opened", "heard", "ended", "stop", "time" as const);
  await fc.assert(
    fc.property(fc.array(fc.tuple(input, fc.nat(40_000)), { maxLength: 60 }), (steps) => {
      const engine = link();
      let nowMs = 0;
      let connections = 0;
      for (const [type, afterMs] of steps) {
        nowMs += afterMs;
        if (type === "ended" && connections === 0) continue;
        const effects = type === "time" ? engine.advance(nowMs) : engine.handle({ type }, nowMs);
        if (type === "ended") connections = 0;
        for (const effect of effects) {
          if (effect.type === "connect") connections += 1;
          if (effect.type === "close") connections = 0;
          expect(connections).toBeLessThanOrEqual(1);
        }
        expect(engine.isOpen && connections === 0).toBe(false);
      }
    }),
  );
});
