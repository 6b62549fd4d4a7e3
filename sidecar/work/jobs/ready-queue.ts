/**
 * The ready jobs of a queue in grant order. The highest priority that has a grantable job goes
 * first. A lower one that it has passed over `maxPassedOver` times gets the next grant. This is
 * weighted round robin: while k lower priorities wait, each gets one of 9 + k grants. Time plays no
 * part, so a backlog of any age never delays an urgent job. A new primary counts from 0.
 *
 * Within a priority the tenants are served round-robin (fairness.ts), and each tenant is first
 * in, first out. A job that puts its tenant on hold goes to the back. That does not help the tenant's
 * jobs of lower priorities, so the first grant after a hold goes to the tenant's oldest job.
 *
 * A tenant's ordering key lists its open jobs by position, whether ready, delayed or running.
 * Only the first, its head, can be granted, and it stays the head until it ends. So the order
 * depends on positions alone, which stay with the jobs through a failover and a restart.
 * A unique key has such a list too (unique-keys.ts). Both follow positions, so they never deadlock.
 */
import { IndexedHeap, type HeapAccess } from "../../../runtime/pure/collections/indexed-heap.ts";
import { type Tenant, Lane, Level } from "../core/fairness.ts";
import { type Job, laneOf } from "../core/job.ts";
import { type KeyScope, KeysByTenant } from "./scoped-keys.ts";
import { UniqueKeys } from "./unique-keys.ts";

/** A waiting priority gets a grant for every so many that go to the highest one. */
const maxPassedOver = 9;

const byPosition: HeapAccess<Job> = {
  before: (left, right) => left.position < right.position,
  indexOf: (job) => job.keyIndex,
  setIndex: (job, index) => {
    job.keyIndex = index;
  },
};

type OrderedJobs = Pick<IndexedHeap<Job>, "size" | "peek" | "values">;

/** Each change costs O(log n). */
export class ReadyQueue {
  readonly uniqueKeys = new UniqueKeys();
  /** The sequences of jobs that are never grantable. See ../queue/paging.ts. */
  readonly parked = new Set<number>();
  /** The priorities that have been used, the highest first. Most queues have one. */
  readonly #levels: Level<Job>[] = [];
  /** The open jobs of each ordering key. No heap is empty. */
  readonly #keys = new KeysByTenant<IndexedHeap<Job>>((jobs) => jobs.peek()?.tenant);
  #grantable = 0;

  /** The number of jobs that could be granted now, unless the whole queue is at a limit. */
  get grantable(): number {
    return this.#grantable;
  }

  /** The memory of the indexes of keys, as far as it is not charged with each job. */
  get keyBytes(): number {
    return this.uniqueKeys.sizeBytes + this.#keys.overheadBytes;
  }

  /** Lists a new or redriven job under its keys. Its position is the highest so far. */
  join(job: Job, tenant: Tenant<Job>): void {
    job.lane = this.#lane(tenant, job.priority);
    this.uniqueKeys.join(job);
    const name = job.orderingKey;
    if (name === undefined) return;
    const key = this.#keys.get(job.tenant, name) ?? new IndexedHeap<Job>(byPosition);
    key.put(job);
    if (key.size === 1) this.#keys.set(name, key);
  }

  /** The open jobs of an ordering key, in a heap for each tenant. Without one, it looks in all. */
  ofOrderingKey(filter: KeyScope, name: string): readonly OrderedJobs[] {
    return this.#keys.select(filter, name);
  }

  /** The number of lanes of a priority that have a job to grant. */
  lanesOf(priority: number): number {
    return this.#levels.find((it) => it.priority === priority)?.size ?? 0;
  }

  /** Adds a job that has become ready. */
  add(job: Job): void {
    if (this.blockedBy(job) !== undefined) return;
    if (this.parked.size > 0 && this.parked.has(job.sequence)) return;
    if ((this.uniqueKeys.first(job) ?? job) !== job) return;
    const lane = laneOf(job);
    lane.add(job);
    this.#count(lane, 1);
  }

  /**
   * Removes a job that is granted, delayed or ended.
   * @param hasEnded the job will not return in this run, so its ordering key moves to the next
   *   job.
   */
  remove(job: Job, hasEnded: boolean): void {
    if (job.readyIndex >= 0) {
      const lane = laneOf(job);
      lane.remove(job);
      this.#count(lane, -1);
      // A later job must not inherit the count. A level that is only blocked retains it.
      if (hasEnded && !isWaiting(lane.level)) lane.level.passedOver = 0;
    }
    if (!hasEnded) return;
    this.uniqueKeys.leave(job);
    this.#leaveKey(job);
    const next = this.uniqueKeys.first(job);
    if (next?.state === "ready" && next.readyIndex < 0) this.add(next);
  }

