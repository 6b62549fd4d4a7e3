import { expect, test } from "vitest";
import {
  compareRecords,
  type SessionRecord,
} from "../../../../../sidecar/sessions/store/records/index.ts";
import {
  tombstoneOf,
  type NextRecord,
  type RecordToWrite,
  afterTouch,
  afterWrite,
} from "../../../../../sidecar/sessions/protocol/next-record.ts";
import { anyStamp, noStamp } from "../../../../../sidecar/sessions/table/index.ts";

const lifetime = { ttlMs: 1_000, maxAgeMs: 10_000 };
const value = Buffer.from("a");

function recordOf(next: NextRecord): SessionRecord {
  if (!next.ok) throw new Error(next.refusal);
  return next.record;
}

function write(
  found: SessionRecord | undefined,
  nowMs: number,
  asked: Partial<RecordToWrite> = {},
): NextRecord {
  return afterWrite({ value, ...asked }, { found, nowMs, lifetime });
}

test("a write preserves the TTL, hard expiry and tags that it does not set", () => {
  const first = recordOf(write(undefined, 1_000, { ttlMs: 2_000, maxAgeMs: 5_000, tags: ["t"] }));
  expect(first).toMatchObject({ expiresAtMs: 3_000, hardExpiresAtMs: 6_000, ownTtlMs: 2_000 });
  const second = recordOf(write(first, 2_000));
  expect(second).toMatchObject({ expiresAtMs: 4_000, hardExpiresAtMs: 6_000, tags: ["t"] });
  expect(second.firstVersion).toEqual(first.firstVersion);
  expect(compareRecords(second, first)).toBeGreaterThan(0);
});

test("a write gets a newer version than the record it replaces, even if the clock went back", () => {
  const first = recordOf(write(undefined, 5_000));
  expect(compareRecords(recordOf(write(first, 4_500)), first)).toBeGreaterThan(0);
});

test("a new session inherits nothing from an expired one with the same id", () => {
  const first = recordOf(write(undefined, 1_000, { tags: ["t"] }));
  const next = write(first, 2_000);
  expect(next).toMatchObject({ isNew: true, record: { tags: undefined, hardExpiresAtMs: 12_000 } });
  expect(recordOf(next).firstVersion).not.toEqual(first.firstVersion);
});

test("a conditional write succeeds only if the expected version matches", () => {
  const first = recordOf(write(undefined, 1_000, { expected: noStamp }));
  expect(write(first, 1_000, { expected: noStamp })).toMatchObject({ refusal: "conflict" });
  expect(write(first, 1_000, { expected: first.version }).ok).toBe(true);
  expect(write(undefined, 1_000, { expected: first.version })).toMatchObject({
    refusal: "conflict",
  });
  expect(write(first, 1_000, { expected: anyStamp }).ok).toBe(true);
  expect(write(undefined, 1_000, { expected: anyStamp })).toMatchObject({ refusal: "conflict" });
});

test("a tombstone lasts until its session's hard expiry, and allows a new session", () => {
  const first = recordOf(write(undefined, 1_000));
  const mark = tombstoneOf(false, { found: first, nowMs: 1_200, lifetime });
  expect(mark.expiresAtMs).toBe(first.hardExpiresAtMs);
  expect(write(mark, 1_600)).toMatchObject({ ok: true, isNew: true });
});

test("revoking an unknown id leaves a tombstone for 30 s, also the second time", () => {
  const context = { nowMs: 1_000, lifetime: { ttlMs: 1_000, maxAgeMs: 86_400_000 } };
  const mark = tombstoneOf(true, { ...context, found: undefined });
  expect(mark).toMatchObject({ expiresAtMs: 31_000, isRevoked: true });
  expect(tombstoneOf(true, { ...context, found: mark }).expiresAtMs).toBe(31_000);
});

test("a second tombstone lasts as long as the first, because an owner may have missed both", () => {
  const context = { nowMs: 1_000, lifetime: { ttlMs: 1_000, maxAgeMs: 86_400_000 } };
  const first = recordOf(afterWrite({ value }, { ...context, found: undefined }));
  const mark = tombstoneOf(false, { ...context, found: first });
  expect(tombstoneOf(false, { ...context, found: mark }).expiresAtMs).toBe(first.hardExpiresAtMs);
});

test("a revoked id cannot be written until its session's hard expiry", () => {
  const first = recordOf(write(undefined, 1_000));
  const mark = tombstoneOf(true, { found: first, nowMs: 1_200, lifetime });
  expect(write(mark, 10_999)).toMatchObject({ refusal: "revoked" });
  expect(write(mark, 11_000).ok).toBe(true);
  // A deletion that comes later does not free it.
  expect(write(tombstoneOf(false, { found: mark, nowMs: 1_300, lifetime }), 10_999).ok).toBe(false);
});

test("a touch extends a session by its own TTL, but never beyond its hard expiry", () => {
  const first = recordOf(write(undefined, 1_000, { ttlMs: 4_000 }));
  const at = (nowMs: number, ttlMs?: number): NextRecord =>
    afterTouch(ttlMs, { found: first, nowMs, lifetime });
  expect(recordOf(at(2_000)).expiresAtMs).toBe(6_000);
  expect(recordOf(at(2_000, 60_000)).expiresAtMs).toBe(11_000);
  expect(at(5_000)).toMatchObject({ refusal: "none" });
});

test("a touch that shortens the TTL wins over the record with the later expiry", () => {
  const first = recordOf(write(undefined, 1_000, { ttlMs: 4_000 }));
  const shorter = recordOf(afterTouch(10, { found: first, nowMs: 1_100, lifetime }));
  expect(shorter.expiresAtMs).toBe(1_110);
  expect(compareRecords(shorter, first)).toBeGreaterThan(0);
});

test("a touch by a primary whose clock is a little behind makes no new version", () => {
  const first = recordOf(write(undefined, 1_000));
  const sameUse = recordOf(afterTouch(undefined, { found: first, nowMs: 501, lifetime }));
  expect(sameUse).toEqual(first);
});
