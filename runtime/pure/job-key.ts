/** Validates the keys and kinds of jobs. All APIs share these checks. */

/** Unicode characters, not bytes. */
export const maxKeyLength = 256;

/** @returns an error message, or undefined for a valid or absent key. */
export function validateKey(name: string, key: string | undefined): string | undefined {
  if (key === undefined) return undefined;
  // A header cannot carry ASCII control characters, and a lone surrogate has no UTF-8 encoding.
  if (/[^ -~\x80-\ud7ff\ue000-\u{10ffff}]/u.test(key)) {
    return `${name} has a control character or half of a surrogate pair. Remove it.`;
  }
  const { length } = key.replaceAll(/[\u{10000}-\u{10ffff}]/gu, "_");
  if (length > 0 && length <= maxKeyLength) return undefined;
  return `${name} has ${length} characters. It must have 1 to ${maxKeyLength}.`;
}

/** A kind stands in headers and in the labels of metrics, so it has few characters. */
export const kindForm = { pattern: /^[-\w.:/]{1,64}$/, maxLength: 64 } as const;

/** @returns an error message, or undefined for a valid or absent kind. */
export function validateKind(kind: string | undefined): string | undefined {
  if (kind === undefined || kindForm.pattern.test(kind)) return undefined;
  const shown = JSON.stringify(kind.slice(0, 80).toWellFormed());
  return `kind is ${shown}. Use 1 to ${kindForm.maxLength} characters: letters, digits and _-.:/`;
}

/** The unique key of a schedule of the manifest, and of its runs, is this and then its name. */
export const manifestKeyPrefix = "spec.schedules/";

/** The options of an add that decide whether it may make a schedule. */
interface ScheduleOptions {
  readonly cron?: string | undefined;
  readonly timeZone?: string | undefined;
  readonly uniqueKey?: string | undefined;
  readonly idempotencyKey?: unknown;
  readonly delayMs?: unknown;
  readonly runAtEpochMs?: unknown;
  readonly deadlineMs?: unknown;
}

/**
 * It does not parse the expression or the time zone.
 * @returns why the options cannot make a schedule, as a sentence. Undefined also for a plain add.
 */
export function validateScheduleOptions(options: ScheduleOptions): string | undefined {
  const { cron, timeZone, uniqueKey, idempotencyKey, delayMs, runAtEpochMs, deadlineMs } = options;
  if (cron === undefined) {
    return timeZone === undefined ? undefined : "timeZone is that of cron. Give both, or neither.";
  }
  if (uniqueKey === undefined) {
    return "cron needs a uniqueKey, by which the schedule is changed and cancelled.";
  }
  if (uniqueKey.startsWith(manifestKeyPrefix)) {
    return `uniqueKey begins with ${manifestKeyPrefix}, as only the manifest's schedules may.`;
  }
  if ((idempotencyKey ?? delayMs ?? runAtEpochMs ?? deadlineMs) !== undefined) {
    return "A schedule takes no delay, runAt, deadline or idempotencyKey. Leave them out.";
  }
  return validateKey("cron", cron.replaceAll("\t", " ")) ?? validateKey("timeZone", timeZone);
}
