/** Numbers and times as text, each with its unit. */

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const twoDigits = new Intl.NumberFormat("en", { maximumSignificantDigits: 2 });

/** Small numbers keep two digits, so that a rate of 0.03 does not look like none. */
export function formatNumber(value: number): string {
  return (value < 10 ? twoDigits : whole).format(value);
}

export function formatRate(perSecond: number): string {
  return `${formatNumber(perSecond)}/s`;
}

export function formatShare(share: number): string {
  // Rounding must not turn "nearly all" into "all".
  return `${formatNumber(share < 1 ? Math.min(share * 100, 99) : share * 100)} %`;
}

const units = [
  ["d", 86_400_000, 2],
  ["h", 3_600_000, 2],
  ["min", 60_000, 2],
  ["s", 1_000, 1],
] as const;

export function formatDuration(durationMs: number): string {
  const [unit, unitMs] = units.find(([, ms, from]) => durationMs >= ms * from) ?? ["ms", 1];
  return `${formatNumber(Math.max(0, durationMs) / unitMs)} ${unit}`;
}

/** Such as "3 min ago" or "in 2 h". */
export function formatRelative(atMs: number, nowMs: number): string {
  const seconds = Math.floor(Math.abs(nowMs - atMs) / 1_000);
  if (seconds < 2) return "just now";
  const text = formatDuration(seconds * 1_000).replace(/\.\d/, "");
  return atMs < nowMs ? `${text} ago` : `in ${text}`;
}

/** The time of day in the person's time zone. */
export function formatClock(atMs: number): string {
  return new Date(atMs).toLocaleTimeString("en-GB");
}

/** Such as "1 item" or "1,200 items". */
export function countOf(count: number, noun: string): string {
  return `${whole.format(count)} ${noun}${count === 1 ? "" : "s"}`;
}
