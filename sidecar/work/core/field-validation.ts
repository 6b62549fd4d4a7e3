/** Validates single fields of adds and calls. Each function returns undefined for a valid one. */
import { maxKeyLength, validateKey } from "../../../runtime/pure/job-key.ts";
import { batchLimits, parseBatchId } from "./batch-id.ts";
import type { WorkRefusal } from "./refusal.ts";

/** The most job ids that a filter may name. */
export const maxFilterIds = 1_000;

/** The most tokens that one attempt may take from a rate. */
export const maxCost = 1_000_000_000;

export function validateNumber(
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

/** A cost may have a fraction, because it is often an estimate such as a length divided by four. */
export function validateCost(field: string, cost: number | undefined): WorkRefusal | undefined {
  if (cost === undefined || (Number.isFinite(cost) && cost >= 0 && cost <= maxCost)) {
    return undefined;
  }
  const detail = `${field} is ${String(cost)}. It must be a number from 0 to ${maxCost}.`;
  return { code: "INVALID_ARGUMENT", detail, bound: cost < 0 ? 0 : maxCost };
}

export function validateString(field: string, value: string | undefined): WorkRefusal | undefined {
  const refusal = invalid(validateKey(field, value));
  if (refusal === undefined) return undefined;
  const { length } = Array.from(value ?? "");
  return length > maxKeyLength ? { ...refusal, bound: maxKeyLength, value: length } : refusal;
}

export function invalid(detail: string | undefined): WorkRefusal | undefined {
  return detail === undefined ? undefined : { code: "INVALID_ARGUMENT", detail };
}

export function validateBatchId(id: string): WorkRefusal | undefined {
  if (parseBatchId(id) !== undefined) return undefined;
  const { levels, idLength } = batchLimits;
  return invalid(
    `This is not the id of a batch. It is LEVEL.JOB_ID.GENERATION.NAME, with a level from 1 to ` +
      `${String(levels)}, and at most ${String(idLength)} ASCII characters.`,
  );
}