  /** Takes the jobs of a tenant out of the round, or puts them back, without touching any. */
  setBlocked(tenant: Tenant<Job>, isBlocked: boolean): void {
    if (tenant.isBlocked === isBlocked) return;
    tenant.isBlocked = isBlocked;
    this.#grantable += isBlocked ? -tenant.queuedJobs : tenant.queuedJobs;
    for (const lane of tenant.lanes) lane.level.update(lane);
  }

  /** Chooses the next job, which the caller must grant. It looks at no more than ten levels. */
  choose(): Job | undefined {
    const job = this.#next();
    job?.lane?.level.endTurn(job.lane);
    return job;
  }

  /**
   * The next job of the highest priority that has not failed before. Its grant takes no turn of
   * its tenant or priority, because a retry that it passes could otherwise lose every turn.
   */
  nextFirstAttempt(): Job | undefined {
    for (const level of this.#levels) {
      const job = level.nextFirstAttempt();
      if (job !== undefined) return job;
    }
    return undefined;
  }

  /** @returns n if this priority gets one of n grants, or undefined if no higher one waits. */
  shareOf(priority: number): number | undefined {
    const [highest, ...lower] = this.#levels.filter(isWaiting);
    return (highest?.priority ?? 0) > priority ? maxPassedOver + lower.length : undefined;
  }

  /** When the oldest grantable job became ready. Undefined if there is none. */
  oldestSinceMs(): number | undefined {
    let oldest: number | undefined;
    for (const level of this.#levels) {
      const job = level.oldest();
      if (job !== undefined && (oldest === undefined || job.readySinceMs < oldest)) {
        oldest = job.readySinceMs;
      }
    }
    return oldest;
  }

  /** The head of the job's ordering key, if that is another job. */
  blockedBy(job: Job): Job | undefined {
    const name = job.orderingKey;
    const head = name === undefined ? undefined : this.#keys.get(job.tenant, name)?.peek();
    return head === job ? undefined : head;
  }

  #next(): Job | undefined {
    if (this.#levels.length === 1) return this.#levels[0]?.next();
    const due = this.#levels.find(isDue);
    const chosen = due ?? this.#levels.find(isWaiting);
    if (chosen === undefined) return undefined;
    if (due === undefined) for (const it of this.#levels) if (isWaiting(it)) it.passedOver += 1;
    chosen.passedOver = 0;
    const job = chosen.next();
    const tenant = job?.lane?.tenant;
    if (tenant?.owesTurn !== true) return job;
    tenant.owesTurn = false;
    const firsts = tenant.lanes.flatMap((lane) => lane.first() ?? []);
    return firsts.sort((one, other) => one.order - other.order)[0];
  }

  #leaveKey(job: Job): void {
    const name = job.orderingKey;
    const key = name === undefined ? undefined : this.#keys.get(job.tenant, name);
    if (name === undefined || key === undefined) return;
    const wasHead = key.peek() === job;
    if (wasHead && key.size === 1) this.#keys.delete(job.tenant, name);
    key.remove(job);
    const head = key.peek();
    if (wasHead && head?.state === "ready") this.add(head);
  }

  #count(lane: Lane<Job>, change: 1 | -1): void {
    lane.level.update(lane);
    lane.tenant.queuedJobs += change;
    if (!lane.tenant.isBlocked) this.#grantable += change;
  }

  #lane(tenant: Tenant<Job>, priority: number): Lane<Job> {
    for (const lane of tenant.lanes) if (lane.level.priority === priority) return lane;
    const level = this.#levels.find((it) => it.priority === priority) ?? new Level<Job>(priority);
    if (!this.#levels.includes(level)) {
      this.#levels.push(level);
      this.#levels.sort((one, other) => other.priority - one.priority);
    }
    const lane = new Lane(tenant, level);
    // `push` would reserve room for 16 more lanes in every tenant.
    tenant.lanes = tenant.lanes.concat(lane);
    return lane;
  }
}

function isWaiting(level: Level<Job>): boolean {
  return level.size > 0;
}

function isDue(level: Level<Job>): boolean {
  return level.passedOver >= maxPassedOver && isWaiting(level);
}
