/** The options of an item, and the checks that come before it is sent. */
import { types } from "node:util";
import { validateKey } from "../../../runtime/pure/item-key.ts";
import type { OptionTypes } from "../option-types.ts";
import type { SystemError } from "./outcome.ts";
import { validatePayloadSize } from "./work-backend.ts";

/** Options of an item. All durations are in ms from now. A key has 1 to 256 characters. */
export interface WorkItemOptions {
  /** Adds with the same key and request are one item, as long as the queue retains the key. */
  readonly idempotencyKey?: string;
  /** Items with the same key run one at a time, in the order of adding. */
  readonly orderingKey?: string;
  /** Within a priority, keys such as tenants take turns. Items without one share a key. */
  readonly fairnessKey?: string;
  /**
   * If an item with this key waits, also for a retry, the add gets its id, and replaces its
   * request, delay, deadline and trace context. Its priority and other keys stay.
   */
  readonly uniqueKey?: string;
  /** 0 to 9, and 9 is the most urgent. @default 4 */
  readonly priority?: number;
  /** The item does not start before this time has passed. At most 366 days. */
  readonly delayMs?: number;
  /** Instead of `delayMs`: when the item starts, within 366 days. A past time means at once. */
  readonly runAt?: Date;
  /** The item ends with `DEADLINE_EXCEEDED` after this time. At most 7 days more than its delay. */
  readonly deadlineMs?: number;
  /** W3C trace context for the worker. @default that of the active OpenTelemetry span */
  readonly traceparent?: string;
}

export const itemOptionTypes: OptionTypes<WorkItemOptions> = {
  idempotencyKey: "string",
  orderingKey: "string",
  fairnessKey: "string",
  uniqueKey: "string",
  priority: "number",
  delayMs: "number",
  runAt: "unchecked",
  deadlineMs: "number",
  traceparent: "string",
};

const maxUint32 = 2 ** 32 - 1;

/** Refuses what the protobuf message cannot represent. The queue validates the rest. */
export function validateAdd(
  request: Uint8Array,
  options: WorkItemOptions,
): SystemError | undefined {
  const tooLarge = validatePayloadSize(request);
  if (tooLarge !== undefined) return { code: "PAYLOAD_TOO_LARGE", message: tooLarge };
  const message =
    validateKey("idempotencyKey", options.idempotencyKey) ??
    validateKey("orderingKey", options.orderingKey) ??
    validateKey("fairnessKey", options.fairnessKey) ??
    validateKey("uniqueKey", options.uniqueKey) ??
    validateUint32("priority", options.priority, "a whole number from 0 to 9") ??
    validateMs("delayMs", options.delayMs, "0 to 366 days") ??
    validateRunAt(options.runAt) ??
    validateMs("deadlineMs", options.deadlineMs, "1 ms to 7 days more than the delay");
  return message === undefined ? undefined : { code: "INVALID_ARGUMENT", message };
}

function validateMs(name: string, ms: number | undefined, allowed: string): string | undefined {
  const fits = ms === undefined || (ms >= 0 && ms <= Number.MAX_SAFE_INTEGER);
  return fits ? undefined : `${name} is ${ms}. It must be ${allowed}.`;
}

function validateRunAt(runAt: Date | undefined): string | undefined {
  if (runAt === undefined || (types.isDate(runAt) && runAt.getTime() >= 0)) return undefined;
  return `runAt is ${String(runAt)}. It must be a valid Date, from 1970 on.`;
}

function validateUint32(
  name: string,
  value: number | undefined,
  allowed: string,
): string | undefined {
  const fits = value === undefined || (Number.isInteger(value) && value >= 0 && value <= maxUint32);
  return fits ? undefined : `${name} is ${value}. It must be ${allowed}.`;
}
