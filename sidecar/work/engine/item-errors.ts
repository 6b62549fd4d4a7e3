/** Limits the errors that an item retains from its failed attempts. */
import type { AttemptError, Item } from "./item.ts";

/** How many errors an item retains, and the characters of each message (1,024 with the code). */
const normalLimits = { maxErrors: 10, maxLength: 960 } as const;
/** The limits while memory for errors is short. */
const briefLimits = { maxErrors: 1, maxLength: 100 } as const;
const maxCodeLength = 64;

/** The memory of one error, without its strings. */
const errorOverheadBytes = 100;

/** Returns the latest errors, with their strings truncated. */
export function truncateErrors(
  errors: readonly AttemptError[],
  isBrief = false,
): readonly AttemptError[] {
  const { maxErrors, maxLength } = isBrief ? briefLimits : normalLimits;
  return errors.slice(-maxErrors).map(({ code, message }) => ({
    code: code === undefined ? undefined : truncate(code, maxCodeLength),
    message: truncate(message, maxLength),
  }));
}

/** An upper bound on the memory of an item's errors. */
export function errorBytes({ errors }: Item): number {
  return errors.reduce(
    (bytes, { code = "", message }) =>
      bytes + errorOverheadBytes + 2 * (code.length + message.length),
    0,
  );
}

/** Splitting and joining forces a copy. A plain slice would keep the whole string in memory. */
function truncate(text: string, maxLength: number): string {
  return text.length > maxLength ? text.slice(0, maxLength).split("").join("") : text;
}
