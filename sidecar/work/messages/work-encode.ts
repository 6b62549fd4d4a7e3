/**
 * Hand-written encoders for the five messages that every item causes. The generated codec takes
 * several times as long. Both produce the same bytes, which a test checks. Unusual messages use the
 * generated codec.
 */
import type {
  Complete,
  Credit,
  Deliver,
  Delivery,
  Lease,
  Settled,
  Started,
  ToDemand,
  ToProvider,
} from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { varintSize } from "../../peers/transport/frames/frame.ts";
import { chunkFieldSize, FieldWriter, isAscii, isUint32, numberFieldSize } from "./field-writer.ts";

/** Field numbers and wire types of proto/spillway/work/v1/work.proto: `(number << 3) | type`. */
export const workTag = {
  toDemand: { credit: 0x12, started: 0x1a, complete: 0x22 },
  toProvider: { deliver: 0x2a, settled: 0x32 },
  lease: { sequence: 0x08, delivery: 0x10 },
  credit: { limit: 0x08, revision: 0x10 },
  started: { leases: 0x0a },
  complete: { lease: 0x0a, result: 0x12 },
  deliver: { items: 0x0a },
  delivery: {
    lease: 0x0a,
    ticket: 0x12,
    request: 0x1a,
    attempt: 0x20,
    deadlineMs: 0x28,
    traceparent: 0x32,
    contractTag: 0x38,
  },
  settled: { leases: 0x0a, status: 0x10, state: 0x1a },
} as const;

/** @returns undefined if the message needs the generated codec. */
export function encodeHotToDemand({ kind, $unknown }: ToDemand): Uint8Array | undefined {
  if ($unknown !== undefined) return undefined;
  switch (kind.case) {
    case "credit":
      return encodeCredit(kind.value);
    case "started":
      return encodeStarted(kind.value);
    case "complete":
      return encodeComplete(kind.value);
    default:
      return undefined;
  }
}

/** @returns undefined if the message needs the generated codec. */
export function encodeHotToProvider({ kind, $unknown }: ToProvider): Uint8Array | undefined {
  if ($unknown !== undefined) return undefined;
  switch (kind.case) {
    case "deliver":
      return encodeDeliver(kind.value);
    case "settled":
      return encodeSettled(kind.value);
    default:
      return undefined;
  }
}

function encodeCredit({ limit, revision, $unknown }: Credit): Uint8Array | undefined {
  const limitNumber = Number(limit);
  if ($unknown !== undefined || !isUint32(limitNumber) || !isUint32(revision)) return undefined;
  const writer = writerOf(
    workTag.toDemand.credit,
    numberFieldSize(limitNumber) + numberFieldSize(revision),
  );
  writer.number(workTag.credit.limit, limitNumber);
  writer.number(workTag.credit.revision, revision);
  return writer.bytes;
}

function encodeStarted({ leases, $unknown }: Started): Uint8Array | undefined {
  if ($unknown !== undefined || !leases.every(isPlainLease)) return undefined;
  const writer = writerOf(workTag.toDemand.started, leasesSize(leases));
  for (const lease of leases) writeLease(writer, workTag.started.leases, lease);
  return writer.bytes;
}

function encodeComplete({ lease, result, $unknown }: Complete): Uint8Array | undefined {
  if ($unknown !== undefined || !isPlainLease(lease)) return undefined;
  const writer = writerOf(
    workTag.toDemand.complete,
    2 + leaseSize(lease) + chunkFieldSize(result.length),
  );
  writeLease(writer, workTag.complete.lease, lease);
  writer.chunk(workTag.complete.result, result);
  return writer.bytes;
}

