/**
 * Unique keys merge adds that have not run yet. They promise that only one job of a key has a lease
 * at a time, that no request is granted after a newer one, and that the newest one is not lost. A
 * key is scoped to a tenant and a kind, so the same string in two of either is two keys.
 *
 * The open jobs of a key form a FIFO list, of which only the first can be granted. An add replaces
 * the request of the last one, unless that is running, has a checkpoint or was redriven, and
 * otherwise is queued behind it. So a list has at most two jobs.
 * - **Retries.** A replaced job starts afresh: its attempts and errors were those of another
 *   request. A lapsed lease is withdrawn, or its late result would complete the new request.
 * - **Two in a list.** Once the first has failed and the second is ready, the first ends as
 *   SUPERSEDED. It is retried until then, so a job that has added its next run loses no retry.
 * - **Redrive.** A grant marks the key's dead job as superseded. The mark is in the dead job's
 *   record, so it outlives the newer job. If that is cancelled before a grant, there is no mark.
 * - **Debounce.** Each add moves the start to the end of its own delay. Repeated adds with the same
 *   delay postpone it by at most ten times that delay, counted from the first. If the delays keep
 *   changing, the limit is ten times the longest. Using the shortest would start a postponed job
 *   too early.
 * - **Schedules.** A schedule has the key of its runs, but a list of its own. Only an invalid
 *   add from SQL joins it there, and ends at once.
 */
import { checkpointBytes, type Debounce, isSchedule, type Job } from "../core/job.ts";
import { type KeyScope, KeysByTenantAndKind } from "./scoped-keys.ts";

/** However often a job is replaced, it is ready after this many delays. */
const maxDelays = 10;

/** The memory of a job's place in a list, besides its key. */
const entryOverheadBytes = 128;

/** A job, or the options of an add. */
interface Keyed extends KeyScope {
  readonly uniqueKey?: string | undefined;
  readonly cron?: string | undefined;
  readonly options?: { readonly cron?: string | undefined } | undefined;
}

/** A schedule counts as a kind of its own. No real kind has a space. */
function scopeOf(keyed: Keyed): KeyScope {
  if ((keyed.cron ?? keyed.options?.cron) === undefined) return keyed;
  return { tenant: keyed.tenant, kind: ` ${keyed.kind ?? ""}` };
}

export class UniqueKeys {
  /** The number of dead schedules that are not superseded. */
  deadSchedules = 0;
  /** No list is empty. */
  readonly #lists = new KeysByTenantAndKind<readonly Job[]>((jobs) => jobs[0]?.tenant);
  /** The dead job of each key that is not superseded. */
  readonly #dead = new KeysByTenantAndKind<Job>((job) => job.tenant);
  /** The keys whose first job may have been overtaken since the last `takeOvertaken`. */
  readonly #changed: Keyed[] = [];
  #sizeBytes = 0;

  get sizeBytes(): number {
    return this.#sizeBytes + this.#lists.overheadBytes + this.#dead.overheadBytes;
  }

  /** The open jobs that have this key, of whatever kind. Without a tenant, it looks in all. */
  select(filter: KeyScope, key: string): Job[] {
    return this.#lists.select(filter, key).flat();
  }

  /** The open job of the key that runs first. */
  first(keyed: Keyed): Job | undefined {
    return this.#lists.get(scopeOf(keyed), keyed.uniqueKey)?.[0];
  }

  /** The open job of the key that has the newest request. */
  last(keyed: Keyed): Job | undefined {
    return this.#lists.get(scopeOf(keyed), keyed.uniqueKey)?.at(-1);
  }

  /** The job whose request an add with this key replaces. */
  replaceable(key: Keyed): Job | undefined {
    const last = this.last(key);
    if (last === undefined || isSchedule(last)) return last;
    return last.run === 1 && last.state !== "running" && checkpointBytes(last) === 0
      ? last
      : undefined;
  }

