/** The failure counts of a queue: jobs by error code and message, and attempts by worker. */
import type { WorkerCount } from "../../reports/inspection.ts";
import type { Attempt, DemandWorker, Job, JobLease } from "../core/job.ts";
import { failureOf } from "./job-attempts.ts";
import { type MessagePattern, messagePatternOf } from "./message-groups.ts";

/** The most codes that are reported, and the most workers that are counted. */
const maxRows = 100;

/** The most messages that are counted for one code, and the most of them that are reported. */
const messageLimits = { counted: 200, reported: 10 } as const;

/** A worker that has ended no attempt for this long is the first to make room for another. */
const workerIdleMs = 3_600_000;

export interface FailureGroup {
  readonly code: string;
  readonly count: number;
  /** When the last of these jobs failed. */
  readonly lastAtMs: number;
  /** The largest groups among these jobs, if their errors have no code of their own. */
  readonly byMessage?: readonly FailureGroup[] | undefined;
  /** Only those groups have it. It may hold a secret. */
  readonly message?: string;
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

interface Tally extends Mutable<Omit<FailureGroup, "byMessage">> {
  /** The tally of the error's code, if this one is of a message. */
  readonly parent?: Tally;
  children?: Map<string, Tally>;
}

/** A set of jobs that have failed, counted by their codes, and some also by their messages. */
export class FailureGroups {
  readonly #groups = new Map<string, Tally>();
  /** A job stays in the group that it has joined, even if its attempts change. */
  readonly #members = new Map<Job, Tally>();
  /** Whether a group has lost its latest job, so that its `lastAtMs` is too late. */
  #isStale = false;

  get size(): number {
    return this.#members.size;
  }

  counts(): Map<string, number> {
    return new Map([...this.#groups.values()].map(({ code, count }) => [code, count]));
  }

  add(job: Job): void {
    const failure = failureOf(job);
    const code = failure?.code ?? "UNKNOWN";
    const parent = this.#groups.get(code) ?? { code, count: 0, lastAtMs: -Infinity };
    this.#groups.set(code, parent);
    const pattern = failure && messagePatternOf(failure);
    const group = pattern === undefined ? parent : childOf(parent, pattern);
    this.#members.set(job, group);
    countIn(group, job, 1);
  }

  remove(job: Job): void {
    for (let group = this.#members.get(job); group !== undefined; group = group.parent) {
      group.count -= 1;
      if (group.count === 0) (group.parent?.children ?? this.#groups).delete(group.code);
      else this.#isStale ||= failedAtMs(job) >= group.lastAtMs;
    }
    this.#members.delete(job);
  }

  largest(): FailureGroup[] {
    if (this.#isStale) {
      this.#isStale = false;
      for (const group of this.#groups.values()) {
        for (const it of [group, ...(group.children?.values() ?? [])]) it.lastAtMs = -Infinity;
      }
      for (const [job, group] of this.#members) countIn(group, job, 0);
    }
    return largestOf(this.#groups, maxRows);
  }
}

/** Beyond the limit, a new message counts only for its code. */
function childOf(parent: Tally, pattern: MessagePattern): Tally {
  const children = (parent.children ??= new Map<string, Tally>());
  if (!children.has(pattern.code) && children.size < messageLimits.counted) {
    children.set(pattern.code, { ...pattern, count: 0, lastAtMs: -Infinity, parent });
  }
  return children.get(pattern.code) ?? parent;
}

function countIn(group: Tally, job: Job, change: 0 | 1): void {
  group.count += change;
  group.lastAtMs = Math.max(group.lastAtMs, failedAtMs(job));
  if (group.parent !== undefined) countIn(group.parent, job, change);
}

function largestOf(groups: ReadonlyMap<string, Tally>, limit: number): FailureGroup[] {
  return [...groups.values()]
    .sort((one, other) => other.count - one.count || other.lastAtMs - one.lastAtMs)
    .slice(0, limit)
    .map(({ parent: _parent, children, ...group }) => ({
      ...group,
      ...(children && { byMessage: largestOf(children, messageLimits.reported) }),
    }));
}

/** The end of the last attempt. Unlike the time of the outcome, it is part of the record. */
export function failedAtMs({ attempts, createdAtMs }: Job): number {
  const last = attempts.at(-1);
  return last === undefined ? createdAtMs : last.startedAtMs + last.durationMs;
}

/** The attempts that have ended in this queue, by worker. */
export class WorkerCounts {
  readonly #rows = new Map<string, Mutable<WorkerCount> & { lastAtMs: number }>();

  /** Counts a lease that has just ended, unless it counts as no attempt. */
  count({ worker, startedAtMs, end, hasPaused }: JobLease, nowMs: number): void {
    const isSettled = end === "complete" || end === "fail" || end === "reject";
    if (end === "release" || hasPaused || (!isSettled && startedAtMs === undefined)) return;
    const row = this.#rowOf(worker, nowMs);
    row.attempts += 1;
    if (end !== "complete" && end !== "withdrawn") row.failed += 1;
    if (!isSettled && end !== "withdrawn") row.lastCode = "LEASE_LOST";
    row.runMs += nowMs - (startedAtMs ?? nowMs);
    row.lastAtMs = nowMs;
  }

  /** A cancel is no error of its worker. */
  recordFailure({ worker, end }: JobLease, attempt: Attempt | undefined, nowMs: number): void {
    if (attempt?.code === undefined || end === "withdrawn") return;
    this.#rowOf(worker, nowMs).lastCode = attempt.code || "UNKNOWN";
  }

  /** The most failures first. */
  rows(): WorkerCount[] {
    return [...this.#rows.values()]
      .map(({ lastAtMs: _lastAtMs, ...row }) => row)
      .sort((one, other) => other.failed - one.failed);
  }

  #rowOf({ nodeId: id, capability }: DemandWorker, nowMs: number) {
    let row = this.#rows.get(id);
    if (row === undefined) {
      if (this.#rows.size >= maxRows) this.#evict(nowMs);
      row = { id, capability, attempts: 0, failed: 0, runMs: 0, lastAtMs: nowMs };
      this.#rows.set(id, row);
    }
    return row;
  }

  /** Drops an idle worker, or else one with the fewest failures. People look for the others. */
  #evict(nowMs: number): void {
    let evicted = "";
    let least = Infinity;
    for (const { id, failed, lastAtMs } of this.#rows.values()) {
      const rank = nowMs - lastAtMs >= workerIdleMs ? -1 : failed;
      if (rank < least) {
        evicted = id;
        least = rank;
      }
    }
    this.#rows.delete(evicted);
  }
}
