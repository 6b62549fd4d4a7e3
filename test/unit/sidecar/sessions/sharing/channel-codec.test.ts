import fc from "fast-check";
import { describe, expect, it } from "vitest";
import type {
  Call,
  CallResult,
  FrontMessage,
  ReliefMessage,
} from "../../../../../sidecar/sessions/engine/messages.ts";
import {
  conditions,
  failures,
  operationTypes,
} from "../../../../../sidecar/sessions/engine/operations.ts";
import {
  decodeFrontMessages,
  decodeReliefMessages,
  encodeFrontMessages,
  encodeReliefMessages,
} from "../../../../../sidecar/sessions/sharing/channel-codec.ts";
import { tableLimits } from "../../../../../sidecar/sessions/table/index.ts";

const text = (length: number) =>
  fc
    .uint8Array({ minLength: length, maxLength: length })
    .map((bytes) => Buffer.from(bytes).toString("latin1"));
const optional = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined });
const is = <const T extends string>(type: T) => fc.constant(type);

const [key, tag] = [text(24), text(8)];
const id = fc.maxSafeNat();
const duration = fc.double({ min: 0, noNaN: true });
const version = fc.record({ low: fc.integer(), high: fc.integer() });
const value = fc.uint8Array({ maxLength: 300 }).map((bytes) => Buffer.from(bytes));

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
  fc.record({ value, isHash: fc.boolean() }),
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
  fc.record({ type: is("peek"), key, tag, withValue: fc.boolean() }),
  fc.record({ type: is("touch"), key, ttlMs: optional(duration) }),
  fc.record({ type: is("end"), key, revokes: fc.boolean(), ifTagged: optional(tag) }),
  fc.record({ type: is("reserve"), key, tags: fc.array(tag, { maxLength: tableLimits.maxTags }) }),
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
      prefixes: optional(prefixes),
    }),
  }),
);
const frontMessage: fc.Arbitrary<FrontMessage> = fc.oneof(
  fc.record({ type: fc.constantFrom("confirm", "goodbye", "subscribe", "unsubscribe") }),
  fc.record({ type: is("request"), id }),
  { weight: 6, arbitrary: fc.record({ type: is("request"), id, call }) },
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
  outcomes,
});
const otherResult: fc.Arbitrary<CallResult | undefined> = fc.oneof(
  fc.constant(undefined),
  fc.record({ type: fc.constantFrom("moved", "unknown") }),
  fc.record({ type: is("ended"), wasAlive: fc.boolean(), outcomes }),
  fc.record({ type: is("keys"), keys: fc.array(key), next: optional(key) }),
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
    it("are decoded as they were encoded", () => {
      fc.assert(
        fc.property(fc.array(message), (messages) => {
          expect(decode(encode(messages))).toEqual(messages);
        }),
      );
    });

    it("are rejected when they are truncated", () => {
      fc.assert(
        fc.property(message, fc.nat(), (one, cut) => {
          const bytes = encode([one]);
          fc.pre(bytes.length > 1);
          expect(decode(bytes.subarray(0, 1 + (cut % (bytes.length - 1))))).toBeUndefined();
        }),
      );
    });

    it("are rejected when corrupted, unless they re-encode to exactly the same bytes", () => {
      const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { minLength: 1 });
      fc.assert(
        fc.property(fc.array(message, { minLength: 1 }), damage, (messages, changes) => {
          const bytes = encode(messages);
          for (const [at, byte] of changes) bytes[at % bytes.length] = byte;
          const decoded = decode(bytes);
          if (decoded !== undefined) expect(encode(decoded)).toEqual(bytes);
        }),
        { numRuns: 300 },
      );
    });
  });
}

describeCodec("a front's messages", frontMessage, encodeFrontMessages, decodeFrontMessages);
describeCodec("a relief pod's messages", reliefMessage, encodeReliefMessages, decodeReliefMessages);

it.each([
  ["a value that no table takes", { value: new Uint8Array(tableLimits.maxEntrySizeBytes + 1) }],
  ["too many tags", { tags: Array.from({ length: tableLimits.maxTags + 1 }, () => "12345678") }],
  ["a negative time to live", { ttlMs: -2 }],
  ["a maximum age that is not a number", { maxAgeMs: NaN }],
])("a write with %s is rejected", (_name, fields) => {
  const session = { value: new Uint8Array(1), ...fields };
  const call = { type: "write", key: "k".repeat(24), session } as const;
  expect(decodeFrontMessages(encodeFrontMessages([{ type: "request", id: 1, call }]))).toBe(
    undefined,
  );
});
