/**
 * A hand-written codec for the records of ordinary items. With `Replicated` or `Disk` an item has
 * three records, and the generated codec takes longer for them than all other work on the item.
 * Rare cases, such as items that have failed or have a deadline, use the generated codec. A test
 * compares the two.
 */
import { toBinary } from "@bufbuild/protobuf";
import {
  type Item,
  ItemSchema,
  type Outcome,
  type Record as QueueRecord,
  type ToQueue,
  ToQueueSchema,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { SlabAllocator } from "../../../runtime/pure/slab-allocator.ts";
import { varintSize } from "../../peers/transport/frames/frame.ts";
import { FieldReader } from "./field-reader.ts";
import { FieldWriter, isAscii, isUint32 } from "./field-writer.ts";
import { tryDecode } from "./try-decode.ts";
import { maxEntries } from "./work-decode.ts";

/** Tags of proto/spillway/queues/v1/queues.proto. */
const callTag = { call: 0x08, records: 0x22 } as const;
const recordsTag = { copy: 0x08, records: 0x12, isWhole: 0x18 } as const;
const recordTag = { sequence: 0x08, item: 0x12 } as const;
const outcomeTag = { run: 0x08, result: 0x12 } as const;
const itemTag = {
  ticket: 0x0a,
  state: 0x12,
  priority: 0x18,
  createdMsAgo: 0x21,
  acquired: 0x28,
  failed: 0x30,
  run: 0x38,
  readyInMs: 0x41,
  submitter: 0x4a,
  outcome: 0x62,
  request: 0x6a,
  delivery: 0x78,
  orderingKey: 0x92,
  idempotencyKey: 0x9a,
  digest: 0xa2,
  traceparent: 0xaa,
  readyMsAgo: 0xb1,
  position: 0xb9,
  interrupted: 0xc0,
  producerId: 0xca,
  addNumber: 0xd1,
  receiptFor: 0xda,
  contractTag: 0xe0,
  worker: 0xea,
  startedMsAgo: 0xf1,
  durationMs: 0xf9,
  fairnessKey: 0x192,
  uniqueKey: 0x19a,
} as const;

type Fields = Omit<FieldWriter, "bytes" | "oneofChunk">;

/** Computes the size of what a `FieldWriter` would write. */
class FieldSizes implements Fields {
  /** NaN if the writer cannot write one of the values. */
  sizeBytes = 0;

  head(tag: number, value: number): void {
    this.sizeBytes += isUint32(value) ? varintSize(tag) + varintSize(value) : NaN;
  }

  number(tag: number, value: number): void {
    if (value !== 0) this.head(tag, value);
  }

  double(tag: number, value: number): void {
    if (value !== 0) this.sizeBytes += varintSize(tag) + 8;
  }

  chunk(tag: number, { length }: { readonly length: number }): void {
    this.number(tag, length);
    this.sizeBytes += length;
  }

  ascii(tag: number, text: string): void {
    this.number(tag, text.length);
    this.sizeBytes += isAscii(text) ? text.length : NaN;
  }
}

/** Encodes any item, with the generated codec if necessary. */
export function encodeItem(item: Item): Uint8Array {
  const sizeBytes = itemSize(item);
  if (Number.isNaN(sizeBytes)) return toBinary(ItemSchema, item);
  const writer = new FieldWriter(sizeBytes);
  writeItem(writer, item);
  return writer.bytes;
}

/** @returns undefined if the message needs the generated codec. */
export function encodeHotRecords({ call, kind }: ToQueue): Uint8Array | undefined {
  if (kind.case !== "records") return undefined;
  const { copy, records, isWhole } = kind.value;
  const sized = records.map(({ sequence, item }) => {
    const [number, length] = [Number(sequence), item === undefined ? 0 : itemSize(item)];
    const sizes = new FieldSizes();
    sizes.number(recordTag.sequence, number);
    sizes.chunk(recordTag.item, { length });
    return { number, item, itemBytes: length, length: sizes.sizeBytes };
  });
  const sizes = new FieldSizes();
  sizes.number(recordsTag.copy, copy);
  for (const record of sized) sizes.chunk(recordsTag.records, record);
  sizes.number(recordsTag.isWhole, Number(isWhole));
  const bodyBytes = sizes.sizeBytes;
  sizes.number(callTag.call, Number(call));
  sizes.head(callTag.records, bodyBytes);
  if (Number.isNaN(sizes.sizeBytes) || sized.some(({ length }) => length === 0)) return undefined;

  const writer = new FieldWriter(sizes.sizeBytes);
  writer.number(callTag.call, Number(call));
  writer.head(callTag.records, bodyBytes);
  writer.number(recordsTag.copy, copy);
  for (const { number, item, itemBytes, length } of sized) {
    writer.head(recordsTag.records, length);
    writer.number(recordTag.sequence, number);
    writer.number(recordTag.item, itemBytes);
    if (item !== undefined) writeItem(writer, item);
  }
  writer.number(recordsTag.isWhole, Number(isWhole));
  return writer.bytes;
}

/** @returns NaN if the item needs the generated codec. */
function itemSize(item: Item): number {
  const ofSchedule = item.schedule ?? item.scheduleEpochMs ?? item.skippedTimes ?? item.addedTimes;
  const rare = item.provider ?? item.progress ?? item.deadlineInMs ?? item.lifetimeMs ?? ofSchedule;
  const { ticket, submitter, orderingKey, idempotencyKey, fairnessKey, uniqueKey } = item;
  const texts = [ticket, submitter, orderingKey, idempotencyKey, fairnessKey, uniqueKey];
  const hasEmpty = texts.includes("");
  const hasError = item.errors.length > 0 || (item.outcome && item.outcome.kind.case !== "result");
  if ((item.lease ?? item.outcomeNumber ?? item.endedMsAgo) !== undefined) return NaN;
  if (rare !== undefined || hasEmpty || hasError === true) return NaN;
  const sizes = new FieldSizes();
  writeItem(sizes, item);
  return sizes.sizeBytes;
}

function writeItem(to: Fields, item: Item): void {
  to.ascii(itemTag.ticket, item.ticket);
  to.ascii(itemTag.state, item.state);
  to.number(itemTag.priority, item.priority);
  to.double(itemTag.createdMsAgo, item.createdMsAgo);
  to.number(itemTag.acquired, item.acquired);
  to.number(itemTag.failed, item.failed);
  to.number(itemTag.run, item.run);
  to.double(itemTag.readyInMs, item.readyInMs);
  to.ascii(itemTag.submitter, item.submitter ?? "");
  if (item.outcome?.kind.case === "result") {
    const sizes = new FieldSizes();
    writeResult(sizes, item.outcome.run, item.outcome.kind.value);
    to.head(itemTag.outcome, sizes.sizeBytes);
    writeResult(to, item.outcome.run, item.outcome.kind.value);
  }
  to.chunk(itemTag.request, item.request);
  to.number(itemTag.delivery, item.delivery);
  to.ascii(itemTag.orderingKey, item.orderingKey ?? "");
  to.ascii(itemTag.idempotencyKey, item.idempotencyKey ?? "");
  to.ascii(itemTag.digest, item.digest);
  to.ascii(itemTag.traceparent, item.traceparent);
  to.double(itemTag.readyMsAgo, item.readyMsAgo);
  to.double(itemTag.position, item.position);
  to.number(itemTag.interrupted, item.interrupted);
  to.ascii(itemTag.producerId, item.producerId);
  to.double(itemTag.addNumber, item.addNumber);
  to.ascii(itemTag.receiptFor, item.receiptFor);
  to.number(itemTag.contractTag, item.contractTag);
  to.ascii(itemTag.worker, item.worker);
  to.double(itemTag.startedMsAgo, item.startedMsAgo);
  to.double(itemTag.durationMs, item.durationMs);
  if (item.fairnessKey !== undefined) to.ascii(itemTag.fairnessKey, item.fairnessKey);
  if (item.uniqueKey !== undefined) to.ascii(itemTag.uniqueKey, item.uniqueKey);
}

function writeResult(to: Fields, run: number, result: Uint8Array): void {
  to.number(outcomeTag.run, run);
  // A member of a oneof is written even if it is empty.
  if (result.length === 0) to.head(outcomeTag.result, 0);
  to.chunk(outcomeTag.result, result);
}

/**
 * All replicas share these slabs, because their payloads are freed in about the order of arrival.
 */
const slabs = new SlabAllocator();

/**
 * Decodes any request. Payloads are copied, because a view would keep the whole message in memory.
 * @returns undefined if the bytes are malformed.
 */
export function decodeToQueue(bytes: Uint8Array): ToQueue | undefined {
  const hot = decodeHotRecords(bytes);
  if (hot !== undefined) return hot;
  const message = tryDecode(ToQueueSchema, bytes);
  if (message?.kind.case !== "records") return message;
  const copyOf = (view: Uint8Array): Uint8Array => slabs.copy(view, 0, view.length);
  for (const { item } of message.kind.value.records) {
    if (item === undefined) continue;
    item.request = copyOf(item.request);
    const kind = item.outcome?.kind;
    if (kind?.case === "result") kind.value = copyOf(kind.value);
  }
  return message;
}

/** @returns undefined if the message needs the generated codec. Payloads are copied. */
export function decodeHotRecords(bytes: Uint8Array): ToQueue | undefined {
  const reader = new FieldReader(bytes, slabs);
  const call = BigInt(reader.number(callTag.call));
  if (!reader.chunk(callTag.records)) return undefined;
  const { end } = reader;
  const copy = reader.number(recordsTag.copy);
  const records: QueueRecord[] = [];
  while (records.length < maxEntries && reader.chunk(recordsTag.records)) {
    const recordEnd = reader.end;
    const sequence = BigInt(reader.number(recordTag.sequence));
    const item = reader.chunk(recordTag.item) ? readItem(reader) : undefined;
    if (reader.at !== recordEnd) return undefined;
    records.push({ $typeName: "spillway.queues.v1.Record", sequence, item });
    reader.end = end;
  }
  const isWhole = reader.number(recordsTag.isWhole) > 0;
  if (!reader.done) return undefined;
  const value = { $typeName: "spillway.queues.v1.Records", copy, records, isWhole } as const;
  return { $typeName: "spillway.queues.v1.ToQueue", call, kind: { case: "records", value } };
}

function readItem(reader: FieldReader): Item {
  return {
    $typeName: "spillway.queues.v1.Item",
    ticket: reader.ascii(itemTag.ticket),
    state: reader.ascii(itemTag.state),
    priority: reader.number(itemTag.priority),
    createdMsAgo: reader.double(itemTag.createdMsAgo),
    acquired: reader.number(itemTag.acquired),
    failed: reader.number(itemTag.failed),
    run: reader.number(itemTag.run),
    readyInMs: reader.double(itemTag.readyInMs),
    submitter: reader.ascii(itemTag.submitter) || undefined,
    outcome: readResult(reader),
    request: reader.payload(itemTag.request),
    errors: [],
    delivery: reader.number(itemTag.delivery),
    orderingKey: reader.ascii(itemTag.orderingKey) || undefined,
    idempotencyKey: reader.ascii(itemTag.idempotencyKey) || undefined,
    digest: reader.ascii(itemTag.digest),
    traceparent: reader.ascii(itemTag.traceparent),
    readyMsAgo: reader.double(itemTag.readyMsAgo),
    position: reader.double(itemTag.position),
    interrupted: reader.number(itemTag.interrupted),
    producerId: reader.ascii(itemTag.producerId),
    addNumber: reader.double(itemTag.addNumber),
    receiptFor: reader.ascii(itemTag.receiptFor),
    contractTag: reader.number(itemTag.contractTag),
    worker: reader.ascii(itemTag.worker),
    startedMsAgo: reader.double(itemTag.startedMsAgo),
    durationMs: reader.double(itemTag.durationMs),
    fairnessKey: reader.ascii(itemTag.fairnessKey) || undefined,
    uniqueKey: reader.ascii(itemTag.uniqueKey) || undefined,
  };
}

/** Reads an outcome that is a result. Any other outcome stays unread. */
function readResult(reader: FieldReader): Outcome | undefined {
  const { at, end } = reader;
  if (!reader.chunk(itemTag.outcome)) return undefined;
  const outcomeEnd = reader.end;
  const run = reader.number(outcomeTag.run);
  const value = reader.payload(outcomeTag.result);
  const isResult = value.length > 0 || reader.chunk(outcomeTag.result);
  reader.end = end;
  if (isResult && reader.at === outcomeEnd) {
    return { $typeName: "spillway.queues.v1.Outcome", run, kind: { case: "result", value } };
  }
  reader.at = at;
  return undefined;
}
