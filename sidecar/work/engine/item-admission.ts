/** Validates the request and the options of an add. Each refusal names the field and its limit. */
import { formatDurationMs } from "../../../runtime/pure/duration-format.ts";
import { validateKey, maxKeyLength } from "../../../runtime/pure/item-key.ts";
import type { AddItemOptions, AddOrigin } from "./demand-events.ts";
import type { DemandOptions } from "./demand-options.ts";
import { maxDurationMs } from "./option-bound.ts";
import type { WorkRefusal } from "./refusal.ts";

export const defaultPriority = 4;

const maxProducerIdLength = 64;

/** @returns why the item is invalid, or undefined. Free capacity is not checked here. */
export function refuseItem(
  request: Uint8Array,
  options: AddItemOptions,
  bounds: DemandOptions["queue"],
): WorkRefusal | undefined {
  const largest = Math.min(bounds.maxPayloadBytes, bounds.maxBytes);
  if (request.length > largest) {
    return {
      code: "PAYLOAD_TOO_LARGE",
      detail: `The request has ${String(request.length)} bytes, but at most ${String(largest)} are allowed. Send less.`,
      bound: largest,
      value: request.length,
    };
  }
  return (
    refuseNumber("priority", options.priority, 0, 9) ??
    refuseDuration("delay", options.delayMs, 0) ??
    refuseDuration("deadline", options.deadlineMs, 1) ??
    refuseLateStart(options) ??
    refuseText("idempotencyKey", options.idempotencyKey) ??
    refuseText("orderingKey", options.orderingKey) ??
    refuseText("traceparent", options.traceparent) ??
    refuseText("submitter", options.submitter) ??
    (options.origin && refuseOrigin(options.origin))
  );
}

/** @returns why no receipt can be stored for the add, or undefined. */
export function refuseOrigin({ producerId, number }: AddOrigin): WorkRefusal | undefined {
  const { length } = producerId;
  return (
    refuseNumber("The length of the producer's id", length, 1, maxProducerIdLength) ??
    refuseNumber("The number of the add", number, 1, Number.MAX_SAFE_INTEGER)
  );
}

function refuseNumber(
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

function refuseDuration(
  field: string,
  valueMs: number | undefined,
  minMs: number,
): WorkRefusal | undefined {
  if (valueMs === undefined || !(valueMs > maxDurationMs)) {
    return refuseNumber(`${field} in ms`, valueMs, minMs, maxDurationMs);
  }
  const [value, bound] = [formatDurationMs(valueMs), formatDurationMs(maxDurationMs)];
  const detail = `${field} is ${value}. It may be ${bound} at most.`;
  return { code: "INVALID_ARGUMENT", detail, bound, value };
}

/** An item whose delay is not shorter than its deadline could only expire. */
function refuseLateStart({ delayMs = 0, deadlineMs }: AddItemOptions): WorkRefusal | undefined {
  if (deadlineMs === undefined || delayMs < deadlineMs) return undefined;
  const [value, bound] = [formatDurationMs(delayMs), formatDurationMs(deadlineMs)];
  const detail =
    `delay is ${value} and deadline is ${bound}, so the item would expire before it could ` +
    "start. Both count from now. Use a deadline that is longer than the delay.";
  return { code: "INVALID_ARGUMENT", detail, bound, value };
}

function refuseText(field: string, value: string | undefined): WorkRefusal | undefined {
  const detail = validateKey(field, value);
  return detail === undefined
    ? undefined
    : { code: "INVALID_ARGUMENT", detail, bound: maxKeyLength };
}
