import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import fc from "fast-check";
import { expect, test } from "vitest";
import {
  ItemSchema,
  ToQueueSchema,
} from "../../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import {
  encodeItem,
  decodeHotRecords,
  encodeHotRecords,
} from "../../../../../sidecar/work/messages/record-codec.ts";
import { maxEntries } from "../../../../../sidecar/work/messages/work-decode.ts";

const count = fc.oneof(fc.nat(3), fc.nat(2 ** 32 - 1));
const time = fc.integer().map((it) => it / 7);
const text = fc.string({ minLength: 1, maxLength: 40, size: "max" });
const bytes = fc.oneof(fc.uint8Array(), fc.uint8Array({ minLength: 120, maxLength: 140 }));
const result = fc.record({ case: fc.constant("result" as const), value: bytes });

const ordinary = {
  ticket: text,
  state: text,
  digest: text,
  traceparent: text,
  submitter: text,
  orderingKey: text,
  idempotencyKey: text,
  fairnessKey: text,
  uniqueKey: text,
  priority: count,
  acquired: count,
  failed: count,
  run: count,
  delivery: count,
  createdMsAgo: time,
  readyInMs: time,
  readyMsAgo: time,
  position: time,
  interrupted: count,
  producerId: text,
  addNumber: time,
  receiptFor: text,
  contractTag: count,
  worker: text,
  startedMsAgo: time,
  durationMs: time,
  request: bytes,
  outcome: fc.record({ run: count, kind: result }),
};
const ordinaryItem = fc.record(ordinary, { requiredKeys: ["ticket"] });

const rare = [
  ...[{ provider: "" }, { progress: {} }, { deadlineInMs: 0 }, { lifetimeMs: 5 }],
  ...[{ errors: [{}] }, { outcome: {} }, { outcome: { kind: { case: "error", value: {} } } }],
  ...[{ ticket: "" }, { submitter: "" }, { orderingKey: "" }, { idempotencyKey: "" }],
  ...[{ fairnessKey: "" }, { uniqueKey: "" }],
  ...[{ schedule: "nightly" }, { scheduleEpochMs: 0 }, { skippedTimes: 0 }, { addedTimes: 0 }],
  ...[{ lease: {} }, { outcomeNumber: 1 }, { endedMsAgo: 0 }],
  { submitter: "Zoë" },
] as object[];
const anyItem = fc.oneof(
  ordinaryItem,
  fc.tuple(ordinaryItem, fc.constantFrom(...rare)).map(([one, other]) => ({ ...one, ...other })),
);

function callOf(item: typeof ordinaryItem, sequence: fc.Arbitrary<bigint>) {
  const record = fc.record({ sequence, item }, { requiredKeys: ["sequence"] });
  const records = fc.array(record, { maxLength: 3 });
  const value = fc.record({ copy: count, records, isWhole: fc.boolean() });
  const kind = fc.record({ case: fc.constant("records" as const), value });
  return fc.record({ call: sequence, kind }).map((it) => create(ToQueueSchema, it));
}

const ordinaryCall = callOf(ordinaryItem, fc.bigInt(1n, 2n ** 32n - 1n));
const anyCall = callOf(anyItem, fc.constantFrom(0n, 1n, 2n, 300n, 2n ** 32n));

test("these tests know every field of an item", () => {
  const known = [ordinary, ...rare].flatMap((it) => Object.keys(it));
  expect(new Set(known)).toEqual(new Set(ItemSchema.fields.map((it) => it.localName)));
});

test("ordinary records are written and read by hand, as the generated codec does it", () => {
  fc.assert(
    fc.property(ordinaryCall, (call) => {
      const generated = toBinary(ToQueueSchema, call);
      expect(encodeHotRecords(call)).toEqual(generated);
      expect(decodeHotRecords(generated)).toEqual(call);
    }),
  );
});

test("all other items and records get the bytes of the generated codec too", () => {
  fc.assert(
    fc.property(anyItem, anyCall, (fields, call) => {
      const item = create(ItemSchema, fields);
      expect(encodeItem(item)).toEqual(toBinary(ItemSchema, item));
      expect([undefined, toBinary(ToQueueSchema, call)]).toContainEqual(encodeHotRecords(call));
    }),
    { numRuns: 500 },
  );
});

test("whatever it reads of damaged bytes, the generated codec reads too", () => {
  const damages = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 2 });
  fc.assert(
    fc.property(anyCall, damages, (call, changes) => {
      const damaged = toBinary(ToQueueSchema, call);
      for (const [at, byte] of changes) damaged[at % damaged.length] = byte;
      const read = decodeHotRecords(damaged);
      if (read !== undefined) expect(read).toEqual(fromBinary(ToQueueSchema, damaged));
    }),
    { numRuns: 3_000 },
  );
});

test("a long list is left to the generated codec, which measures it first", () => {
  const records = Array.from({ length: maxEntries + 1 }, () => ({ sequence: 1n }));
  const call = create(ToQueueSchema, { kind: { case: "records", value: { records } } });
  expect(decodeHotRecords(toBinary(ToQueueSchema, call))).toBeUndefined();
});
