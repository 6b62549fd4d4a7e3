/** Counts a queue's jobs by kind, and tracks the kinds for which its workers have no handler. */
import type { DemandReport, JobCounts } from "../../reports/demand-report.ts";
import { RecentMap } from "../../../runtime/pure/collections/recent-map.ts";
import type { JobState, KnownJob } from "../core/job.ts";

/** Each kind is a row of the console and a series of metrics, so later ones share a name. */
export const kindLimits = { counted: 100, rest: "other" } as const;

/** A job of an unknown kind comes back after a delay that doubles with each delivery. */
export const unknownKindBackoff = { initialMs: 1_000, maxMs: 60_000 } as const;

/** A kind is reported once its jobs have come back for `afterMs`, without a gap of `gapMs`. */
const unknownLimits = { afterMs: 60_000, gapMs: 90_000 } as const;

/** In a rollout, old workers give some jobs back while new ones run others. */
const unservedAfterReturns = 100;

export function noJobs(): Record<JobState, number> {
  return { ready: 0, running: 0, delayed: 0, done: 0, dead: 0, cancelled: 0, expired: 0 };
}

export function totalOf(counts: JobCounts): number {
  const { ready, running, delayed, done, dead, cancelled, expired } = counts;
  return ready + running + delayed + done + dead + cancelled + expired;
}

interface Row {
  readonly counts: Record<JobState, number>;
  doneJobs: number;
  failedAttempts: number;
}

interface Returns {
  readonly sinceMs: number;
  readonly lastMs: number;
  /** The jobs that have come back since a worker last ran one. */
  count: number;
}

export class Kinds {
  readonly #rows = new Map<string, Row>();
  /** When jobs of a kind first and last came back. Those without one have the empty name. */
  readonly #unknown = new RecentMap<string, Returns>(kindLimits.counted);

  /** Counts a job that has entered its state (1), or is about to leave it (-1). */
  countState({ kind, state }: KnownJob, change: 1 | -1): void {
    if (kind !== undefined) this.#rowOf(kind).counts[state] += change;
  }

  countEvent(job: KnownJob, event: "doneJobs" | "failedAttempts"): void {
    if (job.kind !== undefined) this.#rowOf(job.kind)[event] += 1;
    this.markServed(job);
  }

  /** A worker has run the job. */
  markServed({ kind = "" }: KnownJob): void {
    const returns = this.#unknown.get(kind);
    if (returns !== undefined) returns.count = 0;
  }

  /** A worker has given the job back, because it lacks its kind. */
  countUnknown({ kind = "" }: KnownJob, nowMs: number): void {
    const earlier = this.isUnknown(kind, nowMs) ? this.#unknown.get(kind) : undefined;
    const { sinceMs = nowMs, count = 0 } = earlier ?? {};
    this.#unknown.set(kind, { sinceMs, lastMs: nowMs, count: count + 1 });
  }

  /** Whether workers have lately given many jobs of this kind back, and run none. */
  isUnserved(kind: string, nowMs: number): boolean {
    const count = this.#unknown.get(kind)?.count ?? 0;
    return count >= unservedAfterReturns && this.isUnknown(kind, nowMs);
  }

  unserved(nowMs: number): string[] {
    return [...this.#unknown.entries()].flatMap(([it]) => (this.isUnserved(it, nowMs) ? [it] : []));
  }

  /** Whether a worker has lately lacked this kind. */
  isUnknown(kind: string, nowMs: number): boolean {
    return nowMs - (this.#unknown.get(kind)?.lastMs ?? -Infinity) < unknownLimits.gapMs;
  }

  report(nowMs: number): Pick<DemandReport, "kinds" | "unknownKinds"> {
    const kinds = [...this.#rows].map(([name, it]) => ({ name, ...it, counts: { ...it.counts } }));
    const unknownKinds = [...this.#unknown.entries()].flatMap(([kind, { sinceMs, lastMs }]) =>
      lastMs - sinceMs >= unknownLimits.afterMs && this.isUnknown(kind, nowMs) ? kind : [],
    );
    return { kinds, unknownKinds };
  }

  #rowOf(kind: string): Row {
    const name =
      this.#rows.has(kind) || this.#rows.size < kindLimits.counted ? kind : kindLimits.rest;
    let row = this.#rows.get(name);
    if (row === undefined) {
      row = { counts: noJobs(), doneJobs: 0, failedAttempts: 0 };
      this.#rows.set(name, row);
    }
    return row;
  }
}
