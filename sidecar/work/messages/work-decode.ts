/**
 * Hand-written decoders for the five messages that every item causes. They only accept what
 * work-encode.ts writes: known fields in order, each once, with minimal varints. Everything else
 * goes to the generated codec, which therefore defines what a peer may send.
 */
import type {
  Delivery,
  Lease,
  SettledStatus,
  ToDemand,
  ToProvider,
} from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { SlabAllocator } from "../../../runtime/pure/slab-allocator.ts";
import { FieldReader } from "./field-reader.ts";
import { workTag } from "./work-encode.ts";

/**
 * The limit of leases or items in one message. A longer list goes to the generated codec, which
 * checks the size of a message before it decodes it.
 */
export const maxEntries = 1_000;

/** @returns undefined if the message needs the generated codec. Payloads are copied to `slabs`. */
export function decodeHotToDemand(bytes: Uint8Array, slabs: SlabAllocator): ToDemand | undefined {
  const reader = new FieldReader(bytes, slabs);
  let kind: ToDemand["kind"] | undefined;
  if (reader.chunk(workTag.toDemand.started)) kind = readStarted(reader);
  else if (reader.chunk(workTag.toDemand.complete)) kind = readComplete(reader);
  else if (reader.chunk(workTag.toDemand.credit)) kind = readCredit(reader);
  if (kind === undefined || !reader.done) return undefined;
  return { $typeName: "spillway.work.v1.ToDemand", kind };
}

/** @returns undefined if the message needs the generated codec. Payloads are copied to `slabs`. */
export function decodeHotToProvider(
  bytes: Uint8Array,
  slabs: SlabAllocator,
): ToProvider | undefined {
  const reader = new FieldReader(bytes, slabs);
  let kind: ToProvider["kind"] | undefined;
  if (reader.chunk(workTag.toProvider.settled)) kind = readSettled(reader);
  else if (reader.chunk(workTag.toProvider.deliver)) kind = readDeliver(reader);
  if (kind === undefined || !reader.done) return undefined;
  return { $typeName: "spillway.work.v1.ToProvider", kind };
}

function readStarted(reader: FieldReader): ToDemand["kind"] {
  const leases = readLeases(reader, workTag.started.leases);
  return { case: "started", value: { $typeName: "spillway.work.v1.Started", leases } };
}

function readComplete(reader: FieldReader): ToDemand["kind"] | undefined {
  const lease = readLease(reader, workTag.complete.lease);
  if (lease === undefined) return undefined;
  const result = reader.payload(workTag.complete.result);
  return { case: "complete", value: { $typeName: "spillway.work.v1.Complete", lease, result } };
}

function readCredit(reader: FieldReader): ToDemand["kind"] {
  const limit = BigInt(reader.number(workTag.credit.limit));
  const revision = reader.number(workTag.credit.revision);
  return { case: "credit", value: { $typeName: "spillway.work.v1.Credit", limit, revision } };
}

function readSettled(reader: FieldReader): ToProvider["kind"] {
  const leases = readLeases(reader, workTag.settled.leases);
  const status = reader.number(workTag.settled.status) as SettledStatus;
  const state = reader.ascii(workTag.settled.state);
  const value = { $typeName: "spillway.work.v1.Settled", leases, status, state } as const;
  return { case: "settled", value };
}

function readDeliver(reader: FieldReader): ToProvider["kind"] | undefined {
  const items: Delivery[] = [];
  const { end } = reader;
  while (reader.at < end) {
    if (items.length === maxEntries || !reader.chunk(workTag.deliver.items)) return undefined;
    const item = readDelivery(reader);
    if (item === undefined || reader.at !== reader.end) return undefined;
    items.push(item);
    reader.end = end;
  }
  return { case: "deliver", value: { $typeName: "spillway.work.v1.Deliver", items } };
}

function readDelivery(reader: FieldReader): Delivery | undefined {
  const tag = workTag.delivery;
  const lease = readLease(reader, tag.lease);
  if (lease === undefined) return undefined;
  const ticket = reader.ascii(tag.ticket);
  const request = reader.payload(tag.request);
  const attempt = reader.number(tag.attempt);
  const hasDeadline = reader.next === tag.deadlineMs;
  const deadlineMs = hasDeadline ? reader.number(tag.deadlineMs, 0) : 0;
  const traceparent = reader.ascii(tag.traceparent);
  const contractTag = reader.number(tag.contractTag);
  const $typeName = "spillway.work.v1.Delivery";
  return hasDeadline
    ? { $typeName, lease, ticket, request, attempt, deadlineMs, traceparent, contractTag }
    : { $typeName, lease, ticket, request, attempt, traceparent, contractTag };
}

/** Reads consecutive leases, up to `maxEntries`. */
function readLeases(reader: FieldReader, tag: number): Lease[] {
  const leases: Lease[] = [];
  while (leases.length < maxEntries) {
    const lease = readLease(reader, tag);
    if (lease === undefined) break;
    leases.push(lease);
  }
  return leases;
}

/** @returns undefined if the next field is not a lease in the expected form. */
function readLease(reader: FieldReader, tag: number): Lease | undefined {
  const { at, end } = reader;
  if (!reader.chunk(tag)) return undefined;
  const sequence = BigInt(reader.number(workTag.lease.sequence));
  const delivery = reader.number(workTag.lease.delivery);
  const understood = reader.at === reader.end;
  reader.end = end;
  if (understood) return { $typeName: "spillway.work.v1.Lease", sequence, delivery };
  reader.at = at;
  return undefined;
}
