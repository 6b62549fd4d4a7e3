/**
 * Hand-written codecs for the six entries that every item causes on the streams: `add`, `added`,
 * `item`, `credit`, `settle` and `outcome`. They take a fraction of the generated codec's time, and
 * copy a payload once instead of three times.
 *
 * They know only the common case: numbers of 32 bits, ASCII text, and fields in the order of their
 * numbers. A message with anything else goes to the generated codec as a whole. So the fast path
 * never changes what is sent or accepted, which a property test checks.
 */
import type {
  Add,
  ProduceCommand,
  ProduceEvent,
  WorkCommand,
  WorkEvent,
} from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { BatchCodec } from "../../http/grpc/stream.ts";
import { varintSize } from "../../peers/transport/frames/frame.ts";
import { FieldReader } from "../messages/field-reader.ts";
import {
  chunkFieldSize,
  FieldWriter,
  isAscii,
  isUint32,
  numberFieldSize,
} from "../messages/field-writer.ts";

/** The fast path for one type of entry. */
export interface EntryCodec<Entry> {
  /** @returns the size of the encoded entry, or NaN if it is not the common case. */
  sizeOf(entry: Entry): number;
  /** Only called for an entry that has a size. */
  write(writer: FieldWriter, entry: Entry): void;
  /** The result is only valid if the reader has reached the entry's end. */
  read(reader: FieldReader): Entry | undefined;
}

/** The tags of work.proto: `(field number << 3) | wire type`. */
const tag = {
  entry: 0x0a,
  command: { add: 0x12, credit: 0x10, settle: 0x1a },
  event: { added: 0x12, outcome: 0x22, item: 0x12 },
  add: {
    number: 0x08,
    request: 0x12,
    confirmedThrough: 0x20,
    idempotencyKey: 0x2a,
    orderingKey: 0x32,
    priority: 0x38,
    delayMs: 0x40,
    deadlineMs: 0x48,
    traceparent: 0x52,
    fairnessKey: 0x5a,
    uniqueKey: 0x62,
  },
  added: { number: 0x08, ticket: 0x12 },
  outcome: { number: 0x08, ticket: 0x12, run: 0x18, provider: 0x22, result: 0x2a },
  settle: { delivery: 0x08, complete: 0x12 },
  item: {
    delivery: 0x08,
    ticket: 0x12,
    attempt: 0x18,
    request: 0x22,
    deadlineMs: 0x28,
    traceparent: 0x32,
  },
} as const;

/** A longer batch goes to the generated codec, which limits the values before it decodes them. */
const maxEntries = 1_000;

/** Tries the fast path first, and falls back to the generated codec. */
export function withFastPath<Entry>(
  fast: EntryCodec<Entry>,
  generated: BatchCodec<Entry>,
): BatchCodec<Entry> {
  return {
    encode: (entries) => encodeBatch(fast, entries) ?? generated.encode(entries),
    decode: (bytes) => decodeBatch(fast, bytes) ?? generated.decode(bytes),
  };
}

function encodeBatch<Entry>(codec: EntryCodec<Entry>, entries: Entry[]): Uint8Array | undefined {
  const sizes = entries.map((entry) => codec.sizeOf(entry));
  const sizeBytes = sizes.reduce((sum, size) => sum + nestedSize(size), 0);
  if (Number.isNaN(sizeBytes)) return undefined;
  const writer = new FieldWriter(sizeBytes);
  for (const [index, entry] of entries.entries()) {
    writer.head(tag.entry, sizes[index] ?? 0);
    codec.write(writer, entry);
  }
  return writer.bytes;
}

function decodeBatch<Entry>(codec: EntryCodec<Entry>, bytes: Uint8Array): Entry[] | undefined {
  const reader = new FieldReader(bytes);
  const entries: Entry[] = [];
  while (entries.length < maxEntries && reader.chunk(tag.entry)) {
    const { end } = reader;
    const entry = codec.read(reader);
    if (entry === undefined || reader.at !== end) return undefined;
    entries.push(entry);
    reader.end = bytes.length;
  }
  return reader.done ? entries : undefined;
}

