/** The limits of a payload, and the error for one that breaks a rule. */
import { errorMessage } from "../../runtime/error-message.ts";

/** The only limits of a payload besides its size. docs/decisions/work.md has the measurements. */
export const payloadLimits = { maxDepth: 100, maxValues: 2_000_000 } as const;

/**
 * The limit on a payload's JSON, which repeats names and takes six bytes for a control character.
 */
export const maxJsonBytes = 64 * 1_048_576;

/** The message is the rule that is broken, one clause without a full stop. */
export class PayloadError extends Error {
  /** In JSON names, such as `.images[2].width`. It grows as the error propagates. */
  path = "";
}

/**
 * Adds a step to the front of the path of an error.
 * @param step the name of a field, an index, or the key of a map.
 */
export function errorAt(error: unknown, step: string | number | { key: string }): PayloadError {
  const located = error instanceof PayloadError ? error : new PayloadError(errorMessage(error));
  const key = typeof step === "object" ? JSON.stringify(truncate(step.key)) : step;
  located.path = `${typeof step === "string" ? `.${truncate(step)}` : `[${key}]`}${located.path}`;
  return located;
}

/** The refusal of an `Any` whose content cannot be converted. */
export function unknownTypeError(typeUrl: string): PayloadError {
  const name = truncate(typeUrl.slice(typeUrl.lastIndexOf("/") + 1));
  return new PayloadError(
    `is an Any of the type ${name}, which the files of the contract do not declare. ` +
      "Import its file into the contract, or use protobuf in place of JSON",
  );
}

/** Truncates a part of a payload for an error message. */
export function truncate(part: string): string {
  return part.length > 200 ? `${part.slice(0, 200).toWellFormed()}…` : part;
}
