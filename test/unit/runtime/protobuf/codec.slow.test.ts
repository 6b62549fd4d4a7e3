import { readFileSync } from "node:fs";
import {
  create,
  type DescField,
  type DescMessage,
  fromBinary,
  type Message,
  ScalarType,
  toBinary,
} from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import * as appSessions from "../../../../proto/gen/codecs/app-sessions.ts";
import * as appWork from "../../../../proto/gen/codecs/app-work.ts";
import * as queues from "../../../../proto/gen/codecs/queues-queues.ts";
import * as replication from "../../../../proto/gen/codecs/queues-replication.ts";
import * as channel from "../../../../proto/gen/codecs/sessions-channel.ts";
import * as peers from "../../../../proto/gen/codecs/sessions-peers.ts";
import * as search from "../../../../proto/gen/codecs/sessions-search.ts";
import * as work from "../../../../proto/gen/codecs/work-work.ts";
import { file_spillway_app_v1_sessions } from "../../../../proto/gen/spillway/app/v1/sessions_pb.ts";
import {
  file_spillway_app_v1_work,
  ProduceRequestSchema,
  WorkRequestSchema,
} from "../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { file_spillway_queues_v1_queues } from "../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { file_spillway_queues_v1_replication } from "../../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import { file_spillway_sessions_v1_channel } from "../../../../proto/gen/spillway/sessions/v1/channel_pb.ts";
import { file_spillway_sessions_v1_peers } from "../../../../proto/gen/spillway/sessions/v1/peers_pb.ts";
import { file_spillway_sessions_v1_search } from "../../../../proto/gen/spillway/sessions/v1/search_pb.ts";
import { file_spillway_work_v1_work } from "../../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { Codec } from "../../../../runtime/protobuf/codec.ts";
import { SlabAllocator } from "../../../../runtime/pure/collections/slab-allocator.ts";

const files = [
  [file_spillway_app_v1_sessions, appSessions],
  [file_spillway_app_v1_work, appWork],
  [file_spillway_queues_v1_queues, queues],
  [file_spillway_queues_v1_replication, replication],
  [file_spillway_sessions_v1_channel, channel],
  [file_spillway_sessions_v1_peers, peers],
  [file_spillway_sessions_v1_search, search],
  [file_spillway_work_v1_work, work],
] as const;

const compiled = files.flatMap(([file, exports]) =>
  file.messages.flatMap((schema) => {
    const name = `${schema.name.charAt(0).toLowerCase()}${schema.name.slice(1)}Codec`;
    const codec = Reflect.get(exports, name) as Codec<Message> | undefined;
    return codec === undefined ? [] : { typeName: schema.typeName, schema, codec };
  }),
);

