import {
  create,
  type DescField,
  type DescMessage,
  fromBinary,
  ScalarType,
  toBinary,
} from "@bufbuild/protobuf";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  ItemSchema,
  ToQueueSchema,
} from "../../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { PodMessageSchema } from "../../../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import { compileCodec } from "../../../../../sidecar/work/messages/compiled-codec.ts";

const uint32 = fc.oneof(fc.nat(3), fc.nat(2 ** 32 - 1));
const sizes = fc.constantFrom(0, 1, 120, 127, 128, 16_384, 70_000);
const scalars: Partial<Record<ScalarType, fc.Arbitrary<unknown>>> = {
  [ScalarType.UINT32]: uint32,
  [ScalarType.UINT64]: fc.bigInt(0n, BigInt(Number.MAX_SAFE_INTEGER)),
  [ScalarType.BOOL]: fc.boolean(),
  [ScalarType.DOUBLE]: fc.double().filter((it) => !Object.is(it, -0)),
  [ScalarType.STRING]: fc.oneof(fc.string({ maxLength: 200 }), fc.string({ unit: "grapheme" })),
  [ScalarType.BYTES]: fc.oneof(
    fc.uint8Array(),
    sizes.map((it) => new Uint8Array(it).fill(7)),
  ),
};

function valueOf(field: DescField): fc.Arbitrary<unknown> {
  const one = field.message
    ? initOf(field.message)
    : ((field.scalar && scalars[field.scalar]) ?? fc.nat(4));
  return field.fieldKind === "list" ? fc.array(one, { maxLength: 3 }) : one;
}

function initOf({ members }: DescMessage): fc.Arbitrary<Record<string, unknown>> {
  const caseOf = (field: DescField) =>
    valueOf(field).map((value) => ({ case: field.localName, value }));
  const entries = members.map(
    (it) =>
      [
        it.localName,
        it.kind === "oneof" ? fc.oneof(...it.fields.map(caseOf)) : valueOf(it),
      ] as const,
  );
  return fc.record(Object.fromEntries(entries), { requiredKeys: [], noNullPrototype: true });
}

describe.each<DescMessage>([ItemSchema, ToQueueSchema, PodMessageSchema])("$name", (schema) => {
  const codec = compileCodec(schema);
  const message = initOf(schema).map((it) => create(schema, it));
  const isSame = (one: Uint8Array, other: Uint8Array): boolean => Buffer.compare(one, other) === 0;

  test("is encoded and decoded exactly as by protobuf-es", () => {
    fc.assert(
      fc.property(message, (it) => {
        const bytes = toBinary(schema, it);
        const decoded = codec.decode(bytes) ?? expect.fail("it was refused");
        const expected = bytes.slice();
        bytes.fill(0);
        return isSame(codec.encode(it), expected) && isSame(toBinary(schema, decoded), expected);
      }),
      { numRuns: 200 },
    );
  });

  test("is refused if it is damaged, or read as a valid message", () => {
    const damages = fc.array(fc.tuple(fc.nat(300), fc.nat(255)), { maxLength: 3 });
    fc.assert(
      fc.property(message, damages, (it, changes) => {
        const bytes = toBinary(schema, it);
        for (const [at, byte] of changes) bytes[at % bytes.length] = byte;
        const decoded = codec.decode(bytes);
        if (decoded !== undefined) fromBinary(schema, toBinary(schema, decoded));
      }),
      { numRuns: 200 },
    );
  });
});

test("fields of a newer version are skipped, and a truncated message is refused", () => {
  const codec = compileCodec(ItemSchema);
  const unknown = [0xf8, 0x07, 1, 0xfa, 0x07, 1, 9, 0xfd, 0x07, 1, 2, 3, 4];
  const bytes = Uint8Array.of(...unknown, 0x0a, 2, 0x61, 0x62);
  expect(codec.decode(bytes)?.ticket).toBe("ab");
  expect(codec.decode(bytes.subarray(0, -1))).toBeUndefined();
  expect(codec.decode(bytes.subarray(0, unknown.length - 1))).toBeUndefined();
});

test("a short message that would take much memory is refused", () => {
  const codec = compileCodec(ToQueueSchema);
  const item = create(ItemSchema);
  const requestOf = (length: number) => {
    const records = Array.from({ length }, () => ({ item }));
    return create(ToQueueSchema, { kind: { case: "records", value: { records } } });
  };
  expect(codec.decode(codec.encode(requestOf(1_000)))).toBeDefined();
  expect(codec.decode(codec.encode(requestOf(30_000)))).toBeUndefined();
});