function encodeSettled({ leases, status, state, $unknown }: Settled): Uint8Array | undefined {
  const isUnusual = $unknown !== undefined || !leases.every(isPlainLease) || !isUint32(status);
  if (isUnusual || !isAscii(state)) return undefined;
  const writer = writerOf(
    workTag.toProvider.settled,
    leasesSize(leases) + numberFieldSize(status) + chunkFieldSize(state.length),
  );
  for (const lease of leases) writeLease(writer, workTag.settled.leases, lease);
  writer.number(workTag.settled.status, status);
  writer.ascii(workTag.settled.state, state);
  return writer.bytes;
}

function encodeDeliver({ items, $unknown }: Deliver): Uint8Array | undefined {
  if ($unknown !== undefined) return undefined;
  let sizeBytes = 0;
  const sizes: number[] = [];
  for (const item of items) {
    const size = deliverySize(item);
    if (size === undefined) return undefined;
    sizes.push(size);
    sizeBytes += 1 + varintSize(size) + size;
  }
  const writer = writerOf(workTag.toProvider.deliver, sizeBytes);
  for (const [index, item] of items.entries()) {
    writer.head(workTag.deliver.items, sizes[index] ?? 0);
    writeDelivery(writer, item);
  }
  return writer.bytes;
}

/** @returns the size without tag and length, or undefined if the item needs the generated codec. */
function deliverySize(item: Delivery): number | undefined {
  const { lease, ticket, request, attempt, deadlineMs = 0, traceparent, contractTag } = item;
  const isUnusual = item.$unknown !== undefined || !isPlainLease(lease) || !isUint32(attempt);
  if (isUnusual || !isUint32(deadlineMs) || !isAscii(ticket) || !isAscii(traceparent))
    return undefined;
  if (!isUint32(contractTag)) return undefined;
  const deadlineSize = item.deadlineMs === undefined ? 0 : 1 + varintSize(deadlineMs);
  return (
    2 +
    leaseSize(lease) +
    chunkFieldSize(ticket.length) +
    chunkFieldSize(request.length) +
    numberFieldSize(attempt) +
    deadlineSize +
    chunkFieldSize(traceparent.length) +
    numberFieldSize(contractTag)
  );
}

function writeDelivery(writer: FieldWriter, item: Delivery): void {
  if (item.lease !== undefined) writeLease(writer, workTag.delivery.lease, item.lease);
  writer.ascii(workTag.delivery.ticket, item.ticket);
  writer.chunk(workTag.delivery.request, item.request);
  writer.number(workTag.delivery.attempt, item.attempt);
  // This is the only field with explicit presence, so a zero is written too.
  if (item.deadlineMs !== undefined) writer.head(workTag.delivery.deadlineMs, item.deadlineMs);
  writer.ascii(workTag.delivery.traceparent, item.traceparent);
  writer.number(workTag.delivery.contractTag, item.contractTag);
}

/** Starts a message whose only field is its `kind`. */
function writerOf(kindTag: number, bodyBytes: number): FieldWriter {
  const writer = new FieldWriter(1 + varintSize(bodyBytes) + bodyBytes);
  writer.head(kindTag, bodyBytes);
  return writer;
}

function writeLease(writer: FieldWriter, tag: number, lease: Lease): void {
  writer.head(tag, leaseSize(lease));
  writer.number(workTag.lease.sequence, Number(lease.sequence));
  writer.number(workTag.lease.delivery, lease.delivery);
}

/** At most 12 bytes, so its length fits in one byte. */
function leaseSize({ sequence, delivery }: Lease): number {
  return numberFieldSize(Number(sequence)) + numberFieldSize(delivery);
}

/** The size of a list of leases, including their tags and lengths. */
function leasesSize(leases: readonly Lease[]): number {
  let sizeBytes = 0;
  for (const lease of leases) sizeBytes += 2 + leaseSize(lease);
  return sizeBytes;
}

function isPlainLease(lease: Lease | undefined): lease is Lease {
  if (lease === undefined || lease.$unknown !== undefined) return false;
  return isUint32(Number(lease.sequence)) && isUint32(lease.delivery);
}
