/** Dates and times of day as text. */
import { formatRelative } from "../format.ts";

/** Such as "Mon 11 Jan 2027, 09:00 Europe/Berlin". */
export function formatInZone(atMs: number, timeZone: string): string {
  const day = { weekday: "short", day: "numeric", month: "short", year: "numeric" } as const;
  const options = { ...day, hour: "2-digit", minute: "2-digit", timeZone } as const;
  try {
    return `${new Date(atMs).toLocaleString("en-GB", options)} ${timeZone}`;
  } catch {
    // The browser's rules may be older than the zone.
    return formatInZone(atMs, "UTC");
  }
}

/** Such as "14:05:09 CET (in 4 min)", in the person's time zone. Another day is named. */
export function formatLocalTime(atMs: number, nowMs: number): string {
  const dayOf = (ms: number) => new Date(ms).toLocaleDateString("en-GB", { dateStyle: "medium" });
  const day = dayOf(atMs) === dayOf(nowMs) ? "" : `${dayOf(atMs)}, `;
  const clock = new Date(atMs).toLocaleTimeString("en-GB", { timeStyle: "long" });
  return `${day}${clock} (${formatRelative(atMs, nowMs)})`;
}

/**
 * Replaces the UTC times in a sidecar's sentence. Users' text follows a colon, or is quoted as in
 * JSON, and stays as it is.
 * @param timeZone By default, the person's.
 */
export function withLocalTimes(text: string, nowMs: number, timeZone?: string): string {
  return text.replaceAll(
    /: .*|"(?:\\.|[^"\\])*"|\b\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z/gs,
    (found) => {
      const atMs = /^\d/.test(found) ? Date.parse(found) : NaN;
      if (Number.isNaN(atMs)) return found;
      return timeZone === undefined ? formatLocalTime(atMs, nowMs) : formatInZone(atMs, timeZone);
    },
  );
}

/** The time of day in the person's time zone. */
export function formatClock(atMs: number): string {
  return new Date(atMs).toLocaleTimeString("en-GB");
}
