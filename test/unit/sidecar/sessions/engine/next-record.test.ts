import { expect, test } from "vitest";
import { compareRecords, type SessionRecord } from "../../../../../sidecar/ring/engine/record.ts";
import {
  ended,
  type NextRecord,
  type RecordToWrite,
  used,
  written,
} from "../../../../../sidecar/sessions/engine/next-record.ts";
import { anyStamp, noStamp } from "../../../../../sidecar/sessions/table/index.ts";

const life = { ttlMs: 1_000, maxAgeMs: 10_000 };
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
  return written({ value, ...asked }, { found, nowMs, life });
}

test("what a write does not say is as it was", () => {
  const first = recordOf(write(undefined, 1_000, { ttlMs: 2_000, maxAgeMs: 5_000, tags: ["t"] }));
  expect(first).toMatchObject({ endsAtMs: 3_000, hardEndsAtMs: 6_000, ownTtlMs: 2_000 });
  const second = recordOf(write(first, 2_000));
  expect(second).toMatchObject({ endsAtMs: 4_000, hardEndsAtMs: 6_000, tags: ["t"] });
  expect(second.began).toEqual(first.began);
  expect(compareRecords(second, first)).toBeGreaterThan(0);
});

test("a write is later than what it replaces, whatever the clock says", () => {
  const first = recordOf(write(undefined, 5_000));
  expect(compareRecords(recordOf(write(first, 4_500)), first)).toBeGreaterThan(0);
});

test("a session that has ended gives nothing to the next one", () => {
  const first = recordOf(write(undefined, 1_000, { tags: ["t"] }));
  const next = write(first, 2_000);
  expect(next).toMatchObject({ isNew: true, record: { tags: undefined, hardEndsAtMs: 12_000 } });
  expect(recordOf(next).began).not.toEqual(first.began);
});

test("is written only over the version that was named", () => {
  const first = recordOf(write(undefined, 1_000, { expected: noStamp }));
  expect(write(first, 1_000, { expected: noStamp })).toMatchObject({ refusal: "conflict" });
  expect(write(first, 1_000, { expected: first.stamp }).ok).toBe(true);
  expect(write(undefined, 1_000, { expected: first.stamp })).toMatchObject({ refusal: "conflict" });
  expect(write(first, 1_000, { expected: anyStamp }).ok).toBe(true);
  expect(write(undefined, 1_000, { expected: anyStamp })).toMatchObject({ refusal: "conflict" });
});

test("a tombstone lasts as long as its session could have, and allows a new one", () => {
  const first = recordOf(write(undefined, 1_000));
  const mark = ended(false, { found: first, nowMs: 1_200, life });
  expect(mark.endsAtMs).toBe(first.hardEndsAtMs);
  expect(write(mark, 1_600)).toMatchObject({ ok: true, isNew: true });
});

test("revoking an invented id is remembered for half a minute, also the second time", () => {
  const context = { nowMs: 1_000, life: { ttlMs: 1_000, maxAgeMs: 86_400_000 } };
  const mark = ended(true, { ...context, found: undefined });
  expect(mark).toMatchObject({ endsAtMs: 31_000, isRevoked: true });
  expect(ended(true, { ...context, found: mark }).endsAtMs).toBe(31_000);
});

test("a second end is remembered as long as the first: an owner may have missed both", () => {
  const context = { nowMs: 1_000, life: { ttlMs: 1_000, maxAgeMs: 86_400_000 } };
  const first = recordOf(written({ value }, { ...context, found: undefined }));
  const mark = ended(false, { ...context, found: first });
  expect(ended(false, { ...context, found: mark }).endsAtMs).toBe(first.hardEndsAtMs);
});

test("nothing is written under a revoked id until its session would have ended", () => {
  const first = recordOf(write(undefined, 1_000));
  const mark = ended(true, { found: first, nowMs: 1_200, life });
  expect(write(mark, 10_999)).toMatchObject({ refusal: "revoked" });
  expect(write(mark, 11_000).ok).toBe(true);
  // A deletion that comes later does not free it.
  expect(write(ended(false, { found: mark, nowMs: 1_300, life }), 10_999).ok).toBe(false);
});

test("a session lives on by its own time, and never beyond its end", () => {
  const first = recordOf(write(undefined, 1_000, { ttlMs: 4_000 }));
  const at = (nowMs: number, ttlMs?: number): NextRecord =>
    used(ttlMs, { found: first, nowMs, life });
  expect(recordOf(at(2_000)).endsAtMs).toBe(6_000);
  expect(recordOf(at(2_000, 60_000)).endsAtMs).toBe(11_000);
  expect(at(5_000)).toMatchObject({ refusal: "none" });
});

test("a use that lets a session end earlier counts against the later end", () => {
  const first = recordOf(write(undefined, 1_000, { ttlMs: 4_000 }));
  const shorter = recordOf(used(10, { found: first, nowMs: 1_100, life }));
  expect(shorter.endsAtMs).toBe(1_110);
  expect(compareRecords(shorter, first)).toBeGreaterThan(0);
});

test("a touch by a primary whose clock is a little behind makes no new version", () => {
  const first = recordOf(write(undefined, 1_000));
  const sameUse = recordOf(used(undefined, { found: first, nowMs: 501, life }));
  expect(sameUse).toEqual(first);
});