  /** Notes that the job has begun to wait, or has become ready. */
  review(job: Job): void {
    if ((this.#lists.get(scopeOf(job), job.uniqueKey)?.length ?? 0) > 1) this.#changed.push(job);
  }

  /** @returns a job that has failed and holds up a ready one. The caller must end it. */
  takeOvertaken(): Job | undefined {
    for (let key = this.#changed.pop(); key !== undefined; key = this.#changed.pop()) {
      const [first, second] = this.#lists.get(scopeOf(key), key.uniqueKey) ?? [];
      if (first !== undefined && second?.state === "ready" && hasFailedAndWaits(first))
        return first;
    }
    return undefined;
  }

  /** Whether a newer request of the dead job's key has been granted, or is open. */
  hasNewer(dead: Job): boolean {
    return dead.isSuperseded || this.first(dead) !== undefined;
  }

  addDead(job: Job): void {
    if (job.isSuperseded) return;
    this.#dead.set(scopeOf(job), job.uniqueKey, job);
    if (isSchedule(job)) this.deadSchedules += 1;
  }

  removeDead(job: Job): void {
    if (job.isSuperseded) return;
    this.#dead.delete(scopeOf(job), job.uniqueKey);
    if (isSchedule(job)) this.deadSchedules -= 1;
  }

  /** Marks the dead job of a key that is being granted. @returns that job, if there is one. */
  supersedeDead(job: Job): Job | undefined {
    const dead = this.#dead.get(scopeOf(job), job.uniqueKey);
    if (dead === undefined) return undefined;
    this.removeDead(dead);
    dead.isSuperseded = true;
    return dead;
  }

  join(job: Job): void {
    const key = job.uniqueKey;
    if (key === undefined) return;
    this.#lists.set(scopeOf(job), key, (this.#lists.get(scopeOf(job), key) ?? []).concat(job));
    this.#sizeBytes += entryOverheadBytes + 2 * key.length;
  }

  leave(job: Job): void {
    const key = job.uniqueKey;
    if (key === undefined) return;
    this.#sizeBytes -= entryOverheadBytes + 2 * key.length;
    const rest = this.#lists.get(scopeOf(job), key)?.filter((it) => it !== job) ?? [];
    if (rest.length === 0) this.#lists.delete(scopeOf(job), key);
    else this.#lists.set(scopeOf(job), key, rest);
  }
}

/** Whether an open job has had its chance and is not running, so that newer work may end it. */
function hasFailedAndWaits(job: Job): boolean {
  const { state, failed, pauses } = job;
  const waits = state === "ready" || state === "delayed";
  return waits && failed + pauses > 0 && checkpointBytes(job) === 0;
}

/**
 * The delays and the start of a job after an add with a unique key. `runAt` names a time and
 * debounces nothing, so no limit applies to it.
 */
export function startAfter(
  add: { readonly addedAtMs: number; readonly delayMs: number; readonly hasRunAt: boolean },
  replaced?: Job,
): { readonly debounce: Debounce | undefined; readonly readyAtMs: number } {
  const { addedAtMs, delayMs, hasRunAt } = add;
  const before = replaced?.acquired === 0 ? replaced.debounce : undefined;
  const debounce = hasRunAt ? undefined : debounceAfter(before, delayMs, addedAtMs);
  return { debounce, readyAtMs: Math.min(addedAtMs + delayMs, latestStartMs(debounce)) };
}

/** The delays of a job after an add with this one. Undefined until an add has a delay. */
function debounceAfter(
  before: Debounce | undefined,
  delayMs: number,
  addedAtMs: number,
): Debounce | undefined {
  if (delayMs === (before?.delayMs ?? 0)) return before;
  const { longestMs = 0, firstAtMs = addedAtMs } = before ?? {};
  return { longestMs: Math.max(longestMs, delayMs), firstAtMs, delayMs, changedAtMs: addedAtMs };
}

/** The time beyond which no add postpones the job. */
function latestStartMs(debounce: Debounce | undefined): number {
  if (debounce === undefined) return Infinity;
  const { longestMs, firstAtMs, delayMs, changedAtMs } = debounce;
  return Math.min(changedAtMs + maxDelays * delayMs, firstAtMs + maxDelays * longestMs);
}
