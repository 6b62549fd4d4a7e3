/** Validates the request and the options of an add. Each refusal names the field and its limit. */
import { formatDurationMs } from "../../../runtime/pure/duration-format.ts";
import { validateKey, maxKeyLength } from "../../../runtime/pure/item-key.ts";
import type { AddOptions, AddOrigin } from "./demand-events.ts";
import type { DemandOptions } from "../items/demand-options.ts";
import { maxDelayMs, maxDurationMs, maxEpochMs } from "../core/limits.ts";
import type { WorkRefusal } from "../core/refusal.ts";

export const defaultPriority = 4;

const maxProducerIdLength = 64;

/** @returns why the item is invalid, or undefined. Free capacity is not checked here. */
export function validateItem(
  request: Uint8Array,
  options: AddOptions,
  limits: DemandOptions["queue"],
): WorkRefusal | undefined {
  const maxBytes = Math.min(limits.maxPayloadBytes, limits.maxBytes);
  if (request.length > maxBytes) {
    return {
      code: "PAYLOAD_TOO_LARGE",
      detail: `The request has ${String(request.length)} bytes, but at most ${String(maxBytes)} are allowed. Send less.`,
      bound: maxBytes,
      value: request.length,
    };
  }
  return (
    validateNumber("priority", options.priority, 0, 9) ??
    (options.runAtEpochMs === undefined ? validateTimes(options) : validateRunAt(options)) ??
    validateString("idempotencyKey", options.idempotencyKey) ??
    validateString("orderingKey", options.orderingKey) ??
    validateString("fairnessKey", options.fairnessKey) ??
    validateString("uniqueKey", options.uniqueKey) ??
    validateKeyPair(options) ??
    validateString("traceparent", options.traceparent) ??
    validateString("submitter", options.submitter) ??
    (options.origin && validateOrigin(options.origin))
  );
}

/** What else an add must meet if the items of its queue are rows. */
export function validateRowOptions(
  options: AddOptions,
  nowEpochMs: number,
): WorkRefusal | undefined {
  const { uniqueKey, submitter, runAtEpochMs } = options;
  if (uniqueKey !== undefined || submitter !== undefined) {
    const what = uniqueKey === undefined ? "named producers or submitters" : "unique keys";
    const detail =
      `A Demand with durability Postgres has no ${what}. Leave it out, or use a Demand with ` +
      "durability Replicated.";
    return { code: "INVALID_ARGUMENT", detail };
  }
  if (runAtEpochMs === undefined || validateRunAt(options) !== undefined) return undefined;
  return validateTimes({ ...options, delayMs: Math.max(0, Math.ceil(runAtEpochMs - nowEpochMs)) });
}

/** `validateItem` leaves this out for an add with `runAt`, whose delay only the queue knows. */
export function validateTimes(options: AddOptions): WorkRefusal | undefined {
  const { delayMs, deadlineMs, runAtEpochMs } = options;
  const name = runAtEpochMs === undefined ? "delay" : "the time until runAt";
  return (
    validateDuration(name, delayMs, 0, maxDelayMs) ??
    validateDuration("deadline", deadlineMs, 1, (delayMs ?? 0) + maxDurationMs) ??
    validateDelay(name, options)
  );
}

function validateRunAt({ runAtEpochMs, delayMs }: AddOptions): WorkRefusal | undefined {
  if (delayMs === undefined) {
    return validateNumber("runAt in ms since 1970", runAtEpochMs, 0, maxEpochMs);
  }
  const detail = "An item cannot have both runAt and delay. Leave one out.";
  return { code: "INVALID_ARGUMENT", detail };
}

/** @returns why no receipt can be stored for the add, or undefined. */
function validateOrigin({ producerId, number }: AddOrigin): WorkRefusal | undefined {
  const { length } = producerId;
  return (
    validateNumber("The length of the producer's id", length, 1, maxProducerIdLength) ??
    validateNumber("The number of the add", number, 1, Number.MAX_SAFE_INTEGER)
  );
}

function validateNumber(
  field: string,
  value: number | undefined,
  min: number,
  max: number,
): WorkRefusal | undefined {
  if (value === undefined || (Number.isInteger(value) && value >= min && value <= max)) {
    return undefined;
  }
  return {
    code: "INVALID_ARGUMENT",
    detail: `${field} is ${String(value)}. It must be a whole number from ${String(min)} to ${String(max)}.`,
    bound: value < min ? min : max,
    value,
  };
}

function validateDuration(
  field: string,
  valueMs: number | undefined,
  minMs: number,
  maxMs: number,
): WorkRefusal | undefined {
  if (valueMs === undefined || !(valueMs > maxMs)) {
    return validateNumber(`${field} in ms`, valueMs, minMs, maxMs);
  }
  const [value, bound] = [formatDurationMs(valueMs), formatDurationMs(maxMs)];
  const detail = `${field} is ${value}. It may be ${bound} at most.`;
  return { code: "INVALID_ARGUMENT", detail, bound, value };
}

/** An item whose delay is not shorter than its deadline could only expire. */
function validateDelay(
  name: string,
  { delayMs = 0, deadlineMs }: AddOptions,
): WorkRefusal | undefined {
  if (deadlineMs === undefined || delayMs < deadlineMs) return undefined;
  const [value, bound] = [formatDurationMs(delayMs), formatDurationMs(deadlineMs)];
  const detail =
    `${name} is ${value} and deadline is ${bound}, so the item would expire before it could ` +
    "start. Both count from now. Use a deadline that is longer than the delay.";
  return { code: "INVALID_ARGUMENT", detail, bound, value };
}

/** A request that replaces an earlier one takes its place, and so would overtake others. */
function validateKeyPair({ uniqueKey, orderingKey }: AddOptions): WorkRefusal | undefined {
  if (uniqueKey === undefined || orderingKey === undefined) return undefined;
  const detail =
    "An item cannot have both uniqueKey and orderingKey, because a replaced request would " +
    "overtake others. Leave out orderingKey: items of one unique key run one at a time too.";
  return { code: "INVALID_ARGUMENT", detail };
}

function validateString(field: string, value: string | undefined): WorkRefusal | undefined {
  const detail = validateKey(field, value);
  return detail === undefined
    ? undefined
    : { code: "INVALID_ARGUMENT", detail, bound: maxKeyLength };
}
