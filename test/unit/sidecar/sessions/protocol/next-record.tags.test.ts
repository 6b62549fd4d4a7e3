/**
 * Tests tags that derive from values, and tags that a revocation has barred. Each record passes
 * through its binary format, as it does at an owner.
 */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { anyStamp, noStamp } from "../../../../../runtime/pure/stamp.ts";
import { encodeHash } from "../../../../../sidecar/sessions/protocol/hash-value.ts";
import type { CallResult, KeyCall } from "../../../../../sidecar/sessions/protocol/messages.ts";
import type { RecordToWrite } from "../../../../../sidecar/sessions/protocol/next-record.ts";
import type { Operation } from "../../../../../sidecar/sessions/protocol/operations.ts";
import { planCall } from "../../../../../sidecar/sessions/protocol/plan-call.ts";
import { type StoredValue, tagAt } from "../../../../../sidecar/sessions/protocol/value-paths.ts";
import { decodeRecord, encodeRecord } from "../../../../../sidecar/sessions/store/record-bytes.ts";
import {
  retainedUntilMs,
  type SessionRecord,
} from "../../../../../sidecar/sessions/store/records/index.ts";

const key = "k";
const hourMs = 3_600_000;
const prefixes = ["a prefix"];
const lifetime = { ttlMs: hourMs, maxAgeMs: 1_000 * hourMs };
const hashOf = (tag: string) => tag.padEnd(8);
const redis = {
  tagsOf: (stored: StoredValue) => [tagAt(stored, "$.user") ?? []].flat().map(hashOf),
};
const json = (session: object) => Buffer.from(JSON.stringify(session));

/** One key at its primary, which forgets the record as early as it may. */
class Key {
  nowMs = 1;
  term = 1;
  hasRedis = true;
  #record: SessionRecord | undefined;

