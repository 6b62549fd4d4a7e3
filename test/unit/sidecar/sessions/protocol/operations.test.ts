/** test/relief/redis compares the outcomes with those of Redis. These are the other rules. */
import { expect, test } from "vitest";
import { eventKindOf } from "../../../../../sidecar/sessions/protocol/events.ts";
import { encodeHash } from "../../../../../sidecar/sessions/protocol/hash-value.ts";
import type { Operation } from "../../../../../sidecar/sessions/protocol/operations.ts";
import { planCall } from "../../../../../sidecar/sessions/protocol/plan-call.ts";
import {
  latestExpiryMs,
  newerRecord,
  type SessionRecord,
} from "../../../../../sidecar/sessions/store/records/index.ts";

const lifetime = { ttlMs: 100_000, maxAgeMs: 1_000_000 };
const value = Buffer.from("1");
const prefixes = ["12345678"];

function change(operations: Operation[], found?: SessionRecord, nowMs = 0) {
  const call = { type: "change", key: "k", operations, prefixes, maxValueBytes: 20 } as const;
  const plan = planCall(call, 1, { found, nowMs, lifetime, redis: { tagsOf: () => [] } });
  return { ...plan, event: eventKindOf(call, plan.result) };
}

const set = (ttlMs?: number): Operation => ({ type: "set", value, ttlMs });
const expire = (ttlMs: number): Operation => ({ type: "expire", ttlMs });
const field = (name: string): Operation => ({
  type: "setFields",
  value: encodeHash(new Map([[name, value]])),
});
const { record: stored } = change([set(50_000)]);

test.for([50_001, 49_999])("EXPIRE to %i ms is exact, and invalidates", (ttlMs) => {
  expect(change([expire(ttlMs)], stored)).toMatchObject({
    isChange: true,
    record: { expiresAtMs: ttlMs },
  });
});

test("a shorter TTL wins over the record with the later expiry", () => {
  const { record } = change([expire(49_999)], stored);
  expect(newerRecord(stored, record)).toBe(record);
});

test("a read stores nothing, so it extends nothing", () => {
  const plan = change([{ type: "read" }, { type: "ttl" }], stored, 40_000);
  expect(plan).toMatchObject({ record: undefined, result: { outcomes: [{ value }, 10_000] } });
});

test("a key without a TTL gets the idle timeout at each write", () => {
  const { record } = change([set()], stored, 1_000);
  expect(record?.expiresAtMs).toBe(101_000);
  expect(change([{ type: "increment", value }], record, 2_000).record?.expiresAtMs).toBe(102_000);
});

test("a key without a TTL reports none, until it gets one", () => {
  const ttl: Operation = { type: "ttl" };
  const { result } = change([set(), ttl, { type: "increment", value }, ttl, expire(7), ttl]);
  expect(result).toMatchObject({ outcomes: [1, -1, {}, -1, 1, 7] });
});

test("taking a TTL away starts the idle timeout, and invalidates", () => {
  const persist: Operation = { type: "persist" };
  expect(change([persist, persist, { type: "ttl" }], stored, 1_000)).toMatchObject({
    isChange: true,
    record: { expiresAtMs: 101_000, ownTtlMs: undefined },
    result: { outcomes: [1, 0, -1] },
  });
});

test("the absolute timeout caps every key's expiry, and TTL reports the capped value", () => {
  for (const operation of [set(5_000_000), expire(5_000_000)]) {
    const { result } = change([operation, { type: "ttl" }], stored, 1_000);
    expect(result).toMatchObject({ outcomes: [1, 999_000] });
  }
});

test("a tombstone is kept until the latest expiry that its key had, and no longer", () => {
  const keptUntilMs = (found: SessionRecord | undefined) => {
    const { record } = change([{ type: "delete" }], found);
    return record && latestExpiryMs(record);
  };
  expect(keptUntilMs(stored)).toBe(50_000);
  expect(keptUntilMs(change([expire(10)], stored).record)).toBe(50_000);
  expect(keptUntilMs(undefined)).toBeUndefined();
});

test("a change that makes a value too large has no effect, but an oversized value may shrink", () => {
  const refused = { result: { type: "refused", reason: "large" }, record: undefined };
  expect(change([{ type: "delete" }, field("a"), field("b"), field("c")], stored)).toMatchObject(
    refused,
  );
  const large = stored && { ...stored, value: new Uint8Array(30) };
  expect(change([{ type: "set", value: new Uint8Array(25) }], large).isChange).toBe(true);
});

test("a record has its kind and its prefixes", () => {
  expect(change([field("a")]).record).toMatchObject({ isHash: true, prefixes });
  expect(change([set()], change([field("a")]).record).record).toMatchObject({ isHash: false });
});

test("only creating a key and deleting a live one emit events", () => {
  const plans = [undefined, stored].flatMap((found) => [
    change([set()], found),
    change([expire(0)], found),
  ]);
  expect(plans.map(({ event }) => event)).toEqual(["arrive", undefined, undefined, "delete"]);
});
