/**
 * Durations as people write them in manifests, headers and bodies: Go's form (`250ms`, `5s`,
 * `1h30m`), down to whole milliseconds. Source: https://pkg.go.dev/time#ParseDuration, without
 * signs and without the units below a millisecond.
 */
import { parseDurationMs, formatDurationMs } from "./pure/duration-format.ts";
import { RuntimeError } from "./runtime-error.ts";

const maxTextLength = 64;

/** 100 years. Anything longer is probably a wrong unit. */
export const maxDurationMs = 100 * 365 * 24 * 3_600_000;

export type ParsedDuration =
  | { readonly ok: true; readonly valueMs: number }
  | { readonly ok: false; readonly error: RuntimeError };

function malformed(text: string): ParsedDuration {
  const shown = JSON.stringify(text.slice(0, maxTextLength));
  const message = `${shown} is not a duration. Write it as 250ms, 5s or 1h30m`;
  return { ok: false, error: new RuntimeError("DURATION_MALFORMED", message) };
}

/**
 * Parses a duration.
 * @param text at most 64 characters: numbers (decimal fractions allowed), each with one of the
 *   units h, m, s, ms; or a bare `0`.
 * @returns rounded milliseconds from 0 to 100 years, or a RuntimeError with the code
 *   `DURATION_MALFORMED` or `DURATION_OUT_OF_RANGE`.
 */
export function parseDuration(text: string): ParsedDuration {
  if (text === "0") return { ok: true, valueMs: 0 };
  if (text.length === 0 || text.length > maxTextLength) return malformed(text);
  const totalMs = parseDurationMs(text);
  if (Number.isNaN(totalMs)) return malformed(text);
  if (totalMs > maxDurationMs) {
    const bound = formatDuration(maxDurationMs);
    const message = `${JSON.stringify(text)} is longer than the bound of ${bound}`;
    return { ok: false, error: new RuntimeError("DURATION_OUT_OF_RANGE", message) };
  }
  return { ok: true, valueMs: totalMs };
}

/**
 * Writes a duration in the form that `parseDuration` reads.
 * @param durationMs 0 or more, finite; fractions of a millisecond are rounded.
 * @returns the shortest sum of whole units, largest first: `1h30m`, `1s500ms`, `0s`.
 * @throws {RuntimeError} `DURATION_OUT_OF_RANGE` for a negative or non-finite number.
 */
export function formatDuration(durationMs: number): string {
  if (!Number.isFinite(durationMs) || durationMs < 0) {
    throw new RuntimeError("DURATION_OUT_OF_RANGE", `${String(durationMs)} ms is not a duration`);
  }
  return formatDurationMs(durationMs);
}
