/** What pods of one Demand say to each other about items, as bytes. */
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

/** An answer, without the number of its request. */
export type QueueAnswer = NonNullable<MessageInitShape<typeof FromQueueSchema>["kind"]>;

/** @returns bytes that nobody else holds. */
export function bytesOfCall(call: number, kind: QueueCall): Uint8Array {
  const message = create(ToQueueSchema, { call: BigInt(call), kind });
  return encodeHotRecords(message) ?? toBinary(ToQueueSchema, message);
}

/** @returns bytes that nobody else holds. */
export function bytesOfAnswer(call: bigint, kind: QueueAnswer): Uint8Array {
  return toBinary(FromQueueSchema, create(FromQueueSchema, { call, kind }));
}

/** @returns undefined when the bytes are no request, or name impossible numbers. */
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
/** Deliveries and attempts that no item has. */
const mostCounted = 2 ** 31;
/** Of a key, characters. */
const maxTextLength = 256;

function isTime(ms: number): boolean {
  return Math.abs(ms) < longestMs;
}

/** Larger ones change as numbers, and may be too large for a message then. */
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
 * What is told of an item goes on to other pods and to who works on it: there a message that is too
 * large ends the session, and a ticket that is none the link.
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

/** An engine relies on times that come, and numbers that can grow; the API on dates. */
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

/** @returns undefined when the bytes are no answer, or name impossible numbers. */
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

/** Why an item is where it is, as a message. */
export function explainedOf({ state, reasons }: ExplanationView): QueueAnswer {
  const told = reasons.map(({ code, message, facts }) => ({ code, message, facts: { ...facts } }));
  return { case: "explained", value: { state, reasons: told } };
}

/** @returns undefined when it says nothing that this version knows. */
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

/** @returns undefined: the item is not there. */
export function refusalOf({ code, detail, retryAfterMs }: Refused): Refusal | undefined {
  if (code === "") return undefined;
  const retry = retryAfterMs === undefined ? {} : { retryAfterMs };
  return { code: isProblem(code) ? code : "INTERNAL", detail, ...retry };
}

function isProblem(code: string): code is ProblemCode {
  return Object.hasOwn(problemStatus, code);
}
