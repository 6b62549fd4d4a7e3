/** Finds the rules of schedules that can be computed, but may not mean what their author thinks. */

/** When something happens. */
export interface CronRule {
  /** Five fields (minute, hour, day of month, month, day of week), or a name such as `@daily`. */
  readonly cron: string;
  /** An IANA name, such as `Europe/Berlin` or `UTC`. */
  readonly timeZone: string;
}

/** Why a rule is refused. `problem` is a clause that follows the field's name. */
export interface CronRefusal {
  readonly field: keyof CronRule;
  readonly problem: string;
  readonly remedy: string;
}

export function formatCronRefusal({ field, problem, remedy }: CronRefusal): string {
  return `${field} ${problem}. ${remedy}`;
}

/** The abbreviations of the zones that most people mean by them. */
const likelyZones = {
  "Africa/Johannesburg": "SAST",
  "Africa/Lagos": "WAT",
  "Africa/Maputo": "CAT",
  "Africa/Nairobi": "EAT",
  "America/Anchorage": "AKST AKDT",
  "America/Argentina/Buenos_Aires": "ART AGT",
  "America/Chicago": "CST CDT CT",
  "America/Denver": "MDT MT",
  "America/Halifax": "AST ADT",
  "America/Los_Angeles": "PST PDT PT",
  "America/New_York": "EDT ET",
  "America/Sao_Paulo": "BRT BET",
  "America/St_Johns": "NST NDT CNT",
  "Asia/Hong_Kong": "HKT",
  "Asia/Kolkata": "IST",
  "Asia/Seoul": "KST",
  "Asia/Shanghai": "CTT",
  "Asia/Singapore": "SGT SST",
  "Asia/Tokyo": "JST",
  "Australia/Sydney": "AEST AEDT AET",
  "Europe/Athens": "EEST",
  "Europe/Berlin": "CEST ECT",
  "Europe/London": "BST",
  "Europe/Moscow": "MSK",
  "Pacific/Auckland": "NZST NZDT",
} as const;

/** The refusal of a name that IANA lacks. */
export function unknownZone(timeZone: string): CronRefusal {
  const short = timeZone.toUpperCase();
  const [likely] =
    Object.entries(likelyZones).find(([, it]) => it.split(" ").includes(short)) ?? [];
  return {
    field: "timeZone",
    problem: `is ${JSON.stringify(timeZone)}, which is not a time zone`,
    remedy:
      likely === undefined
        ? "Use an IANA name, such as Europe/Berlin or UTC."
        : `Use an IANA name. You probably mean ${likely}.`,
  };
}

/** @returns null for a name that IANA lacks. ICU has some of those, and reads BST as Dhaka. */
export function zonedTime(epochMs: number, timeZone: string): Temporal.ZonedDateTime | null {
  try {
    return Temporal.Instant.fromEpochMilliseconds(Math.floor(epochMs)).toZonedDateTimeISO(timeZone);
  } catch {
    return null;
  }
}

/** An expression has one reading if a day field is unrestricted, or a `+` says that both count. */
export const dayFields = {
  hasStarredStep: /^\s*(\S+\s+){2}((\S+\s+){2})?[*][/]/,
  hasOneReading: /^\s*(\S+\s+){2}(([?]|[*]([/]1)?)\s|(\S+\s+){2}([?]|[*]([/]1)?|[+]\S*)\s*$)/,
} as const;

/** IANA's only names of three letters. An API server has no list of zones, and goes by these. */
export const shortZones = "CET|EET|EST|GMT|HST|MET|MST|PRC|ROC|ROK|UCT|UTC|WET";

/** @returns why no new schedule may have this rule, even if its times can be computed. */
export function ambiguityOf({ cron, timeZone }: CronRule): CronRefusal | undefined {
  if (timeZone !== "UTC" && zonedTime(0, timeZone) === null) return unknownZone(timeZone);
  if (!dayFields.hasStarredStep.test(cron) || dayFields.hasOneReading.test(cron)) return undefined;
  const [minute, hour, days = "", months, weekdays = ""] = cron.trim().split(/\s+/);
  const [dayRange, weekRange] = [days.replace(/^\*/, "1-31"), weekdays.replace(/^\*/, "0-6")];
  const written = (week: string): string => `"${minute} ${hour} ${dayRange} ${months} ${week}"`;
  return {
    field: "cron",
    problem:
      `is ${JSON.stringify(cron)}: Kubernetes fires it on the days that match either day field, ` +
      "and Debian's cron only on those that match both",
    remedy: `Write ${written(weekRange)} for either, or ${written(`+${weekRange}`)} for both.`,
  };
}
