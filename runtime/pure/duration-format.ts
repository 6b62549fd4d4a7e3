/** Parses and formats durations in Go's format: `250ms`, `5s`, `1h30m`. */

/** Largest first, which is also the order of formatting. */
const unitMs: Readonly<Record<string, number>> = { h: 3_600_000, m: 60_000, s: 1_000, ms: 1 };

/** `ms` comes before `m`, so that `5ms` does not match as five minutes. */
const durationPattern = /^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$/;

/**
 * @param text the caller must limit its length.
 * @returns rounded milliseconds, or NaN if `text` is not a duration.
 */
export function parseDurationMs(text: string): number {
  if (!durationPattern.test(text)) return Number.NaN;
  let totalMs = 0;
  for (const [, amount, unit = ""] of text.matchAll(/([0-9.]+)(ms|s|m|h)/g)) {
    totalMs += Number(amount) * (unitMs[unit] ?? Number.NaN);
  }
  return Math.round(totalMs);
}

/**
 * Formats a duration to the millisecond, for configured or requested values.
 * @param durationMs 0 or more, finite. Fractions of a millisecond are rounded.
 * @returns the shortest sum of whole units, largest first: `1h30m`, `1s500ms`, `0s`.
 */
export function formatDurationMs(durationMs: number): string {
  let restMs = Math.round(durationMs);
  let text = "";
  for (const [unit, sizeMs] of Object.entries(unitMs)) {
    const count = Math.floor(restMs / sizeMs);
    if (count > 0) text += `${String(count)}${unit}`;
    restMs -= count * sizeMs;
  }
  return text === "" ? "0s" : text;
}

/** Formats a duration to the second, for measured values: `40s`, `1h2m5s`. */
export function formatSeconds(durationMs: number): string {
  return formatDurationMs(Math.round(durationMs / 1_000) * 1_000);
}
