import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import {
  ItemSchema,
  RecordSchema,
  ToQueueSchema,
} from "../../../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { wireLimits } from "../../../../../sidecar/peers/transport/frames/wire-limits.ts";
import { largestPayloadBytes, Tickets } from "../../../../../sidecar/work/engine/index.ts";
import {
  decodeResponse,
  encodeResponse,
  encodeRequest,
  decodeRequest,
} from "../../../../../sidecar/work/messages/queue-messages.ts";

const ticket = new Tickets({ nodeId: "web-0", incarnation: 1 }, new Uint8Array(16)).write(1);

function bytesOfRecord(item: MessageInitShape<typeof ItemSchema>) {
  const record = create(RecordSchema, { sequence: 1n, item: create(ItemSchema, item) });
  return encodeRequest(1, { case: "records", value: { copy: 1, records: [record] } });
}

function told(item: MessageInitShape<typeof ItemSchema>) {
  return decodeRequest(bytesOfRecord({ ticket, ...item }));
}

function shown(item: MessageInitShape<typeof ItemSchema>) {
  return decodeResponse(encodeResponse(1n, { case: "item", value: { ticket, ...item } }));
}

test.each<MessageInitShape<typeof ItemSchema>>([
  { deadlineInMs: NaN },
  { createdMsAgo: Infinity },
  { readyInMs: 1e300 },
  { delivery: 2 ** 32 - 1 },
  { progress: { saidMsAgo: NaN } },
  // With these no provider could be told of it, nor another pod: their sessions would end.
  { ticket: "no ticket" },
  { traceparent: "x".repeat(257) },
  { errors: [{ message: "x".repeat(32_769) }] },
  { errors: [{ worker: "x".repeat(32_769) }] },
  { errors: [{ startedMsAgo: Number.NaN }] },
  { worker: "x".repeat(257) },
  { durationMs: Infinity },
  { outcome: { kind: { case: "error", value: { details: "x".repeat(32_769) } } } },
])("an item of another pod with %o is refused", (wrong) => {
  expect(told(wrong)).toBeUndefined();
  expect(shown(wrong)).toBeUndefined();
  expect(shown({ createdMsAgo: 5.5 })).toBeDefined();
  expect(told({ deadlineInMs: -5, delivery: 3 })).toBeDefined();
});

test("a pod that has been running for no time at all gets no copy", () => {
  const offered = (runningMs: number) =>
    decodeResponse(encodeResponse(1n, { case: "offered", value: { runningMs } }));
  expect(offered(NaN)).toBeUndefined();
  expect(offered(5.5)).toBeDefined();
});

test("a number in a hand-over is refused if it is too large to be forwarded", () => {
  const given = (incarnation: bigint) =>
    decodeRequest(
      toBinary(
        ToQueueSchema,
        create(ToQueueSchema, { kind: { case: "give", value: { leases: [{ incarnation }] } } }),
      ),
    );
  const taken = (toSequence: bigint) =>
    decodeResponse(encodeResponse(1n, { case: "taken", value: { leases: [{ toSequence }] } }));
  for (const of of [given, taken]) {
    expect(of(2n ** 64n - 1n)).toBeUndefined();
    expect(of(5n)).toBeDefined();
  }
});

test("the largest item with the longest errors still fits into a valid message", () => {
  const letters = (count: number) => "漢".repeat(count);
  const error = { code: letters(64), message: letters(4_096), details: letters(16_384) };
  const item = {
    ticket,
    state: "dead",
    request: new Uint8Array(largestPayloadBytes),
    submitter: letters(256),
    orderingKey: "😀".repeat(256),
    idempotencyKey: letters(256),
    errors: Array.from({ length: 10 }, () => ({ code: letters(64), message: letters(960) })),
    outcome: { kind: { case: "error", value: error } },
  } as const;
  expect(bytesOfRecord(item).length).toBeLessThan(wireLimits.maxMessageBytes);
  expect(told(item)).toBeDefined();
  expect(told({ request: new Uint8Array(largestPayloadBytes + 1) })).toBeUndefined();
});

test("a small item does not pin the large message that carried it", () => {
  const outcome = { kind: { case: "result", value: new Uint8Array([2]) } } as const;
  const unknownField = Buffer.concat([
    Buffer.from([0x7a, 0x80, 0x80, 0x40]),
    Buffer.alloc(2 ** 20),
  ]);
  const record = bytesOfRecord({ ticket, request: new Uint8Array([1]), outcome });
  const { kind } = decodeRequest(new Uint8Array(Buffer.concat([record, unknownField]))) ?? {};
  const item = kind?.case === "records" ? kind.value.records[0]?.item : undefined;
  const payloads = [item?.request, item?.outcome?.kind.value] as Uint8Array[];
  expect(payloads.map((it) => [...it])).toEqual([[1], [2]]);
  for (const { buffer } of payloads) expect(buffer.byteLength).toBeLessThan(65_536);
});

test("a lease that is handed over has short names", () => {
  const isRead = (lease: { nodeId?: string; capability?: string }): boolean =>
    decodeRequest(encodeRequest(1, { case: "give", value: { copy: 1, leases: [lease] } })) !==
    undefined;
  const long = "x".repeat(513);
  expect([{}, { nodeId: long }, { capability: long }].map(isRead)).toEqual([true, false, false]);
});
