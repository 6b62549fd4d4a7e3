/**
 * The times of cron expressions, as `croner` reads them. At a change to daylight saving time, a
 * time that does not exist comes at the moment of the change. At the change back, a fixed time of
 * day comes once, and an expression for every hour goes on through both hours.
 */
import { Cron } from "croner";

/** When something happens. */
export interface CronRule {
  /** Five fields (minute, hour, day of month, month, day of week), or a name such as `@daily`. */
  readonly cron: string;
  /** An IANA name, such as `Europe/Berlin` or `UTC`. */
  readonly timeZone: string;
}

/** Both fit into one text field of a schedule's record. */
const maxLengths = { cron: 128, timeZone: 64 } as const;

/** @returns the first time after this one, or Infinity if there is none or the rule is invalid. */
export function nextCronEpochMs(rule: CronRule, afterEpochMs: number): number {
  try {
    return nextRun(rule, afterEpochMs);
  } catch {
    return Infinity;
  }
}

/**
 * @param field the path of the rule, such as `spec.schedules[0]`.
 * @returns why the rule is refused and what to do, or undefined if it is valid.
 */
export function validateCronRule(
  field: string,
  rule: CronRule,
  nowEpochMs: number,
): string | undefined {
  for (const name of ["cron", "timeZone"] as const) {
    const { length } = rule[name];
    if (length > 0 && length <= maxLengths[name]) continue;
    return `${field}.${name} has ${length} characters. It must have 1 to ${maxLengths[name]}.`;
  }
  if (nextCronEpochMs({ ...rule, cron: "@daily" }, nowEpochMs) === Infinity) {
    return (
      `${field}.timeZone is ${JSON.stringify(rule.timeZone)}, which is not a time zone. Use an ` +
      "IANA name, such as Europe/Berlin or UTC."
    );
  }
  const problem = cronProblem(rule, nowEpochMs);
  if (problem === undefined) return undefined;
  return (
    `${field}.cron is ${JSON.stringify(rule.cron)}: ${problem}. Use five fields: minute, hour, ` +
    'day of month, month and day of week, such as "30 2 * * *".'
  );
}

function cronProblem(rule: CronRule, nowEpochMs: number): string | undefined {
  // The library would read it as a date, and run once.
  if (rule.cron.includes(":")) return "it has a colon";
  try {
    return nextRun(rule, nowEpochMs) === Infinity ? "that time never comes" : undefined;
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    return message.replace(/^CronPattern: /, "").replace(/\.$/, "");
  }
}

function nextRun({ cron, timeZone }: CronRule, afterEpochMs: number): number {
  // Without a function to call, `Cron` starts no timer.
  const times = new Cron(cron, { timezone: timeZone, mode: "5-part" });
  return times.nextRun(new Date(afterEpochMs))?.getTime() ?? Infinity;
}
