import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type {
  Call,
  CallResult,
  FrontMessage,
  ReliefMessage,
} from "../../../../../sidecar/sessions/protocol/messages.ts";
import {
  changeLimits,
  conditions,
  failures,
  operationTypes,
} from "../../../../../sidecar/sessions/protocol/operations.ts";
import {
  decodeFrontMessages,
  decodeReliefMessages,
  encodeFrontMessages,
  encodeReliefMessages,
  estimateReliefBytes,
} from "../../../../../sidecar/sessions/wire/channel-codec.ts";
import { Outbox } from "../../../../../sidecar/sessions/wire/outbox.ts";
import { tableLimits } from "../../../../../sidecar/sessions/table/index.ts";

const text = (length: number) =>
  fc
    .uint8Array({ minLength: length, maxLength: length })
    .map((bytes) => Buffer.from(bytes).toString("latin1"));
const optional = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined });
const is = <const T extends string>(type: T) => fc.constant(type);

const key = text(24);
const tag = text(8);
const id = fc.maxSafeNat();
const duration = fc.double({ min: 0, noNaN: true });
const version = fc.record({ low: fc.integer(), high: fc.integer() });
const value = fc.uint8Array({ maxLength: 300 });

const prefixes = fc.array(tag, { minLength: 1, maxLength: 5 });
const operation = fc.record({
  type: fc.constantFrom(...operationTypes),
  conditions: fc.subarray([...conditions]),
  keepsTtl: fc.boolean(),
  returnsString: fc.boolean(),
  ttlMs: optional(duration),
  ifVersion: optional(version),
  value: optional(value),
  operand: optional(value),
});
const outcome = fc.oneof(
  fc.constantFrom(undefined, ...failures),
  duration,
  fc.record({ value: value.map((it) => Buffer.from(it)), isHash: fc.boolean() }),
);
const outcomes = optional(fc.array(outcome));

const call: fc.Arbitrary<Call> = fc.oneof(
  fc.record({ type: is("read"), key }),
  fc.record({
    type: is("change"),
    key,
    prefixes,
    operations: fc.array(operation),
    maxValueBytes: fc.nat(1_000),
  }),
  fc.record({ type: is("peek"), key, tag, withValue: fc.boolean(), ifPrefixed: optional(tag) }),
  fc.record({ type: is("touch"), key, ttlMs: optional(duration), ifNoTtl: fc.boolean() }),
  fc.record({
    type: is("end"),
    key,
    revokes: fc.boolean(),
    ifTagged: optional(tag),
    ifPrefixed: optional(tag),
  }),
  fc.record({ type: is("reserve"), key, tags: fc.array(tag, { maxLength: tableLimits.maxTags }) }),
  fc.record({
    type: is("retain"),
    key,
    tags: fc.array(tag, { maxLength: 8 }),
    expected: optional(version),
    prefixes: optional(prefixes),
  }),
  fc.record({ type: is("search"), tag, after: optional(key) }),
  fc.record({
    type: is("write"),
    ifReserved: fc.boolean(),
    isInternal: fc.boolean(),
    key,
    session: fc.record({
      value,
      ttlMs: optional(duration),
      maxAgeMs: optional(duration),
      tags: optional(fc.array(tag, { maxLength: tableLimits.maxTags })),
      expected: optional(version),
      inheritedTags: optional(fc.array(tag, { minLength: 1, maxLength: 8 })),
      renew: optional(fc.constant(true)),
      prefixes: optional(prefixes),
    }),
  }),
);
const frontMessage: fc.Arbitrary<FrontMessage> = fc.oneof(
  fc.record({ type: fc.constantFrom("confirm", "goodbye", "subscribe", "unsubscribe") }),
  fc.record({ type: is("request"), id }),
  {
    weight: 6,
    arbitrary: fc.record({ type: is("request"), id, call, maxResponseBytes: optional(fc.nat()) }),
  },
);

const session: fc.Arbitrary<CallResult> = fc.record({
  type: is("session"),
  value: optional(value),
  version,
  expiresInMs: duration,
  hardExpiresInMs: duration,
  ownTtlMs: optional(duration),
  ageMs: duration,
  isNew: fc.boolean(),
  isHash: optional(fc.constant(true)),
  isDropped: optional(fc.constant(true)),
  outcomes,
});
const otherResult: fc.Arbitrary<CallResult | undefined> = fc.oneof(
  fc.constant(undefined),
  fc.record({ type: fc.constantFrom("moved", "unknown") }),
  fc.record({ type: is("oversized"), sizeBytes: fc.nat() }),
  fc.record({
    type: is("ended"),
    wasAlive: fc.boolean(),
    outcomes,
    isDropped: optional(fc.constant(true)),
  }),
  fc.record({
    type: is("keys"),
    keys: fc.array(key),
    next: optional(key),
    evictionPolicy: optional(is("volatile-lru")),
  }),
  fc.record({
    type: is("refused"),
    reason: fc.constantFrom("none", "ended", "revoked", "conflict", "full", "hash", "large"),
  }),
);
const reliefMessage: fc.Arbitrary<ReliefMessage> = fc.oneof(
  fc.record({ type: fc.constantFrom("leaving", "missed", "reroute") }),
  fc.record({ type: is("event"), kind: fc.constantFrom("arrive", "delete", "revoke"), key }),
  fc.record({ type: is("invalidate"), keys: fc.array(key) }),
  fc.record({ type: is("recall"), partitions: fc.array(fc.nat(1_023)) }),
  fc.record({ type: is("response"), id, result: session, mayCache: fc.boolean() }),
  fc.record({ type: is("response"), id, result: otherResult, mayCache: fc.constant(false) }),
);

