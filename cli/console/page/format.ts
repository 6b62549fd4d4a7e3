/** Numbers and times as text, each with its unit. */

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const twoDigits = new Intl.NumberFormat("en", { maximumSignificantDigits: 2 });

/** Small numbers keep two digits, so that a share of 0.03 % does not look like none. */
export function formatNumber(value: number): string {
  return (value < 10 ? twoDigits : whole).format(value);
}

const rateUnits = [
  ["/s", 1],
  ["/min", 60],
  ["/h", 3_600],
] as const;

/** The shortest unit in which something happens at least once. */
function rateUnitOf(perSecond: number): (typeof rateUnits)[number] {
  if (perSecond === 0) return rateUnits[1];
  return rateUnits.find(([, seconds]) => perSecond * seconds >= 0.995) ?? rateUnits[2];
}

/** Such as "12/s" or "1.6/min". */
export function formatRate(perSecond: number): string {
  const [unit, seconds] = rateUnitOf(perSecond);
  return formatNumber(perSecond * seconds) + unit;
}

export function formatShare(share: number): string {
  // Rounding must not turn "nearly all" into "all".
  return `${formatNumber(share < 1 ? Math.min(share * 100, 99) : share * 100)} %`;
}

const units = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1_000],
  ["ms", 1],
] as const;

function unitOf(durationMs: number): (typeof units)[number] {
  return units.find(([, unitMs]) => durationMs >= unitMs) ?? units[4];
}

/** Such as "1.5 s", "4 min 12 s" or "25 min". Nobody reads minutes and hours as decimals. */
export function formatDuration(durationMs: number): string {
  const [unit, unitMs] = unitOf(durationMs);
  if (unitMs <= 1_000) return `${formatNumber(Math.max(0, durationMs) / unitMs)} ${unit}`;
  const count = Math.floor(durationMs / unitMs);
  const [smaller, smallerMs] = unitOf(unitMs - 1);
  const rest = count < 10 ? Math.floor((durationMs % unitMs) / smallerMs) : 0;
  return rest === 0 ? `${count} ${unit}` : `${count} ${unit} ${rest} ${smaller}`;
}

/** Such as "3 min ago" or "in 2 h". */
export function formatRelative(atMs: number, nowMs: number): string {
  const distanceMs = Math.abs(nowMs - atMs);
  if (distanceMs < 2_000) return "just now";
  // "1 h" would be too vague for 110 minutes.
  const [unit, unitMs] = unitOf(distanceMs / 2);
  const text = `${Math.floor(distanceMs / unitMs)} ${unit}`;
  return atMs < nowMs ? `${text} ago` : `in ${text}`;
}

/** Such as "1 job" or "1,200 jobs". */
export function countOf(count: number, noun: string): string {
  return `${whole.format(count)} ${noun}${count === 1 ? "" : "s"}`;
}
