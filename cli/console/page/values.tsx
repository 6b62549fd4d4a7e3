/** Components that display single values in the same way on all pages. */
import type { JobState, ListedJob } from "../api.ts";
import { formatNumber, formatRelative } from "./format.ts";
import { formatInZone } from "./text/dates.ts";

/** The states have the same names as in the API and in the command's output. */
export const stateWords: Readonly<Record<JobState, string>> = {
  ready: "Ready",
  delayed: "Delayed",
  running: "Running",
  done: "Done",
  dead: "Dead",
  cancelled: "Cancelled",
  expired: "Expired",
};

export function State(props: Pick<ListedJob, "state" | "isSleeping" | "schedule">) {
  const { state, isSleeping, schedule } = props;
  if (schedule !== undefined) {
    return <span class={`badge ${state}`}>{state === "dead" ? "Dead schedule" : "Schedule"}</span>;
  }
  // A sleep is a part of the work, so it does not get the colour of a delay.
  if (isSleeping === true) return <span class="badge running">Sleeping</span>;
  return <span class={`badge ${state}`}>{stateWords[state]}</span>;
}

export interface ValueProps {
  readonly of: number | null;
  readonly format?: (value: number) => string;
  /** Anything above 0 deserves attention. */
  readonly isBad?: boolean;
  /** Some pods are missing from the sum. */
  readonly isPartial?: boolean;
}

export function Value({ of, format = formatNumber, isBad, isPartial }: ValueProps) {
  if (of === null || (of === 0 && isPartial === true)) return <span class="unknown">unknown</span>;
  const tone = of === 0 ? "muted" : isBad === true ? "bad" : undefined;
  return <span class={tone}>{isPartial === true ? `≥ ${format(of)}` : format(of)}</span>;
}

/** A time relative to `nowMs`, with the exact one as its tooltip. */
export function Time({ atMs, nowMs }: { readonly atMs: number | null; readonly nowMs: number }) {
  if (atMs === null) return <Value of={null} />;
  const date = new Date(atMs);
  return (
    <time dateTime={date.toISOString()} title={date.toLocaleString()}>
      {formatRelative(atMs, nowMs)}
    </time>
  );
}

/** The next time of a schedule, in the schedule's own zone. */
export function NextTime(props: {
  readonly atMs: number;
  readonly timeZone: string;
  readonly nowMs: number;
}) {
  const { atMs, timeZone, nowMs } = props;
  return (
    <time dateTime={new Date(atMs).toISOString()}>
      {formatInZone(atMs, timeZone)} <span class="muted">({formatRelative(atMs, nowMs)})</span>
    </time>
  );
}

/** A share from 0 to 1 as a bar. It only repeats a number that stands beside it. */
export function Meter({ share, tone = "" }: { readonly share: number; readonly tone?: string }) {
  return (
    <span class={`meter ${tone}`} aria-hidden="true">
      <span style={{ width: `${Math.min(1, share) * 100}%` }} />
    </span>
  );
}

/** A cell that has nothing to show, unlike one whose value is unknown. */
export function None() {
  return <span class="muted">–</span>;
}
