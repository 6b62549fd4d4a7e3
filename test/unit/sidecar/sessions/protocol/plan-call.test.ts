import { expect, test } from "vitest";
import {
  maxFormerTags,
  retainedUntilMs,
  type SessionRecord,
} from "../../../../../sidecar/sessions/store/records/index.ts";
import type { KeyCall } from "../../../../../sidecar/sessions/protocol/messages.ts";
import { planCall } from "../../../../../sidecar/sessions/protocol/plan-call.ts";

const lifetime = { ttlMs: 100_000, maxAgeMs: 1_000_000 };
const key = "k";

function plan(call: KeyCall, found?: SessionRecord, { term = 1, nowMs = 0 } = {}) {
  return planCall(call, term, { found, nowMs, lifetime });
}

function write(
  options: { readonly tags?: string[]; readonly ttlMs?: number; readonly renew?: boolean } = {},
): KeyCall {
  return { type: "write", key, session: { value: Uint8Array.of(1), ...options } };
}

const session = plan(write({ tags: ["ann"] })).record;
/** It has no lasting place for a further tag, so one that it loses becomes a former tag. */
const crowded = session && {
  ...session,
  retainedTags: Array.from({ length: maxFormerTags }, (_, index) => {
    return { tag: `earlier ${index}`, untilMs: 100_000, isBarred: false };
  }),
};

test("a touch that extends the TTL keeps the version, however small the extension is", () => {
  const late = plan({ type: "touch", key }, session, { nowMs: 20_000 });
  expect(late).toMatchObject({
    isChange: true,
    record: { version: session?.version, expiresAtMs: 120_000 },
  });
  expect(plan({ type: "touch", key }, session, { nowMs: 1 }).record?.expiresAtMs).toBe(100_001);
  expect(plan({ type: "touch", key }, session).record).toBeUndefined();
});

test("a touch that shortens the TTL is a write", () => {
  const { record } = plan({ type: "touch", key, ttlMs: 10 }, session);
  expect(record?.expiresAtMs).toBe(10);
  expect(record?.version).not.toEqual(session?.version);
});

test("a background touch only extends, and only a session without a TTL", () => {
  const touch = (found?: SessionRecord) =>
    plan({ type: "touch", key, ifNoTtl: true }, found, { nowMs: 20_000 }).record?.expiresAtMs;
  expect(touch(session)).toBe(120_000);
  expect(touch(plan(write({ ttlMs: 50_000 })).record)).toBeUndefined();
  expect(touch(session && { ...session, expiresAtMs: 500_000 })).toBeUndefined();
  expect(touch(plan({ type: "end", key, revokes: false }, session).record)).toBeUndefined();
});

test("a record is retained as long as any record that it replaced", () => {
  const short = plan(write({ ttlMs: 10 }), session).record;
  const shorter = plan(write({ ttlMs: 5 }), short).record;
  expect(shorter && retainedUntilMs(shorter)).toBe(session && retainedUntilMs(session));
});

test("a tag that a write removes is listed until a later write shows that it was committed", () => {
  expect(plan({ type: "end", key, revokes: false }, crowded).record?.formerTags).toEqual(["ann"]);
  const untagged = plan(write({ tags: [] }), crowded).record;
  expect(untagged?.formerTags).toEqual(["ann"]);
  expect(plan(write(), untagged, { term: 2 }).record?.formerTags).toEqual(["ann"]);
  expect(plan(write(), untagged).record?.formerTags).toEqual([]);
});

test("a retained tag is still listed while the renewal that drops it may fail", () => {
  const renew = write({ tags: [], renew: true });
  const signedOut = plan(write({ tags: [] }), session).record;
  expect(plan(renew, signedOut).record?.formerTags).toEqual(["ann"]);
  expect(plan(renew, crowded).record?.formerTags).toHaveLength(maxFormerTags);
});

test("revoking a tag spares a session that no longer has it", () => {
  const revoke = { type: "end", key, revokes: true, ifTagged: "ann" } as const;
  expect(plan(revoke, plan(write({ tags: [] }), session).record).record?.value).toBeDefined();
  const tombstone = plan(revoke, session).record;
  expect(plan(write(), tombstone).result).toEqual({ type: "refused", reason: "revoked" });
});

test("former tags stay within their limit, and none is dropped before a record is committed", () => {
  let found: SessionRecord | undefined = crowded;
  const unconfirmed = ["ann"];
  for (let term = 2; term < 3 * maxFormerTags; term += 1) {
    const call = write({ tags: [`tag ${term}`] });
    const first = plan(call, found, { term });
    const isRetried = first.result.type === "moved";
    if (isRetried) {
      expect(first.record).toEqual({ ...found, term });
      unconfirmed.splice(0, unconfirmed.length - 1);
    }
    found = isRetried ? plan(call, first.record, { term }).record : first.record;
    expect(found?.formerTags).toEqual(expect.arrayContaining(unconfirmed));
    expect(found?.formerTags?.length).toBeLessThanOrEqual(maxFormerTags);
    unconfirmed.push(`tag ${term}`);
  }
});