function describeCodec<T>(
  name: string,
  message: fc.Arbitrary<T>,
  encode: (messages: readonly T[]) => Uint8Array,
  decode: (bytes: Uint8Array) => T[] | undefined,
): void {
  describe(name, () => {
    it("are decoded as they were encoded", async () => {
      await fc.assert(
        fc.property(fc.array(message), (messages) => {
          expect(decode(encode(messages))).toEqual(messages);
        }),
      );
    });

    it("are rejected when they are truncated", async () => {
      await fc.assert(
        fc.property(message, fc.nat(), (one, cut) => {
          const bytes = encode([one]);
          fc.pre(bytes.length > 1);
          expect(decode(bytes.subarray(0, 1 + (cut % (bytes.length - 1))))).toBeUndefined();
        }),
      );
    });

    it("are rejected when corrupted, or read as messages that can be passed on", async () => {
      const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1 });
      await fc.assert(
        fc.property(fc.array(message, { minLength: 1 }), damage, (messages, changes) => {
          const bytes = encode(messages);
          for (const [at, byte] of changes) bytes[at % bytes.length] = byte;
          const decoded = decode(bytes);
          if (decoded !== undefined) expect(decode(encode(decoded))).toEqual(decoded);
        }),
        { numRuns: 300 },
      );
    });
  });
}

describeCodec("a front's messages", frontMessage, encodeFrontMessages, decodeFrontMessages);
describeCodec("a relief pod's messages", reliefMessage, encodeReliefMessages, decodeReliefMessages);

const aKey = "k".repeat(24);
const aTag = "12345678";
const aStamp = { low: 1, high: 2 };
const write = (fields: object) => ({
  type: "write",
  key: aKey,
  session: { value: new Uint8Array(1), ...fields },
});
const change = (fields: object) => ({
  type: "change",
  key: aKey,
  operations: [],
  prefixes: [],
  maxValueBytes: 1,
  ...fields,
});
const read = { type: "read" };

function isCallAccepted(call: object): boolean {
  const request = { type: "request", id: 1, call } as FrontMessage;
  return decodeFrontMessages(encodeFrontMessages([request])) !== undefined;
}

it.each([
  [
    "a value that no table takes",
    write({ value: new Uint8Array(tableLimits.maxEntrySizeBytes + 1) }),
  ],
  ["too many tags", write({ tags: Array<string>(tableLimits.maxTags + 1).fill(aTag) })],
  ["too many prefixes", write({ prefixes: Array<string>(6).fill(aTag) })],
  ["a short tag", write({ tags: ["1234567"] })],
  ["a negative time to live", write({ ttlMs: -1 })],
  ["a maximum age that is not a number", write({ maxAgeMs: NaN })],
  ["a long key", { type: "read", key: `${aKey}k` }],
  ["a key whose characters are no bytes", { type: "read", key: "\u0100".repeat(24) }],
  ["an unknown type", { type: "newer" }],
  ["an unknown operation", change({ operations: [{ type: "newer" }] })],
  ["an unknown condition", change({ operations: [{ ...read, conditions: ["newer"] }] })],
  ["too many operations", change({ operations: Array(changeLimits.operations + 1).fill(read) })],
  ["a limit that no table has", change({ maxValueBytes: tableLimits.maxEntrySizeBytes + 1 })],
])("a call with %s is rejected", (_name, call) => {
  expect([write({}), change({ operations: [read] })].map(isCallAccepted)).toEqual([true, true]);
  expect(isCallAccepted(call)).toBe(false);
});

it.each([
  ["a session without a version", { type: "response", result: { type: "session" } }],
  [
    "an age that is not a number",
    { type: "response", result: { type: "session", version: aStamp, ageMs: NaN } },
  ],
  ["an unknown reason", { type: "response", result: { type: "refused", reason: "newer" } }],
  ["a short key", { type: "invalidate", keys: ["k"] }],
  ["a partition that does not exist", { type: "recall", partitions: [1_024] }],
])("a relief pod's message with %s is rejected", (_name, message) => {
  expect(decodeReliefMessages(encodeReliefMessages([message as ReliefMessage]))).toBeUndefined();
});

it("no batch of an outbox has more values than its receiver accepts", () => {
  let received = 0;
  const outbox = new Outbox<string, ReliefMessage>({
    estimateSize: estimateReliefBytes,
    encode: encodeReliefMessages,
    send: (_front, encode) => void (received += decodeReliefMessages(encode())?.length ?? 0),
  });
  const result = { type: "ended", wasAlive: true } as const;
  for (let id = 0; id < 150_000; id++) outbox.add("front", { type: "response", id, result });
  outbox.flush();
  expect(received).toBe(150_000);
});
