/** The default maximum age and persistent keys, as a primary decides them. */
import { describe, expect, test } from "vitest";
import { lifetimeOf } from "../../../../../runtime/pure/session-lifetime.ts";
import type { KeyCall } from "../../../../../sidecar/sessions/protocol/messages.ts";
import type { Operation } from "../../../../../sidecar/sessions/protocol/operations.ts";
import { planCall } from "../../../../../sidecar/sessions/protocol/plan-call.ts";
import {
  afterSweep,
  type SessionRecord,
} from "../../../../../sidecar/sessions/store/records/index.ts";

const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000];
const key = "k";
const value = Buffer.from("1");

const write = (options: object = {}): KeyCall => ({
  type: "write",
  key,
  session: { value, ...options },
});
const touch = (ttlMs?: number): KeyCall => ({ type: "touch", key, ttlMs });
const revoke: KeyCall = { type: "end", key, revokes: true };
const change = (...operations: Operation[]): KeyCall => ({
  type: "change",
  key,
  operations,
  prefixes: [],
  maxValueBytes: 100,
});

/** The record after calls at their times. */
function after(settings: Parameters<typeof lifetimeOf>[0], ...calls: [number, KeyCall][]) {
  const lifetime = lifetimeOf(settings);
  const redis = settings.redis && { tagsOf: () => ["the user"] };
  let found: SessionRecord | undefined;
  for (const [nowMs, call] of calls) {
    found = planCall(call, 1, { found, nowMs, lifetime, redis }).record ?? found;
  }
  return found ?? expect.unreachable();
}

describe("the default maximum age", () => {
  const plain = { ttl: {} };
  const month = { ttlMs: 30 * dayMs };

  test.each<[string, [number, KeyCall][], number]>([
    ["a first write", [[0, write(month)]], 30 * dayMs],
    [
      "a later write",
      [
        [0, write()],
        [minuteMs, write(month)],
      ],
      30 * dayMs + minuteMs,
    ],
    [
      "a touch",
      [
        [0, write()],
        [minuteMs, touch(30 * dayMs)],
      ],
      30 * dayMs + minuteMs,
    ],
    [
      "a touch with its own TTL",
      [
        [0, write(month)],
        [20 * dayMs, touch()],
      ],
      50 * dayMs,
    ],
    [
      "a write with its own TTL",
      [
        [0, write(month)],
        [20 * dayMs, write()],
      ],
      50 * dayMs,
    ],
  ])("yields to the longer TTL of %s, and a bar lasts as long", (_name, calls, endMs) => {
    expect(after(plain, ...calls).expiresAtMs).toBe(endMs);
    const [lastMs = 0] = calls.at(-1) ?? [];
    expect(after(plain, ...calls, [lastMs, revoke])).toMatchObject({
      isRevoked: true,
      expiresAtMs: endMs,
    });
  });

  test("ends a session whose TTL is not longer", () => {
    const calls: [number, KeyCall][] = [
      [0, write({ ttlMs: dayMs })],
      [hourMs, touch()],
    ];
    expect(after(plain, ...calls).expiresAtMs).toBe(dayMs);
  });

  test.each([
    ["the manifest", { ttl: { absoluteMs: dayMs } }, {}],
    ["the session", plain, { maxAgeMs: dayMs }],
  ])("does not apply if %s has one", (_name, settings, options) => {
    const first = write({ ...month, ...options });
    const record = after(settings, [0, first], [1, write(month)], [2, touch(40 * dayMs)]);
    expect(record.expiresAtMs).toBe(dayMs);
  });
});

describe("a key that the Redis listener writes without a TTL", () => {
  const tier = { ttl: {}, redis: { port: 0, tags: [] } };
  const set = change({ type: "set", value });
  const yearMs = 365 * dayMs;

  test.each<[string, KeyCall[]]>([
    ["SET", [set]],
    ["INCR", [change({ type: "increment", value })]],
    ["PERSIST", [change({ type: "set", value, ttlMs: 1_000 }), change({ type: "persist" })]],
    ["PERSIST of a session of the SDK", [write(), change({ type: "persist" })]],
    ["a touch and a write of the SDK", [set, touch(), write()]],
  ])("stays after %s", (_name, calls) => {
    const record = after(tier, ...calls.map((it): [number, KeyCall] => [0, it]));
    expect(record.expiresAtMs).toBeGreaterThan(90 * yearMs);
  });

  test("has the timeouts that the manifest sets, and other sessions keep the default", () => {
    expect(after({ ...tier, ttl: { idleMs: hourMs } }, [0, set]).expiresAtMs).toBe(hourMs);
    expect(after({ ...tier, ttl: { absoluteMs: dayMs } }, [0, set]).expiresAtMs).toBe(dayMs);
    expect(after(tier, [0, write()]).expiresAtMs).toBe(30 * minuteMs);
  });

  test.each([
    ["DEL", change({ type: "delete" })],
    ["a revocation", revoke],
    ["EXPIRE", change({ type: "expire", ttlMs: 1_000 })],
    ["a touch with a TTL", touch(1_000)],
  ])("leaves nothing 35 minutes after %s, once no owner can have it", (_name, call) => {
    const record = after(tier, [0, set], [yearMs, call]);
    const isKept = (minutes: number, repairedBeforeMs: number) =>
      afterSweep(record, yearMs + minutes * minuteMs, repairedBeforeMs) !== undefined;
    expect([isKept(29, Infinity), isKept(36, yearMs + 1), isKept(600, yearMs)]).toEqual([
      true,
      false,
      true,
    ]);
    const untilMs = [record.barredUntilMs, ...(record.retainedTags ?? []).map((it) => it.untilMs)];
    expect(Math.max(...untilMs.map((it) => it ?? 0))).toBeLessThanOrEqual(yearMs + 30 * minuteMs);
  });
});
