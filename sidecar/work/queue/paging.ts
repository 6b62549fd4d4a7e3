/** Moves jobs between PostgreSQL and the queue in memory. ../window/window.ts explains it. */
import type { Job as JobRecord } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { isSchedule, Job, type KnownJob } from "../core/job.ts";
import type { ReadyCounts } from "../jobs/tenants/limiter.ts";
import type { RestoredRecord } from "../jobs/state-records.ts";
import { startAfter } from "../jobs/unique-keys.ts";
import type { DemandState } from "./demand-state.ts";
import { failingOf } from "./views/demand-views.ts";
import { jobFromRecord } from "./job-record.ts";
import { restoreJob, restoreRecord } from "./restore.ts";
import { busiestTenants } from "./views/tenant-views.ts";
import type { OwnAdd } from "./scheduling.ts";
import { lacksWindowBytes } from "./views/window-bytes.ts";

type RestoredRow = RestoredRecord<JobRecord>;

export interface LoadOptions {
  /** The job is not granted until `unpark`. */
  readonly isParked: boolean;
  /** Why its request does not fit the contract. A job that waits is then dead. */
  readonly problem?: string | undefined;
  /** It is an add that `merge` has found no job for. */
  readonly isAdd: boolean;
}

/** The row of an add with a unique key. ../window/merges.ts explains it. */
export interface UnmergedAdd extends Omit<RestoredRow, "sequence">, Pick<LoadOptions, "problem"> {
  readonly keepsExisting: boolean;
  /** No sidecar has checked its rule, which only a schedule that has it already may keep. */
  readonly hasAmbiguousRule?: boolean;
  /** A job that has had a lease since the add was made. */
  readonly runningSequence: number | undefined;
}

/** Neither loading nor forgetting a job counts as a change of its record. */
export class Paging {
  readonly #state: DemandState;
  readonly #ownAdds: OwnAdd[] = [];

  constructor(state: DemandState) {
    this.#state = state;
  }

  /** The number of jobs that are ready or delayed. */
  get waitingJobs(): number {
    const { ready, delayed } = this.#state.store.counts();
    return ready + delayed;
  }

  /** Whether any ready row could be granted now, unless its tenant is restricted. */
  get allowsGrant(): boolean {
    const { limiter } = this.#state.store;
    const isOpen = limiter.allowsGrant && !limiter.demandRate.isClosed;
    return this.#state.isGranting && isOpen && limiter.allowsNewTenant;
  }

  /** A sequence that no job has. Those of earlier terms may be anywhere. */
  nextSequence(): number {
    const { idIssuer, store } = this.#state;
    let sequence = idIssuer.next();
    while (store.get(sequence) !== undefined) sequence = idIssuer.next();
    return sequence;
  }

  get(sequence: number): KnownJob | undefined {
    return this.#state.store.get(sequence);
  }