  get tags(): string[] {
    return (this.#record?.tags ?? []).map((tag) => tag.trim());
  }

  /** Like a revocation of a tag, it reaches the key only if a search lists it. */
  revoke(user: string): void {
    const { tags = [], formerTags = [], retainedTags = [] } = this.#record ?? {};
    const ifTagged = hashOf(user);
    if ([...tags, ...formerTags, ...retainedTags.map(({ tag }) => tag)].includes(ifTagged))
      this.call({ type: "end", key, revokes: true, ifTagged });
  }

  call(call: KeyCall): CallResult {
    const { nowMs } = this;
    if (this.#record && retainedUntilMs(this.#record) < nowMs) this.#record = undefined;
    const { result, record } = planCall(call, this.term, {
      found: this.#record,
      nowMs,
      lifetime,
      redis: this.hasRedis ? redis : undefined,
    });
    if (record !== undefined) this.#record = decodeRecord(encodeRecord(record));
    return result.type === "moved" ? this.call(call) : result;
  }

  apply(...operations: Operation[]) {
    return this.call({ type: "change", key, operations, prefixes, maxValueBytes: 1_000 });
  }

  /** @returns whether the value was kept. */
  set(session: object, ttlMs = hourMs): boolean {
    expect(this.apply({ type: "set", value: json(session), ttlMs })).toMatchObject({
      outcomes: [1],
    });
    const read = this.call({ type: "read", key });
    return read.type === "session" && json(session).equals(read.value ?? json([]));
  }

  get version() {
    return this.#record?.version;
  }

  /** @returns whether Ann's session was stored. */
  signIn(options: Partial<RecordToWrite>): boolean {
    const session = { value: json({ user: "ann" }), prefixes, ...options };
    return this.call({ type: "write", key, session }).type === "session";
  }

  /** A write of HTTP or the SDK. */
  write(session: object, tags?: string[]) {
    const fields = { value: json(session), prefixes, tags: tags?.map(hashOf) };
    return this.call({ type: "write", key, session: fields });
  }
}

/** It is barred for an hour. */
function revokedKey(): Key {
  const it = new Key();
  it.set({ user: "ann" });
  const ended = it.call({ type: "end", key, revokes: true, ifTagged: hashOf("ann") });
  expect(ended).toMatchObject({ wasAlive: true });
  return it;
}

test("derived tags follow each new value, and explicit tags stay", () => {
  const it = new Key();
  it.write({ user: "ann" }, ["team"]);
  expect(it.tags).toEqual(["ann", "team"]);
  it.set({ user: "bea" });
  expect(it.tags).toEqual(["bea", "team"]);
  it.write({});
  expect(it.tags).toEqual(["team"]);
});

test("a renewal lifts the bar of a former tag, but cannot have that tag itself", () => {
  const it = new Key();
  const renew = (session: object) =>
    it.call({ type: "write", key, session: { value: json(session), prefixes, renew: true } });
  it.write({ user: "ann" });
  it.write({});
  it.revoke("ann");
  expect(renew({ user: "ann" })).toEqual({ type: "refused", reason: "revoked" });
  expect(renew({})).toMatchObject({ type: "session" });
  expect(it.write({ user: "ann" })).toMatchObject({ type: "session" });
});

test("only a write for the current version that inherits nothing passes a bar, and lifts it", () => {
  const it = new Key();
  it.write({ user: "ann" });
  it.write({});
  const earlier = it.version;
  it.revoke("ann");
  for (const expected of [undefined, earlier, anyStamp])
    expect(it.signIn({ expected })).toBe(false);
  expect(it.signIn({ expected: it.version, inheritedTags: [hashOf("ann")] })).toBe(false);
  it.apply({ type: "set", value: json({ user: "ann" }), ifVersion: it.version });
  expect(it.tags).toEqual([]);
  expect(it.signIn({ expected: it.version })).toBe(true);
  expect(it.set({ user: "ann", more: 1 })).toBe(true);
});

test("a sign-in lifts the bar of no other tag", () => {
  const it = new Key();
  for (const user of ["ann", "bea", undefined]) it.write({ user });
  for (const user of ["ann", "bea"]) it.revoke(user);
  expect(it.signIn({ expected: it.version })).toBe(true);
  expect(it.set({ user: "bea" })).toBe(false);
});

test("no conditional write signs in under a revoked id, or at an expired session", () => {
  const revoked = revokedKey();
  revoked.set({ csrf: 1 });
  const expired = new Key();
  expired.set({ user: "ann" });
  expired.set({}, 1);
  expired.revoke("ann");
  expired.nowMs += 2;
  for (const it of [revoked, expired]) {
    for (const expected of [it.version, noStamp]) expect(it.signIn({ expected })).toBe(false);
  }
});

test("a renewal starts the maximum age again, and another write does not", () => {
  const it = new Key();
  const write = (renew: boolean) =>
    it.call({ type: "write", key, session: { value: json({}), ttlMs: lifetime.maxAgeMs, renew } });
  write(false);
  it.nowMs += hourMs;
  expect(write(false)).toMatchObject({ hardExpiresInMs: lifetime.maxAgeMs - hourMs });
  expect(write(true)).toMatchObject({ hardExpiresInMs: lifetime.maxAgeMs });
});

test("the tags of a hash follow each change of a field", () => {
  const it = new Key();
  const field = (name: string) => encodeHash(new Map([[name, Buffer.from("ann")]]));
  it.apply({ type: "setFields", value: field("user") });
  it.apply({ type: "setFields", value: field("note") });
  expect(it.tags).toEqual(["ann"]);
  it.apply({ type: "deleteFields", value: field("user") });
  expect(it.tags).toEqual([]);
});

test("a barred key stores a value without a tag, and drops one with any tag", () => {
  const it = revokedKey();
  const sessions = [{ user: "ann" }, { csrf: 1 }, { user: "ann" }, { user: "bea" }, { csrf: 2 }];
  expect(sessions.map((session) => it.set(session))).toEqual([false, true, false, false, true]);
});

test.for<[string, (it: Key) => unknown]>([
  ["nothing", () => undefined],
  ["a write with a long TTL", (it) => it.set({}, 10 * hourMs)],
  ["a write that expires at once", (it) => it.set({}, 1)],
  ["a write and EXPIRE", (it) => [it.set({}), it.apply({ type: "expire", ttlMs: 10 * hourMs })]],
  ["a short write and DEL", (it) => [it.set({}, 10), it.apply({ type: "delete" })]],
  ["a long write and DEL", (it) => [it.set({}, 10 * hourMs), it.apply({ type: "delete" })]],
  [
    "a write and a deletion by HTTP",
    (it) => [it.set({}, 10), it.call({ type: "end", key, revokes: false })],
  ],
])("after %s, the bar expires exactly when the revoked record would have", ([, act]) => {
  const it = revokedKey();
  it.nowMs = 60_000;
  act(it);
  it.nowMs = hourMs;
  expect(it.set({ user: "ann" })).toBe(false);
  it.nowMs = hourMs + 1;
  expect(it.set({ user: "ann" })).toBe(true);
});

test("a second revocation does not shorten the bar", () => {
  const it = revokedKey();
  it.set({}, 10);
  it.call({ type: "end", key, revokes: true });
  it.nowMs = hourMs;
  expect(it.set({ user: "ann" })).toBe(false);
});

test("HTTP and the SDK cannot write a barred key at all", () => {
  const it = revokedKey();
  expect(it.write({})).toEqual({ type: "refused", reason: "revoked" });
  it.set({});
  expect(it.write({})).toEqual({ type: "refused", reason: "revoked" });
});

test("a revoked value without a tag does not come back with a late save", () => {
  const it = new Key();
  it.set({ uid: "ann" });
  it.call({ type: "end", key, revokes: true });
  expect(it.set({ uid: "ann" })).toBe(false);
  it.call({ type: "end", key, revokes: true });
  expect(it.set({ uid: "ann" })).toBe(false);
});

test("a revocation also bars a key whose user has just signed out", () => {
  const it = new Key();
  it.set({ user: "ann" });
  it.apply({ type: "delete" });
  it.call({ type: "end", key, revokes: true, ifTagged: hashOf("ann") });
  it.nowMs = hourMs;
  expect([it.set({ user: "ann" }), it.set({ csrf: 1 })]).toEqual([false, true]);
});

test.for([{}, { user: "bea" }])(
  "a revocation bars its tag at a key that now has %j, and nothing else",
  (session) => {
    const it = new Key();
    it.set({ user: "ann" });
    it.set(session, 10 * hourMs);
    it.revoke("ann");
    expect(it.call({ type: "read", key })).toMatchObject({ value: json(session) });
    it.nowMs = hourMs;
    expect([it.set({ user: "ann" }), it.set({ ...session, more: 1 })]).toEqual([false, true]);
    expect(it.write({}, ["ann"])).toEqual({ type: "refused", reason: "revoked" });
    it.nowMs = hourMs + 1;
    expect(it.set({ user: "ann" })).toBe(true);
  },
);

test.for<[string, (it: Key) => unknown]>([
  ["deleted", (it) => it.call({ type: "end", key, revokes: false })],
  ["saved for another user", (it) => it.write({}, ["eve"])],
])("in a tier without `redis`, a revocation bars its tag at a session that was %s", ([, act]) => {
  const it = new Key();
  it.hasRedis = false;
  it.write({}, ["ann"]);
  act(it);
  it.revoke("ann");
  expect(it.write({}, ["ann"])).toEqual({ type: "refused", reason: "revoked" });
});

test("a tag that was lost, and not revoked since, may come back", () => {
  const it = new Key();
  const sessions = [{ user: "ann" }, {}, { user: "ann" }];
  expect(sessions.map((session) => it.set(session))).toEqual([true, true, true]);
});

test("a change says whether it has dropped a write", () => {
  const it = revokedKey();
  const results = [{ user: "ann" }, {}, { user: "ann" }].map((session) =>
    it.apply({ type: "set", value: json(session) }, { type: "read" }),
  );
  expect(results).toMatchObject([true, undefined, true].map((isDropped) => ({ isDropped })));
});

test("whatever a thief does with a key, no write brings back a revoked tag", async () => {
  const ttlMs = fc.constantFrom(1, 1_000, undefined, 10 * hourMs);
  const thieves = fc.nat(20).map((index) => `eve ${index}`);
  const user = fc.oneof(fc.constantFrom(undefined, "ann"), thieves, thieves);
  const operation = fc.oneof(
    {
      weight: 6,
      arbitrary: fc.record({
        type: fc.constant("set"),
        value: user.map((it) => json({ user: it })),
        ttlMs,
      }),
    },
    fc.record({ type: fc.constant("expire"), ttlMs: fc.constantFrom(0, 1, 1_000) }),
    fc.record({ type: fc.constantFrom("delete", "persist") }),
  );
  const act = fc.oneof(
    {
      weight: 20,
      arbitrary: fc
        .array(operation, { minLength: 1, maxLength: 3 })
        .map((all) => (it: Key) => it.apply(...all)),
    },
    thieves.map((name) => (it: Key) => it.revoke(name)),
    fc.boolean().map((revokes) => (it: Key) => it.call({ type: "end", key, revokes })),
    fc.constant((it: Key) => (it.term += 1)),
    fc.constantFrom(2, 40_000).map((ms) => (it: Key) => (it.nowMs += ms)),
  );
  const acts = fc.array(act, { maxLength: 30, size: "max" });
  await fc.assert(
    fc.property(acts, acts, (before, after) => {
      const it = new Key();
      it.set({ user: "ann" });
      for (const step of before) step(it);
      it.revoke("ann");
      for (const step of after) step(it);
      it.nowMs = hourMs;
      expect(it.set({ user: "ann" })).toBe(false);
    }),
    { numRuns: 200 },
  );
});