/** `add`, unless it is a repeat. */
export const produceCommands: EntryCodec<ProduceCommand> = {
  sizeOf: ({ kind }) => (kind.case === "add" ? nestedSize(addSize(kind.value)) : NaN),
  write(writer, { kind }) {
    if (kind.case !== "add") return;
    const add = kind.value;
    writer.head(tag.command.add, addSize(add));
    writer.number(tag.add.number, Number(add.number));
    writer.chunk(tag.add.request, add.request);
    writer.number(tag.add.confirmedThrough, Number(add.confirmedThrough));
    writer.ascii(tag.add.idempotencyKey, add.idempotencyKey ?? "");
    writer.ascii(tag.add.orderingKey, add.orderingKey ?? "");
    if (add.priority !== undefined) writer.head(tag.add.priority, add.priority);
    if (add.delayMs !== undefined) writer.head(tag.add.delayMs, add.delayMs);
    if (add.deadlineMs !== undefined) writer.head(tag.add.deadlineMs, add.deadlineMs);
    writer.ascii(tag.add.traceparent, add.traceparent ?? "");
    writer.ascii(tag.add.fairnessKey, add.fairnessKey ?? "");
    writer.ascii(tag.add.uniqueKey, add.uniqueKey ?? "");
  },
  read(reader) {
    if (!reader.chunk(tag.command.add)) return undefined;
    const value: Add = {
      $typeName: "spillway.app.v1.Add",
      number: BigInt(reader.number(tag.add.number)),
      request: reader.payload(tag.add.request),
      repeat: false,
      confirmedThrough: BigInt(reader.number(tag.add.confirmedThrough)),
      idempotencyKey: reader.ascii(tag.add.idempotencyKey) || undefined,
      orderingKey: reader.ascii(tag.add.orderingKey) || undefined,
      priority: reader.optionalNumber(tag.add.priority),
      delayMs: reader.optionalNumber(tag.add.delayMs),
      deadlineMs: reader.optionalNumber(tag.add.deadlineMs),
      traceparent: reader.ascii(tag.add.traceparent) || undefined,
      fairnessKey: reader.ascii(tag.add.fairnessKey) || undefined,
      uniqueKey: reader.ascii(tag.add.uniqueKey) || undefined,
    };
    return { $typeName: "spillway.app.v1.ProduceCommand", kind: { case: "add", value } };
  },
};

function addSize(add: Add): number {
  if (add.repeat) return NaN;
  return (
    numberSize(Number(add.number)) +
    chunkFieldSize(add.request.length) +
    numberSize(Number(add.confirmedThrough)) +
    optionalTextSize(add.idempotencyKey) +
    optionalTextSize(add.orderingKey) +
    optionalNumberSize(add.priority) +
    optionalNumberSize(add.delayMs) +
    optionalNumberSize(add.deadlineMs) +
    optionalTextSize(add.traceparent) +
    optionalTextSize(add.fairnessKey) +
    optionalTextSize(add.uniqueKey)
  );
}

/** `added`, and `outcome` with a result. */
export const produceEvents: EntryCodec<ProduceEvent> = {
  sizeOf: ({ kind }) => nestedSize(produceEventSize(kind)),
  write(writer, { kind }) {
    if (kind.case === "added") {
      writer.head(tag.event.added, produceEventSize(kind));
      writer.number(tag.added.number, Number(kind.value.number));
      writer.ascii(tag.added.ticket, kind.value.ticket);
    } else if (kind.case === "outcome" && kind.value.kind.case === "result") {
      writer.head(tag.event.outcome, produceEventSize(kind));
      writer.number(tag.outcome.number, Number(kind.value.number));
      writer.ascii(tag.outcome.ticket, kind.value.ticket);
      writer.number(tag.outcome.run, kind.value.run);
      writer.ascii(tag.outcome.provider, kind.value.provider);
      writer.oneofChunk(tag.outcome.result, kind.value.kind.value);
    }
  },
  read(reader) {
    const $typeName = "spillway.app.v1.ProduceEvent";
    if (reader.chunk(tag.event.added)) {
      const value = {
        $typeName: "spillway.app.v1.Added",
        number: BigInt(reader.number(tag.added.number)),
        ticket: reader.ascii(tag.added.ticket),
      } as const;
      return { $typeName, kind: { case: "added", value } };
    }
    if (!reader.chunk(tag.event.outcome)) return undefined;
    const number = BigInt(reader.number(tag.outcome.number));
    const ticket = reader.ascii(tag.outcome.ticket);
    const run = reader.number(tag.outcome.run);
    const provider = reader.ascii(tag.outcome.provider);
    const result = reader.oneofPayload(tag.outcome.result);
    if (result === undefined) return undefined;
    const kind = { case: "result", value: result } as const;
    const value = {
      $typeName: "spillway.app.v1.Outcome",
      number,
      ticket,
      run,
      provider,
      kind,
    } as const;
    return { $typeName, kind: { case: "outcome", value } };
  },
};