  /** Takes over a tenant or a pause. */
  loadState(restored: RestoredRecord, nowMs: number): void {
    restoreRecord(this.#state, restored, nowMs);
    this.#state.store.unmarkChanged(restored.sequence);
  }

  load(restored: RestoredRow, { isParked, problem, isAdd }: LoadOptions, nowMs: number): void {
    const { store } = this.#state;
    const { sequence, record } = restored;
    if (isParked) store.ready.parked.add(sequence);
    restoreJob(this.#state, restored, nowMs);
    const job = store.get(sequence);
    // A lease whose worker has restarted does not continue, and its row must say so.
    if (record.state !== "running" || job?.state === "running") store.unmarkChanged(sequence);
    if (job?.state !== "ready" && job?.state !== "delayed") return;
    if (isAdd) job.debounce = startAfter(timesOf(job, restored)).debounce;
    // An invalid schedule ends also behind a working one, whose key it would never get.
    if (isAdd && isSchedule(job) && problem !== undefined) this.#endInvalid(job, problem, nowMs);
    else this.#reviewWaiting(job, problem, nowMs);
    if (isAdd) this.#state.scheduling.start(job, restored.recordedAtMs, nowMs);
  }

  /** @returns the sequence of the job that has taken the add, or undefined if none may. */
  merge(given: UnmergedAdd, nowMs: number): number | undefined {
    const { scheduling } = this.#state;
    const { uniqueKeys } = this.#state.store.ready;
    const add = jobFromRecord(given.record, 0, given.recordedAtMs);
    if (given.keepsExisting) return uniqueKeys.last(add)?.sequence;
    const job = uniqueKeys.replaceable(add, add.isRun);
    if (job === undefined || job.sequence === given.runningSequence) return undefined;
    // An invalid add becomes a dead job of its own, so that a typo ends no working schedule.
    const { problem, hasAmbiguousRule = false } = given;
    if (isSchedule(job) && (problem || !scheduling.acceptsRule(job, add, hasAmbiguousRule))) {
      return undefined;
    }
    const { debounce, readyAtMs } = startAfter(timesOf(add, given), job);
    const { request, contractTag, options, deadlineAtMs, lifetimeMs, isRun } = add;
    const limits = { deadlineAtMs, lifetimeMs, debounce };
    const replacement = { request, contractTag, options, isRun, ...limits };
    const times = { addedAtMs: given.recordedAtMs, readyAtMs };
    scheduling.replace(job, replacement, times, nowMs);
    if (job.outcome === undefined) this.#reviewWaiting(job, given.problem, nowMs);
    return job.sequence;
  }

  /** From now on, the adds of schedules wait for `takeOwnAdds`, and the queue accepts none. */
  collectOwnAdds(): void {
    this.#state.scheduling.insert = (add) => this.#ownAdds.push(add);
  }

  get hasOwnAdds(): boolean {
    return this.#ownAdds.length > 0;
  }

  takeOwnAdds(): readonly OwnAdd[] {
    return this.#ownAdds.splice(0);
  }

  /** See `JobStore.setAlias`. */
  setAlias(id: string, sequence: number | undefined): void {
    this.#state.store.setAlias(id, sequence);
  }

  /** Whether a job is ready, but waits for another of its unique key. */
  isBehind(sequence: number): boolean {
    const job = this.get(sequence);
    return job?.state === "ready" && this.#isSecond(job);
  }

  /** The jobs that would be granted, if this one had not begun with their ordering key. */
  heldBackBy(sequence: number): Job[] {
    const { ready } = this.#state.store;
    const job = this.get(sequence);
    if (!(job instanceof Job) || job.orderingKey === undefined) return [];
    if (job.delivery === 0 || this.isParked(sequence)) return [];
    const [own] = ready.ofOrderingKey({ tenant: job.tenant ?? "" }, job.orderingKey);
    const all = own?.values() ?? [];
    return all.filter((it) => ready.blockedBy(it) === job && !this.isParked(it.sequence));
  }

  /** See `Kinds.isUnserved`. */
  unservedKinds(nowMs: number): string[] {
    return this.#state.store.kinds.unserved(nowMs);
  }

  /** Whether a job is delayed because it was given back, and its kind is unserved. */
  isUnserved(sequence: number, nowMs: number): boolean {
    const job = this.get(sequence);
    if (job?.state !== "delayed" || job.lease?.end !== "release") return false;
    return this.#state.store.kinds.isUnserved(job.kind ?? "", nowMs);
  }

  /** From now on, a dead job that is redriven is not granted until `unpark`. */
  parkRedriven(): void {
    this.#state.store.parksRedriven = true;
  }

  unpark(sequence: number): void {
    const { store } = this.#state;
    const job = store.get(sequence);
    if (store.ready.parked.delete(sequence) && job?.state === "ready") store.ready.add(job);
  }

  isParked(sequence: number): boolean {
    return this.#state.store.ready.parked.has(sequence);
  }

  /** Drops a job that is not running. */
  forget(sequence: number): void {
    const { store } = this.#state;
    const job = store.get(sequence);
    if (job !== undefined) store.forget(job);
    store.ready.parked.delete(sequence);
  }

  /** The number of lanes of a level that have a job to grant. See `rankOf`. */
  lanesOf(rank: number): number {
    return this.#state.store.fairness.lanesOf(rank);
  }

  /** @param key is empty for the jobs without one. */
  isBlocked(key: string): boolean {
    const { tenants, limiter } = this.#state.store;
    const known = tenants.find(key);
    return known !== undefined && limiter.isBlocked(known);
  }

  /** Scans the tenants that have a record. */
  pausedTenants(nowMs: number): string[] {
    const tenants = this.#state.store.tenants.records.tenants();
    return tenants.filter((it) => it.pausedUntilMs > nowMs).map(({ name }) => name);
  }

  /** Whether a tenant has all its bytes of the window, so that none of its rows is loaded. */
  lacksBytes(tenant: string): boolean {
    return lacksWindowBytes(this.#state, tenant);
  }

  /** Sets the limit of `lacksBytes`. */
  setMaxBytes(maxBytes: number): void {
    this.#state.windowBytes = maxBytes;
  }

  /** The number of jobs that wait for their turn in a lane. */
  jobsOf(rank: number, key: string): number {
    const lanes = this.#state.store.tenants.find(key)?.lanes;
    return lanes?.find(({ level }) => level.priority === rank)?.size ?? 0;
  }

  /** See `Limiter.restrictedTenants`. */
  restrictedTenants(): string[] {
    return this.#state.store.limiter.restrictedTenants();
  }

  /** The parts of the report that must count the rows which are not loaded too. */
  tenantsReport(counts: ReadyCounts, nowMs: number) {
    const limited = this.#state.store.limiter.limited(nowMs, counts);
    return { limited, busiestTenants: busiestTenants(this.#state, counts.byTenant) };
  }

  /** See `Retries.failing`. */
  failing(pendingJobs: number, retries: ReadonlyMap<string, number>, nowMs: number) {
    return failingOf(this.#state, { pendingJobs, retries }, nowMs);
  }

  /** The ready jobs, the first of each lane first. Scans all jobs. */
  readyJobs(): Job[] {
    const jobs = [...this.#state.store.all()].filter((it) => it instanceof Job);
    return jobs.filter(({ state }) => state === "ready").sort((a, b) => a.order - b.order);
  }

  /**
   * Ends a waiting job whose request is invalid. The second job of a unique key is parked
   * instead, and so is loaded again when it is the first.
   */
  #reviewWaiting(job: Job, problem: string | undefined, nowMs: number): void {
    if (this.#isSecond(job)) this.#state.store.ready.parked.add(job.sequence);
    else if (problem !== undefined) this.#endInvalid(job, problem, nowMs);
  }

  #endInvalid(job: Job, message: string, nowMs: number): void {
    this.#state.settler.withdraw(job, "dead", { code: "INVALID_PAYLOAD", message }, nowMs);
  }

  #isSecond(job: Job): boolean {
    return !job.isAside && (this.#state.store.ready.uniqueKeys.first(job) ?? job) !== job;
  }
}

/** The row of an add has not changed since it was made, so its record has the whole delay. */
function timesOf(add: Job, { record, recordedAtMs }: Omit<RestoredRow, "sequence">) {
  const hasRunAt = add.options?.runAtEpochMs !== undefined;
  return { addedAtMs: recordedAtMs, delayMs: Math.round(record.readyInMs), hasRunAt };
}
