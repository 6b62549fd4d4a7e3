/**
 * Unique keys merge adds that have not run yet. They promise that only one job of a key has a lease
 * at a time, that no request is granted after a newer one, and that the newest one is not lost. A
 * key is scoped to a tenant and a kind, so the same string in two of either is two keys.
 *
 * The open jobs of a key form a FIFO list, of which only the first can be granted. An add replaces
 * the request of the last one, unless that is running, has a checkpoint or was redriven, and
 * otherwise is queued behind it. So a list has at most two jobs, and one that has returned.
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
 * - **Failing runs.** A run replaces no job that has failed. That one ends as dead instead, or a
 *   schedule that always fails would never show it. The key retains only the last such dead job.
 * - **Stepping aside.** A sleeping parent whose batches wait only for paused tenants leaves the
 *   list when a run is behind it. Whenever it wakes, it *returns* to the end of the list, so it
 *   still never runs beside another job of its key. Only one that has returned may wait there, and
 *   the others sleep on. A job that waits and has a checkpoint is such a one.
 * - **Room.** A schedule *reserves* the room of a job while its key has none in the list, and no
 *   dead one to redrive. So its run needs no free room, and never takes that of others.
 */
import { TenantUsage } from "../../../runtime/pure/tenant-room.ts";
import { awaitedTenantIn } from "../core/job-batches.ts";
import { checkpointBytes, type Debounce, isSchedule, type Job } from "../core/job.ts";
import { type KeyScope, KeysByTenantAndKind } from "./scoped-keys.ts";

/** However often a job is replaced, it is ready after this many delays. */
const maxDelays = 10;

/** The memory of a job's place in a list, besides its key. */
const entryOverheadBytes = 128;

const noJobs: readonly Job[] = [];

/** A job, or the options of an add. */
interface Keyed extends KeyScope {
  readonly uniqueKey?: string | undefined;
  readonly cron?: string | undefined;
  readonly options?: { readonly cron?: string | undefined } | undefined;
}

/** A schedule counts as a kind of its own. No real kind has a space. */
function scheduleScopeOf({ tenant, kind }: KeyScope): KeyScope {
  return { tenant, kind: ` ${kind ?? ""}` };
}

function scopeOf(keyed: Keyed): KeyScope {
  return (keyed.cron ?? keyed.options?.cron) === undefined ? keyed : scheduleScopeOf(keyed);
}

/** The first job of a list, which holds up a later one. The caller must act on it. */
export interface Overtaken {
  readonly job: Job;
  readonly action: "supersede" | "endAsDead" | "stepAside";
}