function produceEventSize(kind: ProduceEvent["kind"]): number {
  if (kind.case === "added")
    return numberSize(Number(kind.value.number)) + textSize(kind.value.ticket);
  if (kind.case !== "outcome" || kind.value.kind.case !== "result") return NaN;
  const { number, ticket, run, provider } = kind.value;
  return (
    numberSize(Number(number)) +
    textSize(ticket) +
    numberSize(run) +
    textSize(provider) +
    nestedSize(kind.value.kind.value.length)
  );
}

/** `credit`, and `settle` with a result. */
export const workCommands: EntryCodec<WorkCommand> = {
  sizeOf: ({ kind }) =>
    kind.case === "credit" ? optionalNumberSize(kind.value) : nestedSize(settleSize(kind)),
  write(writer, { kind }) {
    if (kind.case === "credit") writer.head(tag.command.credit, kind.value);
    else if (kind.case === "settle" && kind.value.kind.case === "complete") {
      writer.head(tag.command.settle, settleSize(kind));
      writer.number(tag.settle.delivery, Number(kind.value.delivery));
      writer.oneofChunk(tag.settle.complete, kind.value.kind.value);
    }
  },
  read(reader) {
    const $typeName = "spillway.app.v1.WorkCommand";
    const credit = reader.optionalNumber(tag.command.credit);
    if (credit !== undefined) return { $typeName, kind: { case: "credit", value: credit } };
    if (!reader.chunk(tag.command.settle)) return undefined;
    const delivery = BigInt(reader.number(tag.settle.delivery));
    const result = reader.oneofPayload(tag.settle.complete);
    if (result === undefined) return undefined;
    const kind = { case: "complete", value: result } as const;
    const value = { $typeName: "spillway.app.v1.Settle", delivery, kind } as const;
    return { $typeName, kind: { case: "settle", value } };
  },
};

function settleSize(kind: WorkCommand["kind"]): number {
  if (kind.case !== "settle" || kind.value.kind.case !== "complete") return NaN;
  return numberSize(Number(kind.value.delivery)) + nestedSize(kind.value.kind.value.length);
}

/** `item`. */
export const workEvents: EntryCodec<WorkEvent> = {
  sizeOf: ({ kind }) => nestedSize(itemSize(kind)),
  write(writer, { kind }) {
    if (kind.case !== "item") return;
    const item = kind.value;
    writer.head(tag.event.item, itemSize(kind));
    writer.number(tag.item.delivery, Number(item.delivery));
    writer.ascii(tag.item.ticket, item.ticket);
    writer.number(tag.item.attempt, item.attempt);
    writer.chunk(tag.item.request, item.request);
    if (item.deadlineMs !== undefined) writer.head(tag.item.deadlineMs, item.deadlineMs);
    writer.ascii(tag.item.traceparent, item.traceparent ?? "");
  },
  read(reader) {
    if (!reader.chunk(tag.event.item)) return undefined;
    const value = {
      $typeName: "spillway.app.v1.Item",
      delivery: BigInt(reader.number(tag.item.delivery)),
      ticket: reader.ascii(tag.item.ticket),
      attempt: reader.number(tag.item.attempt),
      request: reader.payload(tag.item.request),
      deadlineMs: reader.optionalNumber(tag.item.deadlineMs),
      traceparent: reader.ascii(tag.item.traceparent) || undefined,
    } as const;
    return { $typeName: "spillway.app.v1.WorkEvent", kind: { case: "item", value } };
  },
};

function itemSize(kind: WorkEvent["kind"]): number {
  if (kind.case !== "item") return NaN;
  const item = kind.value;
  return (
    numberSize(Number(item.delivery)) +
    textSize(item.ticket) +
    numberSize(item.attempt) +
    chunkFieldSize(item.request.length) +
    optionalNumberSize(item.deadlineMs) +
    optionalTextSize(item.traceparent)
  );
}

/** A tag, a length, and that many bytes. NaN stays NaN. */
function nestedSize(sizeBytes: number): number {
  return 1 + varintSize(sizeBytes) + sizeBytes;
}

function numberSize(value: number): number {
  return isUint32(value) ? numberFieldSize(value) : NaN;
}

function optionalNumberSize(value: number | undefined): number {
  if (value === undefined) return 0;
  return isUint32(value) ? 1 + varintSize(value) : NaN;
}

function textSize(text: string): number {
  return isAscii(text) ? chunkFieldSize(text.length) : NaN;
}

function optionalTextSize(text: string | undefined): number {
  if (text === undefined) return 0;
  return text === "" ? NaN : textSize(text);
}
