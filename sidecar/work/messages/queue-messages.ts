/** Encodes, decodes and validates the messages between the queues of one Demand. */
import { create, type JsonObject, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import {
  type Explained,
  type FromQueue,
  FromQueueSchema,
  type Item,
  type Receipt,
  type Record as QueueRecord,
  type Refused,
  type RunningLease,
  type ToQueue,
  ToQueueSchema,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { problemStatus, type ProblemCode, type Refusal } from "../../http/refusal.ts";
import { maxKeyLength } from "../../../runtime/pure/item-key.ts";
import { itemStates, largestPayloadBytes, mostWords, isTicket, wordsOf } from "../engine/index.ts";
import { reasonCodes } from "../http/reason-code.ts";
import type { ExplanationView } from "../work-service.ts";
import { messageOfBytes } from "./message-of-bytes.ts";
import { decodeCall, encodeHotRecords } from "./record-codec.ts";
import { workMessageLimits } from "./work-messages.ts";

/** A request, without its number. */
export type QueueCall = NonNullable<MessageInitShape<typeof ToQueueSchema>["kind"]>;

/** A response, without the number of its request. */
export type QueueAnswer = NonNullable<MessageInitShape<typeof FromQueueSchema>["kind"]>;

/** @returns bytes that the caller owns. */
export function bytesOfCall(call: number, kind: QueueCall): Uint8Array {
  const message = create(ToQueueSchema, { call: BigInt(call), kind });
  return encodeHotRecords(message) ?? toBinary(ToQueueSchema, message);
}

/** @returns bytes that the caller owns. */
export function bytesOfAnswer(call: bigint, kind: QueueAnswer): Uint8Array {
  return toBinary(FromQueueSchema, create(FromQueueSchema, { call, kind }));
}

/** @returns undefined if the request is malformed or has values out of range. */
export function callOfBytes(bytes: Uint8Array): ToQueue | undefined {
  const message = decodeCall(bytes);
  const { kind } = message ?? {};
  const isSane =
    (kind?.case !== "records" || kind.value.records.every(isSaneRecord)) &&
    (kind?.case !== "give" || kind.value.leases.every(isSaneLease));
  return isSane ? message : undefined;
}

/** Longer than any item lives: 300 years. */
const longestMs = 1e13;
/** No real item has this many deliveries or attempts. */
const mostCounted = 2 ** 31;
/** The limit of an item's other strings, in characters. */
const maxTextLength = 256;

function isTime(ms: number): boolean {
  return Math.abs(ms) < longestMs;
}

/** A larger value is rounded when it becomes a number, and may then no longer fit its field. */
function isSafe(told: bigint): boolean {
  return told <= BigInt(Number.MAX_SAFE_INTEGER);
}

function isSaneLease({ nodeId, incarnation, capability, runningMs = 0 }: RunningLease): boolean {
  const isShort = Math.max(nodeId.length, capability.length) <= workMessageLimits.nameLength;
  return isShort && isSafe(incarnation) && isTime(runningMs);
}

function isSaneReceipt({ number, ticket }: Receipt): boolean {
  return Number.isSafeInteger(number) && isTicket(ticket);
}

function isSaneRecord({ sequence, item }: QueueRecord): boolean {
  return isSafe(sequence) && (item === undefined || isSaneItem(item));
}

/**
 * Whether the item can be sent on to other pods and to workers. There, an oversized message would
 * close the connection, and an invalid ticket the channel.
 */
function canBeTold(item: Item): boolean {
  const { ticket, state, digest, traceparent, submitter, orderingKey, idempotencyKey } = item;
  const texts = [state, digest, traceparent, item.producerId];
  const keys = [submitter, orderingKey, idempotencyKey];
  const { kind } = item.outcome ?? {};
  const resultBytes = kind?.case === "result" ? kind.value.length : 0;
  return (
    isTicket(ticket) &&
    (item.receiptFor === "" || isTicket(item.receiptFor)) &&
    texts.every((text = "") => text.length <= maxTextLength) &&
    // A character may be a surrogate pair.
    keys.every((key = "") => key.length <= 2 * maxKeyLength) &&
    wordsOf(item) <= mostWords &&
    Math.max(item.request.length, resultBytes) <= largestPayloadBytes
  );
}

/**
 * The engine needs times that can be reached and counters that can grow. The API needs valid dates.
 */
function isSaneItem(item: Item): boolean {
  const { createdMsAgo, readyInMs, readyMsAgo, deadlineInMs = 0, lifetimeMs = 0 } = item;
  const saidMsAgo = item.progress?.saidMsAgo ?? 0;
  const times = [createdMsAgo, readyInMs, readyMsAgo, deadlineInMs, lifetimeMs, saidMsAgo];
  const counts = [item.delivery, item.acquired, item.failed, item.interrupted, item.run];
  const areNumbersSane =
    times.every(isTime) &&
    counts.every((it) => it < mostCounted) &&
    Number.isSafeInteger(item.position) &&
    Number.isSafeInteger(item.addNumber);
  return areNumbersSane && canBeTold(item);
}

/** @returns undefined if the response is malformed or has values out of range. */
export function answerOfBytes(bytes: Uint8Array): FromQueue | undefined {
  const message = messageOfBytes(FromQueueSchema, bytes.slice());
  const { kind } = message ?? {};
  const isSane =
    (kind?.case !== "item" || isSaneItem(kind.value)) &&
    (kind?.case !== "page" || kind.value.items.every(isSaneItem)) &&
    (kind?.case !== "receipts" || kind.value.receipts.every(isSaneReceipt)) &&
    (kind?.case !== "offered" || isTime(kind.value.runningMs)) &&
    (kind?.case !== "taken" || kind.value.leases.every(({ toSequence }) => isSafe(toSequence)));
  return isSane ? message : undefined;
}

export function explainedOf({ state, reasons }: ExplanationView): QueueAnswer {
  const told = reasons.map(({ code, message, facts }) => ({ code, message, facts: { ...facts } }));
  return { case: "explained", value: { state, reasons: told } };
}

/** @returns undefined if this version does not know the state. Unknown reasons are left out. */
export function explanationOf({ state, reasons }: Explained): ExplanationView | undefined {
  const known = itemStates.find((it) => it === state);
  if (known === undefined) return undefined;
  const told = reasons.flatMap(({ code, message, facts = {} }) => {
    const knownCode = reasonCodes.find((it) => it === code);
    return knownCode === undefined ? [] : [{ code: knownCode, message, facts: plain(facts) }];
  });
  return { state: known, reasons: told };
}

function plain(facts: JsonObject): ExplanationView["reasons"][number]["facts"] {
  const entries = Object.entries(facts).flatMap(([name, fact]) =>
    fact === null || typeof fact === "object" ? [] : [[name, fact] as const],
  );
  return Object.fromEntries(entries);
}

/** @returns undefined for an empty code, which means that the pod does not have the item. */
export function refusalOf({ code, detail, retryAfterMs }: Refused): Refusal | undefined {
  if (code === "") return undefined;
  const retry = retryAfterMs === undefined ? {} : { retryAfterMs };
  return { code: isProblem(code) ? code : "INTERNAL", detail, ...retry };
}

function isProblem(code: string): code is ProblemCode {
  return Object.hasOwn(problemStatus, code);
}
