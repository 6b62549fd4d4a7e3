/**
 * A sleep, a snooze and a tenant's pause may last 366 days, but their fields have 32 bits, which
 * end at 49 days. So each has a second field for longer times. An older reader knows only the
 * first, and ends the wait early, whereas a wider type would wrap around there.
 */
import { maxDelayMs, maxDurationMs } from "../core/limits.ts";
import type { WorkRefusal } from "../core/refusal.ts";

const maxUint32 = 2 ** 32 - 1;

/** @returns the values of both fields. */
export function splitWait(durationMs: number): [shortMs: number, longMs: bigint | undefined] {
  const wholeMs = Math.max(0, Math.ceil(durationMs) || 0);
  if (wholeMs <= maxUint32) return [wholeMs, undefined];
  return [maxUint32, BigInt(Math.min(wholeMs, Number.MAX_SAFE_INTEGER))];
}

/** @returns why a wait is too long, or undefined. */
export function validateWait(field: string, durationMs = 0): WorkRefusal | undefined {
  if (!(durationMs > maxDelayMs)) return undefined;
  const detail =
    `${field} is ${durationMs} ms, but may be ${maxDelayMs} ms (366 days) at most. Use a ` +
    "shorter time, and wait again when the job returns.";
  return { code: "INVALID_ARGUMENT", detail, bound: maxDelayMs, value: durationMs };
}

/** @returns why a worker's pause of the Demand is too long, or undefined. */
export function validateDemandPause(field: string, durationMs = 0): WorkRefusal | undefined {
  if (!(durationMs > maxDurationMs)) return undefined;
  const detail =
    `${field} is ${durationMs} ms, but may be ${maxDurationMs} ms (7 days) at most. Use a ` +
    "shorter time, and pause again when the job returns.";
  return { code: "INVALID_ARGUMENT", detail, bound: maxDurationMs, value: durationMs };
}