export class UniqueKeys {
  /** The number of dead schedules that are not superseded. */
  deadSchedules = 0;
  /** The open schedules, and those of them that reserve the room of a run. */
  readonly schedules = new TenantUsage();
  readonly reserved = new TenantUsage();
  /** No list is empty, and no set. */
  readonly #lists = new KeysByTenantAndKind<readonly Job[]>((jobs) => jobs[0]?.tenant);
  readonly #aside = new KeysByTenantAndKind<{ tenant: string | undefined; jobs: Set<Job> }>(
    ({ tenant }) => tenant,
  );
  /** The dead job of each key that is not superseded. */
  readonly #dead = new KeysByTenantAndKind<Job>((job) => job.tenant);
  readonly #replacedRuns = new KeysByTenantAndKind<Job>((job) => job.tenant);
  /** The keys whose first job may have been overtaken since the last `takeOvertaken`. */
  readonly #changed: Keyed[] = [];
  #sizeBytes = 0;

  get sizeBytes(): number {
    const ofOpen = this.#lists.overheadBytes + this.#aside.overheadBytes;
    return this.#sizeBytes + ofOpen + this.#dead.overheadBytes + this.#replacedRuns.overheadBytes;
  }

  /** The open jobs that have this key, of whatever kind. Without a tenant, it looks in all. */
  select(filter: KeyScope, key: string): Job[] {
    const aside = this.#aside.select(filter, key).flatMap(({ jobs }) => [...jobs]);
    return this.#lists.select(filter, key).flat().concat(aside);
  }

  /** The open job of the key that runs first. */
  first(keyed: Keyed): Job | undefined {
    return this.#listOf(keyed)[0];
  }

  /** The open job of the key that has the newest request. */
  last(keyed: Keyed): Job | undefined {
    return this.#listOf(keyed).findLast((job, index) => !hasReturned(job, index));
  }

  /** The job whose request an add with this key replaces. */
  replaceable(key: Keyed, isRun = false): Job | undefined {
    const last = this.last(key);
    if (last === undefined || isSchedule(last)) return last;
    const waits = last.run === 1 && last.state !== "running" && checkpointBytes(last) === 0;
    return waits && !(isRun && last.failed > 0) ? last : undefined;
  }

  /** The dead job of the key that a run has replaced. */
  replacedRun(job: Job): Job | undefined {
    return this.#replacedRuns.get(job, job.uniqueKey);
  }

  /** Whether a job that has stepped aside may return now. */
  hasPlaceFor(job: Job): boolean {
    return !this.#listOf(job).some(hasReturned);
  }

  /** Whether the schedule of this key, if there is one, reserves the room of a run. */
  isReserved({ tenant, kind, uniqueKey }: Keyed): boolean {
    const scope = { tenant, kind };
    return (this.#lists.get(scope, uniqueKey) ?? this.#dead.get(scope, uniqueKey)) === undefined;
  }

  /** Notes that the job has begun to wait, or has become ready. */
  review(job: Job): void {
    if (this.#listOf(job).length > 1) this.#changed.push(job);
  }

  takeOvertaken(): Overtaken | undefined {
    for (let key = this.#changed.pop(); key !== undefined; key = this.#changed.pop()) {
      const list = this.#listOf(key);
      const action = actionOn(list);
      if (action !== undefined && list[0] !== undefined) return { job: list[0], action };
    }
    return undefined;
  }

  /** Whether a newer request of the dead job's key has been granted, or is open. */
  hasNewer(dead: Job): boolean {
    return dead.isSuperseded || this.#listOf(dead).some((it) => !wasPassedBy(it, dead));
  }

  /** Whether a job that has passed this one is the dead job of their key. */
  hasNewerDead(job: Job): boolean {
    const dead = this.#dead.get(scopeOf(job), job.uniqueKey);
    return dead !== undefined && wasPassedBy(job, dead);
  }

  addDead(job: Job): void {
    if (job.earlierDeadRuns !== undefined) this.#replacedRuns.set(job, job.uniqueKey, job);
    if (job.isSuperseded) return;
    this.countRoom(job, -1);
    this.#dead.set(scopeOf(job), job.uniqueKey, job);
    this.countRoom(job, 1);
    if (isSchedule(job)) this.deadSchedules += 1;
  }

  removeDead(job: Job): void {
    if (this.replacedRun(job) === job) this.#replacedRuns.delete(job, job.uniqueKey);
    if (job.isSuperseded) return;
    this.countRoom(job, -1);
    this.#dead.delete(scopeOf(job), job.uniqueKey);
    this.countRoom(job, 1);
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
    const { uniqueKey: key, tenant } = job;
    if (key === undefined) return;
    this.#sizeBytes += entryOverheadBytes + 2 * key.length;
    if (job.isAside) {
      const jobs = this.#aside.get(job, key)?.jobs ?? new Set();
      this.#aside.set(job, key, { tenant, jobs: jobs.add(job) });
    } else this.#setList(job, this.#listOf(job).concat(job));
  }

  leave(job: Job): void {
    const key = job.uniqueKey;
    if (key === undefined) return;
    this.#sizeBytes -= entryOverheadBytes + 2 * key.length;
    if (job.isAside) {
      const jobs = this.#aside.get(job, key)?.jobs;
      if (jobs?.delete(job) && jobs.size === 0) this.#aside.delete(job, key);
      return;
    }
    const rest = this.#listOf(job).filter((it) => it !== job);
    this.#setList(job, rest);
  }

  /** Call it with -1 before a change of a key's jobs or of their sizes, and with 1 after it. */
  countRoom(job: Job, change: 1 | -1): void {
    if (job.uniqueKey === undefined) return;
    const [schedule] = this.#lists.get(scheduleScopeOf(job), job.uniqueKey) ?? noJobs;
    if (schedule === undefined) return;
    this.schedules.count(job.tenant, schedule.request.length, change);
    if (this.isReserved(job)) this.reserved.count(job.tenant, schedule.request.length, change);
  }

  #listOf(keyed: Keyed): readonly Job[] {
    if (keyed.uniqueKey === undefined) return noJobs;
    return this.#lists.get(scopeOf(keyed), keyed.uniqueKey) ?? noJobs;
  }

  #setList(job: Job, list: readonly Job[]): void {
    this.countRoom(job, -1);
    if (list.length === 0) this.#lists.delete(scopeOf(job), job.uniqueKey);
    else this.#lists.set(scopeOf(job), job.uniqueKey, list);
    this.countRoom(job, 1);
  }
}

function hasReturned(job: Job, index: number): boolean {
  return index > 0 && checkpointBytes(job) > 0;
}

/** Only a job that has stepped aside can be open while a newer one of its key has ended. */
function wasPassedBy(open: Job, dead: Job): boolean {
  return open.isRun === true && checkpointBytes(open) > 0 && open.createdAtMs < dead.createdAtMs;
}

function actionOn(list: readonly Job[]): Overtaken["action"] | undefined {
  const [first, ...later] = list;
  if (first === undefined) return undefined;
  const next = later.find((it) => checkpointBytes(it) === 0);
  if (next?.state === "ready" && hasFailedAndWaits(first)) {
    // The next such dead job would take an idempotency key with it.
    const isKept = next.isRun && first.failed > 0 && first.idempotencyKey === undefined;
    return isKept ? "endAsDead" : "supersede";
  }
  const sleeps = first.state === "delayed" && first.isSleepDelay;
  const holdsUpRun = sleeps && later.some(({ isRun }) => isRun);
  return holdsUpRun && awaitedTenantIn(first.checkpoint?.data) ? "stepAside" : undefined;
}

/** Whether an open job has had its chance and is not running, so that newer work may end it. */
export function hasFailedAndWaits(job: Job): boolean {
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
