/** Encodes, decodes and validates the messages between the queues of one Demand. */
import { create, type JsonObject, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import {
  type Described,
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
import {
  itemStates,
  largestPayloadBytes,
  maxErrorChars,
  isTicket,
  countErrorChars,
} from "../engine/index.ts";
import { reasonCodes } from "../http/reason-code.ts";
import type { DemandView, ExplanationView } from "../work-service.ts";
import { tryDecode } from "./try-decode.ts";
import { decodeToQueue, encodeHotRecords } from "./record-codec.ts";
import { workMessageLimits } from "./work-messages.ts";

/** A request, without its number. */
export type QueueRequest = NonNullable<MessageInitShape<typeof ToQueueSchema>["kind"]>;

/** A response, without the number of its request. */
export type QueueResponse = NonNullable<MessageInitShape<typeof FromQueueSchema>["kind"]>;

/** @returns bytes that the caller owns. */
export function encodeRequest(call: number, kind: QueueRequest): Uint8Array {
  const message = create(ToQueueSchema, { call: BigInt(call), kind });
  return encodeHotRecords(message) ?? toBinary(ToQueueSchema, message);
}

/** @returns bytes that the caller owns. */
export function encodeResponse(call: bigint, kind: QueueResponse): Uint8Array {
  return toBinary(FromQueueSchema, create(FromQueueSchema, { call, kind }));
}

/** @returns undefined if the request is malformed or has values out of range. */
export function decodeRequest(bytes: Uint8Array): ToQueue | undefined {
  const message = decodeToQueue(bytes);
  const { kind } = message ?? {};
  const isValid =
    (kind?.case !== "records" || kind.value.records.every(isValidRecord)) &&
    (kind?.case !== "give" || kind.value.leases.every(isValidLease));
  return isValid ? message : undefined;
}

/** Longer than any item lives: 300 years. */
const maxTimeMs = 1e13;
/** No real item has this many deliveries or attempts. */
const maxCount = 2 ** 31;
/** The limit of an item's other strings, in characters. */
const maxTextLength = 256;

function isTime(ms: number): boolean {
  return Math.abs(ms) < maxTimeMs;
}

/** A larger value is rounded when it becomes a number, and may then no longer fit its field. */
function isSafeInteger(value: bigint): boolean {
  return value <= BigInt(Number.MAX_SAFE_INTEGER);
}

function isValidLease({ nodeId, incarnation, capability, runningMs = 0 }: RunningLease): boolean {
  const isShort = Math.max(nodeId.length, capability.length) <= workMessageLimits.nameLength;
  return isShort && isSafeInteger(incarnation) && isTime(runningMs);
}

function hasValidTimes(attempt: Pick<Item, "startedMsAgo" | "durationMs">): boolean {
  return isTime(attempt.startedMsAgo) && isTime(attempt.durationMs);
}

function isValidReceipt({ number, ticket }: Receipt): boolean {
  return Number.isSafeInteger(number) && isTicket(ticket);
}

function isValidRecord({ sequence, item }: QueueRecord): boolean {
  return isSafeInteger(sequence) && (item === undefined || isValidItem(item));
}

/**
 * Whether the item can be sent on to other pods and to workers. There, an oversized message would
 * close the connection, and an invalid ticket the channel.
 */
function canBeForwarded(item: Item): boolean {
  const { ticket, state, digest, traceparent, submitter, orderingKey, idempotencyKey } = item;
  const strings = [state, digest, traceparent, item.producerId, item.worker, item.schedule];
  const keys = [submitter, orderingKey, idempotencyKey, item.fairnessKey, item.uniqueKey];
  const { kind } = item.outcome ?? {};
  const resultBytes = kind?.case === "result" ? kind.value.length : 0;
  return (
    isTicket(ticket) &&
    (item.receiptFor === "" || isTicket(item.receiptFor)) &&
    strings.every((text = "") => text.length <= maxTextLength) &&
    // A character may be a surrogate pair.
    keys.every((key = "") => key.length <= 2 * maxKeyLength) &&
    countErrorChars(item) <= maxErrorChars &&
    Math.max(item.request.length, resultBytes) <= largestPayloadBytes
  );
}

/**
 * The engine needs times that can be reached and counters that can grow. The API needs valid dates.
 */
function isValidItem(item: Item): boolean {
  const { createdMsAgo, readyInMs, readyMsAgo, deadlineInMs = 0, lifetimeMs = 0 } = item;
  const saidMsAgo = item.progress?.saidMsAgo ?? 0;
  const times = [createdMsAgo, readyInMs, readyMsAgo, deadlineInMs, lifetimeMs, saidMsAgo];
  const counts = [item.delivery, item.acquired, item.failed, item.interrupted, item.run];
  const areNumbersValid =
    times.every(isTime) &&
    hasValidTimes(item) &&
    item.errors.every(hasValidTimes) &&
    counts.every((it) => it < maxCount) &&
    isTime(item.scheduleEpochMs ?? 0) &&
    Number.isSafeInteger(item.skippedTimes ?? 0) &&
    Number.isSafeInteger(item.addedTimes ?? 0) &&
    Number.isSafeInteger(item.position) &&
    Number.isSafeInteger(item.addNumber);
  return areNumbersValid && canBeForwarded(item);
}

/** @returns undefined if the response is malformed or has values out of range. */
export function decodeResponse(bytes: Uint8Array): FromQueue | undefined {
  const message = tryDecode(FromQueueSchema, bytes.slice());
  const { kind } = message ?? {};
  const isValid =
    (kind?.case !== "item" || isValidItem(kind.value)) &&
    (kind?.case !== "page" || kind.value.items.every(isValidItem)) &&
    (kind?.case !== "receipts" || kind.value.receipts.every(isValidReceipt)) &&
    (kind?.case !== "offered" || isTime(kind.value.runningMs)) &&
    (kind?.case !== "taken" ||
      kind.value.leases.every(({ toSequence }) => isSafeInteger(toSequence)));
  return isValid ? message : undefined;
}

export function explanationResponse({ state, reasons }: ExplanationView): QueueResponse {
  const encoded = reasons.map(({ code, message, facts }) => ({
    code,
    message,
    facts: { ...facts },
  }));
  return { case: "explained", value: { state, reasons: encoded } };
}

/**
 * @param nodeId the pod that has sent the explanation.
 * @returns undefined if this version does not know the state. Unknown reasons are left out.
 */
export function explanationOf(
  { state, reasons }: Explained,
  nodeId: string,
): ExplanationView | undefined {
  const known = itemStates.find((it) => it === state);
  if (known === undefined) return undefined;
  const decoded = reasons.flatMap(({ code, message, facts = {} }) => {
    const knownCode = reasonCodes.find((it) => it === code);
    return knownCode === undefined ? [] : [{ code: knownCode, message, facts: scalarFacts(facts) }];
  });
  return { state: known, nodeId, reasons: decoded };
}

function scalarFacts(facts: JsonObject): ExplanationView["reasons"][number]["facts"] {
  const entries = Object.entries(facts).flatMap(([name, fact]) =>
    fact === null || typeof fact === "object" ? [] : [[name, fact] as const],
  );
  return Object.fromEntries(entries);
}

/** @returns undefined for an empty code, which means that the pod does not have the item. */
export function refusalOf({ code, detail, retryAfterMs, fieldPath }: Refused): Refusal | undefined {
  if (code === "") return undefined;
  const retry = retryAfterMs === undefined ? {} : { retryAfterMs };
  return {
    code: isProblem(code) ? code : "INTERNAL",
    detail,
    ...retry,
    ...(fieldPath && { fieldPath }),
  };
}

/** @returns undefined unless it is the view of a primary. The route's schema checks the rest. */
export function describedView({ json }: Described): DemandView | undefined {
  try {
    const view = JSON.parse(json) as DemandView;
    return view.replication?.role === "primary" ? view : undefined;
  } catch {
    return undefined;
  }
}

function isProblem(code: string): code is ProblemCode {
  return Object.hasOwn(problemStatus, code);
}
