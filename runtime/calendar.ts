/**
 * Computes when cron expressions fire, using `croner`. When daylight saving time begins, a skipped
 * time fires at the moment of the change. When it ends, a fixed time of day fires once. An
 * expression with `*` or a step in its minute or hour follows the clock through both changes.
 */
import { Cron, CronPattern } from "croner";
import { type CronRefusal, type CronRule, unknownZone, zonedTime } from "./pure/cron-rule.ts";

/**
 * For each recent rule, a span in which it does not fire. Many schedules share a rule, and are due
 * at once, and the library needs up to a millisecond for each time.
 */
const gaps = new Map<string, { readonly fromEpochMs: number; readonly nextEpochMs: number }>();
const maxGaps = 4_096;

/** @returns the first time after this one, or Infinity if there is none or the rule is invalid. */
export function nextCronEpochMs(rule: CronRule, afterEpochMs: number): number {
  const key = `${rule.timeZone}\n${rule.cron}`;
  const { fromEpochMs = Infinity, nextEpochMs = Infinity } = gaps.get(key) ?? {};
  if (fromEpochMs <= afterEpochMs && afterEpochMs < nextEpochMs) return nextEpochMs;
  try {
    const gap = { fromEpochMs: afterEpochMs, nextEpochMs: nextRun(rule, afterEpochMs) };
    if (gaps.size >= maxGaps) gaps.clear();
    gaps.set(key, gap);
    return gap.nextEpochMs;
  } catch {
    return Infinity;
  }
}

/** @returns undefined if its times can be computed. A new schedule must also pass `ambiguityOf`. */
export function validateCronRule(rule: CronRule, nowEpochMs: number): CronRefusal | undefined {
  if (nextCronEpochMs({ ...rule, cron: "@daily" }, nowEpochMs) === Infinity) {
    return unknownZone(rule.timeZone);
  }
  const [, foreign, remedy = fiveFields] = foreignForms.find(([it]) => it.test(rule.cron)) ?? [];
  const problem = foreign ?? cronProblem(rule, nowEpochMs);
  if (problem === undefined) return undefined;
  return { field: "cron", problem: `is ${JSON.stringify(rule.cron)}: ${problem}`, remedy };
}

const fiveFields =
  'Use five fields: minute, hour, day of month, month and day of week, such as "30 2 * * *".';

const nameWeekdays =
  'Write weekdays by name, such as "0 8 * * MON-FRI", because 1 is Sunday there and Monday here.';

/** The forms of other schedulers. To leave out a field of one would silently change its times. */
const foreignForms: readonly (readonly [form: RegExp, problem: string, remedy: string])[] = [
  [
    /^\s*(CRON_)?TZ=/i,
    "it begins with a time zone",
    "Give the zone as timeZone, and only the five fields as cron.",
  ],
  [
    /^\s*(rate\(|@every\b|@minutely\b)/i,
    "it is an interval",
    'Write "* * * * *" for every minute, or a step such as "*/5 * * * *".',
  ],
  [
    /^\s*(cron\(|(\S+\s+){2}(\?(\s+\S+){3}|(\S+\s+){2}\?\s+\S+)\s*$)/i,
    "it has the form of AWS, which ends with a year",
    `Give only its first five fields. ${nameWeekdays}`,
  ],
  [
    /^\s*(\S+\s+){3}(\?(\s+\S+){2}|(\S+\s+){2}\?)(\s+\S+)?\s*$/,
    "it has the form of Quartz, which begins with seconds",
    `Leave out the seconds, and a year. ${nameWeekdays}`,
  ],
];

function cronProblem(rule: CronRule, nowEpochMs: number): string | undefined {
  // The library's own message would offer six and seven fields.
  const fields = rule.cron.match(/\S+/g)?.length ?? 0;
  const isName = fields === 1 && rule.cron.includes("@");
  if (fields !== 5 && !isName) return `it has ${fields} ${fields === 1 ? "field" : "fields"}`;
  if (
    isName &&
    !/^\s*@(hourly|daily|midnight|weekly|monthly|yearly|annually)\s*$/i.test(rule.cron)
  ) {
    return "the names are @hourly, @daily, @weekly, @monthly and @yearly";
  }
  if (nextCronEpochMs(rule, nowEpochMs) !== Infinity) return undefined;
  try {
    return nextRun(rule, nowEpochMs) === Infinity ? "that time never comes" : undefined;
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    return message.replace(/^CronPattern: /, "").replace(/\.$/, "");
  }
}

function nextRun({ cron, timeZone }: CronRule, afterEpochMs: number): number {
  // The library would read it as a date, and run once.
  if (cron.includes(":")) throw new SyntaxError("it has a colon");
  if (/(^|[\s,])\//.test(cron)) throw new SyntaxError("a step needs * or a number before it");
  // The library retains 25 KB for each spelling of a zone, so offsets and capitals stay out.
  if (!/^[a-z]/i.test(timeZone)) throw new RangeError("the time zone has no name");
  // Such days may contradict each other, and the library needs 250 ms to find that out.
  if (/\+.*[#L]|W.*\+/i.test(cron)) throw new SyntaxError("its + takes only plain days");
  // The same search is twenty times as quick without the weekdays.
  const dates = { cron: cron.replace(/\+.*/s, "*"), timeZone };
  if (dates.cron !== cron && nextRun(dates, afterEpochMs) === Infinity) return Infinity;
  const pattern = patternOf(cron);
  // Without a function to call, `Cron` starts no timer.
  const times = new Cron(pattern, { ...dialect, timezone: timeZone.toLowerCase() });
  const nextEpochMs = times.nextRun(new Date(afterEpochMs))?.getTime() ?? Infinity;
  return skippedRun({ cron: pattern, timeZone }, afterEpochMs, nextEpochMs) ?? nextEpochMs;
}

const dialect = { mode: "5-part", fixedTimeRule: "no-wildcard", sloppyRanges: true } as const;

/** To Kubernetes, a day field of `*` with the step 1 is `*`. And a range may end on Sunday as 0. */
function patternOf(cron: string): string {
  const [minute, hour, ...rest] = cron.trim().split(/\s+/);
  if (rest.length !== 3) return cron;
  const [days, months, weekdays = ""] = rest.map((it) => it.replace(/^\*\/1$/, "*"));
  const week = weekdays.replace(/\b([1-6]|mon|tue|wed|thu|fri|sat)-0\b/gi, "$1-7");
  return [minute, hour, days, months, week].join(" ");
}

/** The library loses a fixed time if the clocks skip from before it to midnight, as in Nuuk. */
function skippedRun(
  rule: CronRule,
  afterEpochMs: number,
  untilEpochMs: number,
): number | undefined {
  let at = zonedTime(afterEpochMs, rule.timeZone);
  while (at && untilEpochMs !== Infinity) {
    const utcOffset = at.offsetNanoseconds / 60e9;
    at = at.getTimeZoneTransition("next");
    if (at === null || at.epochMilliseconds >= untilEpochMs) return undefined;
    const skippedMs = at.offsetNanoseconds / 1e6 - utcOffset * 60_000;
    if (skippedMs <= 0 || at.hour !== 0) continue;
    if (!new CronPattern(rule.cron, undefined, dialect).isFixedTime) return undefined;
    const changeEpochMs = at.epochMilliseconds;
    const unchanged = new Cron(rule.cron, { ...dialect, utcOffset });
    const next = unchanged.nextRun(new Date(changeEpochMs - 1));
    if (next !== null && next.getTime() < changeEpochMs + skippedMs) return changeEpochMs;
  }
  return undefined;
}