const uint32 = fc.oneof(fc.nat(3), fc.nat(2 ** 32 - 1));
const sizes = fc.constantFrom(0, 1, 120, 127, 128, 2_048, 2_049, 16_384, 70_000);
const scalars: Partial<Record<ScalarType, fc.Arbitrary<unknown>>> = {
  [ScalarType.UINT32]: uint32,
  [ScalarType.UINT64]: fc.oneof(
    uint32.map(BigInt),
    fc.bigInt(0n, 2n ** 53n),
    fc.bigInt(0n, 2n ** 64n - 1n),
  ),
  [ScalarType.SFIXED32]: fc.integer(),
  [ScalarType.BOOL]: fc.boolean(),
  [ScalarType.DOUBLE]: fc.double().filter((it) => !Object.is(it, -0)),
  [ScalarType.STRING]: fc.oneof(
    fc.string({ maxLength: 200 }),
    fc.string({ unit: "binary" }),
    fc.constantFrom("\uFEFFa", "\uFFFD", "é".repeat(40_000)),
  ),
  [ScalarType.BYTES]: fc.oneof(
    fc.uint8Array(),
    sizes.map((it) => Buffer.alloc(it, "0123456789a")),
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

function isSame(one: Uint8Array, other: Uint8Array): boolean {
  return Buffer.compare(one, other) === 0;
}

test("every codec of buf.gen.yaml is compared with protobuf-es", () => {
  const config = readFileSync(new URL("../../../../proto/buf.gen.yaml", import.meta.url), "utf8");
  const listed = config.match(/(?<=- )spillway\.\S+/g) ?? [];
  expect(compiled.map(({ typeName }) => typeName).sort()).toEqual([...listed].sort());
});

describe.each(compiled)("$typeName", ({ schema, codec }) => {
  const message = initOf(schema).map((it) => create(schema, it));

  test("is encoded and decoded exactly as by protobuf-es", async () => {
    await fc.assert(
      fc.property(message, (it) => {
        const bytes = toBinary(schema, it);
        const decoded = codec.decode(bytes);
        const chunks = codec.encodeChunks(it);
        return (
          isSame(codec.encode(it), bytes) &&
          isSame(Buffer.concat(chunks), bytes) &&
          isSame(toBinary(schema, decoded), bytes)
        );
      }),
      { numRuns: 200 },
    );
  });

  test("is refused if it is damaged, or read as a valid message", async () => {
    const damages = fc.array(fc.tuple(fc.nat(300), fc.nat(255)), { maxLength: 3 });
    await fc.assert(
      fc.property(message, damages, (it, changes) => {
        const bytes = toBinary(schema, it);
        for (const [at, byte] of changes) bytes[at % bytes.length] = byte;
        const decoded = codec.tryDecode(bytes);
        if (decoded !== undefined) fromBinary(schema, toBinary(schema, decoded));
      }),
      { numRuns: 200 },
    );
  });
});

const codec = appWork.produceRequestCodec;

function addOf(add: { request?: Uint8Array; options?: { priority: number }; number?: bigint }) {
  return create(ProduceRequestSchema, { commands: [{ kind: { case: "add", value: add } }] });
}

/** A request with one `cancel` of these bytes. */
function cancelOf(id: readonly number[]): Uint8Array {
  return Uint8Array.of(0x0a, id.length + 2, 0x22, id.length, ...id);
}

test.each([100, 100_000])("a payload of %i bytes is a view, or with slabs a copy", (sizeBytes) => {
  const bytes = codec.encode(addOf({ request: new Uint8Array(sizeBytes).fill(1) }));
  const viewed = codec.decode(bytes);
  const copied = codec.decode(bytes, new SlabAllocator());
  bytes.fill(2);
  const isOf = (message: typeof viewed, byte: number) =>
    isSame(codec.encode(message), codec.encode(addOf({ request: Buffer.alloc(sizeBytes, byte) })));
  expect([isOf(viewed, 2), isOf(copied, 1)]).toEqual([true, true]);
});

test.each([
  ["a lone continuation byte", [0x80]],
  ["an overlong form", [0xc0, 0xaf]],
  ["a surrogate", [0xed, 0xa0, 0x80]],
  ["a long text that is cut off", [...Buffer.from("a".repeat(20)), 0xe2, 0x82]],
])("a string with %s is refused", (_, id) => {
  expect(codec.tryDecode(cancelOf(id.map(() => 0x61)))).toBeDefined();
  expect(codec.tryDecode(cancelOf(id))).toBeUndefined();
});

test("a value that does not fit is not encoded, and leaves nothing in the next message", () => {
  const request = new Uint8Array(10_000);
  const priorities = [-1, 0.5].map((priority) => ({ options: { priority } }));
  for (const add of [...priorities, { number: -1n }, { number: 2n ** 64n }]) {
    expect(() => codec.encode(addOf({ request, ...add }))).toThrow(RangeError);
  }
  const value = { kind: { case: "complete", value: 5 as never } } as const;
  const settle = create(WorkRequestSchema, { commands: [{ kind: { case: "settle", value } }] });
  expect(() => appWork.workRequestCodec.encode(settle)).toThrow(RangeError);
  const next = addOf({ number: 1n });
  expect(codec.encode(next)).toEqual(toBinary(ProduceRequestSchema, next));
});

test("fields of a newer version are skipped, and a truncated message is refused", () => {
  const unknown = [0xf8, 0x07, 1, 0xfa, 0x07, 1, 9, 0xfd, 0x07, 1, 2, 3, 4];
  const bytes = Uint8Array.of(...unknown, ...cancelOf([0x61, 0x62]));
  expect(codec.decode(bytes).commands).toMatchObject([{ kind: { case: "cancel", value: "ab" } }]);
  expect(codec.tryDecode(bytes.subarray(0, -1))).toBeUndefined();
  expect(codec.tryDecode(bytes.subarray(0, unknown.length - 1))).toBeUndefined();
});

test("a short message that would take much memory is refused", () => {
  const emptyAdds = (count: number) => Buffer.alloc(4 * count, Uint8Array.of(0x0a, 2, 0x12, 0));
  expect(codec.decode(emptyAdds(10_000)).commands).toHaveLength(10_000);
  expect(codec.tryDecode(emptyAdds(200_000))).toBeUndefined();
});
