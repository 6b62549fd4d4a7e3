/** Encodes and validates the records of items. */
import { itemCodec } from "../../../proto/gen/codecs/queues-queues.ts";
import {
  type Debounce,
  type Item,
  type ItemInfo,
  type Record as QueueRecord,
  type RunningLease,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { maxKeyLength } from "../../../runtime/pure/item-key.ts";
import { batchLimits } from "../core/batch-id.ts";
import { countErrorChars } from "../items/item-attempts.ts";
import { largestPayloadBytes, maxErrorChars } from "../core/limits.ts";
import { isTicket } from "../core/ticket.ts";
import { workMessageLimits } from "./work-messages.ts";

/** @returns bytes that the caller owns. */
export function encodeItem(item: Item): Uint8Array {
  return itemCodec.encode(item);
}

/** Longer than any item lives: 300 years. */
const maxTimeMs = 1e13;
/** No real item has this many deliveries or attempts. */
const maxCount = 2 ** 31;
/** The limit of an item's other strings, in characters. */
const maxTextLength = 256;

export function isTime(ms: number): boolean {
  return Math.abs(ms) < maxTimeMs;
}

/** A sequence, a tick or the like: a whole number that can still grow for a lifetime. */
export function isCounter(value: number): boolean {
  return Number.isInteger(value) && value >= 0 && value <= 2 ** 52;
}

function isValidLease({ nodeId, incarnation, capability, runningMs = 0 }: RunningLease): boolean {
  const isShort = Math.max(nodeId.length, capability.length) <= workMessageLimits.nameLength;
  return isShort && isCounter(Number(incarnation)) && isTime(runningMs);
}

function isValidDebounce({ longestMs, firstMsAgo, delayMs, changedMsAgo }: Debounce): boolean {
  return [longestMs, firstMsAgo, delayMs, changedMsAgo].every(isTime);
}

function hasValidTimes(attempt: Pick<Item, "startedMsAgo" | "durationMs">): boolean {
  return isTime(attempt.startedMsAgo) && isTime(attempt.durationMs);
}

/** No option is longer than a key, whose characters may be surrogate pairs. */
function isValidOption(value: unknown): boolean {
  if (typeof value === "string") return value.length <= 2 * maxKeyLength;
  return typeof value !== "number" || isTime(value);
}

export function isValidRecord({ sequence, item }: QueueRecord): boolean {
  return isCounter(Number(sequence)) && (item === undefined || isValidItem(item));
}

/**
 * Whether the item can be sent on to other pods and to workers. There, an oversized message would
 * close the connection, and an invalid ticket the channel.
 */
function canBeForwarded(item: Item): boolean {
  const { ticket, state, digest, producerId, worker, schedule, batch, options } = item;
  const strings = [state, digest, producerId, worker, schedule];
  const { kind } = item.outcome ?? {};
  const resultBytes = kind?.case === "result" ? kind.value.length : 0;
  return (
    isTicket(ticket) &&
    (item.receiptFor === "" || isTicket(item.receiptFor)) &&
    strings.every((text = "") => text.length <= maxTextLength) &&
    isValidOption(batch) &&
    (options === undefined || Object.values(options).every(isValidOption)) &&
    countErrorChars(item) <= maxErrorChars &&
    (item.batchState?.cursor?.length ?? 0) <= batchLimits.cursorLength &&
    Math.max(item.request.length + (item.checkpoint?.data.length ?? 0), resultBytes) <=
      largestPayloadBytes
  );
}

/** The engine needs times that can be reached and counters that can grow. */
function isValidItem(item: Item): boolean {
  const { createdMsAgo, readyInMs, readyMsAgo, deadlineInMs = 0, lifetimeMs = 0 } = item;
  const times = [createdMsAgo, readyInMs, readyMsAgo, deadlineInMs, lifetimeMs];
  const counts = [item.delivery, item.acquired, item.failed, item.interrupted, item.run];
  const areNumbersValid =
    times.every(isTime) &&
    hasValidTimes(item) &&
    item.errors.every(hasValidTimes) &&
    counts.every((it) => it < maxCount) &&
    (item.holds ?? 0) < maxCount &&
    isTime(item.createdEpochMs ?? 0) &&
    isTime(item.scheduleEpochMs ?? 0) &&
    isTime(item.rewoundFromEpochMs ?? 0) &&
    (item.debounce === undefined || isValidDebounce(item.debounce)) &&
    isTime(item.endedMsAgo ?? 0) &&
    isTime(item.checkpoint?.savedMsAgo ?? 0) &&
    isCounter(item.outcomeNumber ?? 0) &&
    (item.lease === undefined || isValidLease(item.lease)) &&
    Number.isSafeInteger(item.skippedTimes ?? 0) &&
    Number.isSafeInteger(item.addedTimes ?? 0) &&
    Number.isSafeInteger(item.position) &&
    Number.isSafeInteger(item.addNumber);
  return areNumbersValid && canBeForwarded(item);
}

const noErrors: Item["errors"] = [];

/** The API needs valid dates, and errors of a bounded size. */
export function isValidInfo(item: ItemInfo): boolean {
  const { progress, details, outcome } = item;
  const errors = details?.errors ?? noErrors;
  return (
    isTicket(item.ticket) &&
    isTime(item.createdMsAgo) &&
    isTime(item.createdEpochMs ?? 0) &&
    isCounter(item.sequence ?? 0) &&
    isTime(progress?.reportedMsAgo ?? 0) &&
    countErrorChars({ errors, outcome }) <= maxErrorChars &&
    (details === undefined ||
      (details.worker.length <= maxTextLength && [details, ...errors].every(hasValidTimes)))
  );
}
