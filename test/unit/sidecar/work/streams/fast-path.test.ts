import {
  create,
  type DescMessage,
  equals,
  fromBinary,
  type Message,
  toBinary,
} from "@bufbuild/protobuf";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  ProduceRequestSchema,
  ProduceResponseSchema,
  WorkRequestSchema,
  WorkResponseSchema,
} from "../../../../../proto/gen/spillway/app/v1/work_pb.ts";
import {
  type EntryCodec,
  produceCommands,
  produceEvents,
  withFastPath,
  workCommands,
  workEvents,
} from "../../../../../sidecar/work/streams/fast-path.ts";

const uint32 = fc.oneof(fc.constantFrom(0, 1, 127, 128, 16_384, 0xffff_ffff), fc.nat(0xffff_ffff));
const bytes = fc.oneof(fc.uint8Array({ maxLength: 2 }), fc.uint8Array({ minLength: 120 }));
const common = { number: uint32.map(BigInt), text: fc.stringMatching(/^[\w-]{1,150}$/) };
const any = {
  number: fc.oneof(common.number, fc.constantFrom(2n ** 32n, 2n ** 53n + 1n, 2n ** 64n - 1n)),
  text: fc.oneof(common.text, fc.constant(""), fc.string({ unit: "grapheme" })),
};

const some = (fields: Record<string, fc.Arbitrary<unknown>>, ...requiredKeys: string[]) =>
  fc.record(fields, { requiredKeys });
const kind = (name: string, value: fc.Arbitrary<unknown>) =>
  fc.record({ case: fc.constant(name), value });

/** For each message, its common entries, and those that only the generated codec knows. */
function messages({ number, text }: typeof common) {
  const options = { priority: uint32, delayMs: uint32, deadlineMs: uint32, traceparent: text };
  const keys = { idempotencyKey: text, orderingKey: text, fairnessKey: text, uniqueKey: text };
  const add = { number, request: bytes, confirmedThrough: number, ...keys, ...options };
  const outcome = { number, ticket: text, run: uint32, provider: text };
  const item = { delivery: number, ticket: text, attempt: uint32, request: bytes };
  const error = some({ code: text });
  return {
    ProduceRequest: {
      common: [kind("add", some(add))],
      rare: [kind("add", some({ ...add, repeat: fc.boolean() })), kind("cancel", text)],
    },
    ProduceResponse: {
      common: [
        kind("added", some({ number, ticket: text })),
        kind("outcome", some({ ...outcome, kind: kind("result", bytes) }, "kind")),
      ],
      rare: [kind("outcome", some({ ...outcome, kind: kind("error", error) }))],
    },
    WorkRequest: {
      common: [
        kind("credit", uint32),
        kind("settle", some({ delivery: number, kind: kind("complete", bytes) }, "kind")),
      ],
      rare: [kind("settle", some({ delivery: number, kind: kind("reject", error) }))],
    },
    WorkResponse: {
      common: [kind("item", some({ ...item, deadlineMs: uint32, traceparent: text }))],
      rare: [kind("drained", some({}))],
    },
  };
}

const leftToGenerated = new Error("left to the generated codec");
const refuse = (): never => {
  throw leftToGenerated;
};

/** @returns undefined if the fast path does not know the case. */
function tried<Value>(call: () => Value): Value | undefined {
  try {
    return call();
  } catch (error) {
    if (error === leftToGenerated) return undefined;
    throw error;
  }
}

describe.each([
  ["ProduceRequest", ProduceRequestSchema, "commands", produceCommands],
  ["ProduceResponse", ProduceResponseSchema, "events", produceEvents],
  ["WorkRequest", WorkRequestSchema, "commands", workCommands],
  ["WorkResponse", WorkResponseSchema, "events", workEvents],
] as const)("the fast path of %s", (name, generated, field, entryCodec) => {
  const schema: DescMessage = generated;
  const fast = withFastPath(entryCodec as EntryCodec<unknown>, { encode: refuse, decode: refuse });
  const batchOf = (entries: readonly unknown[]) => create(schema, { [field]: entries });
  const entriesOf = (batch: Message) => Reflect.get(batch, field) as unknown[];
  const batches = (kinds: fc.Arbitrary<unknown>[]) =>
    fc.array(fc.record({ kind: fc.oneof(...kinds) }), { maxLength: 3 }).map(batchOf);
  const commonBatches = batches(messages(common)[name].common);
  const anyBatches = batches(Object.values(messages(any)[name]).flat());

  /** @throws {Error} also if the generated codec refuses what the fast path has accepted. */
  function expectSameMeaning(encoded: Uint8Array): void {
    const entries = tried(() => fast.decode(encoded));
    if (entries === undefined) return;
    expect(equals(schema, batchOf(entries), fromBinary(schema, encoded))).toBe(true);
  }

  test("handles the common entries by itself", () => {
    const property = fc.property(commonBatches, (batch) => {
      const encoded = fast.encode(entriesOf(batch));
      expect(encoded).toEqual(toBinary(schema, batch));
      expect(equals(schema, batchOf(fast.decode(encoded)), batch)).toBe(true);
    });
    fc.assert(property, { numRuns: 300 });
  });

  test("agrees with the generated codec on any batch, or leaves the batch to it", () => {
    const property = fc.property(anyBatches, (batch) => {
      const encoded = toBinary(schema, batch);
      expect(tried(() => fast.encode(entriesOf(batch))) ?? encoded).toEqual(encoded);
      expectSameMeaning(encoded);
    });
    fc.assert(property, { numRuns: 300 });
  });

  test("accepts damaged bytes only with the meaning that the generated codec gives them", () => {
    const change = fc.tuple(fc.oneof(fc.nat(12), fc.nat()), fc.nat(255), fc.nat(3));
    const property = fc.property(commonBatches, change, (batch, [at, value, cutBytes]) => {
      const encoded = toBinary(schema, batch);
      if (encoded.length > 0) encoded[at % encoded.length] = value;
      expectSameMeaning(encoded);
      expectSameMeaning(encoded.subarray(0, Math.max(0, encoded.length - cutBytes)));
    });
    fc.assert(property, { numRuns: 1_000 });
  });
});
