/**
 * Fairness between the tenants of one queue. The grantable jobs of one tenant and one priority form a
 * lane, and the lanes of a priority are served in rotation. This is deficit round robin in which
 * every job costs one quantum, so no deficit is ever carried over. A lane that joins goes last, so
 * its job waits for at most one grant of each other tenant.
 *
 * Source: M. Shreedhar, G. Varghese, "Efficient Fair Queuing Using Deficit Round Robin", 1995.
 */
import { type HeapAccess, IndexedHeap } from "../../../runtime/pure/collections/indexed-heap.ts";

/** The fields of a job that a lane needs. */
interface Queued {
  readonly order: number;
  readonly failed: number;
  readyIndex: number;
}

/** The search for a first attempt gives up after this many lanes, because each tick repeats it. */
const maxSearchedLanes = 1_000;

const byOrder: HeapAccess<Queued> = {
  before: (left, right) => left.order < right.order,
  indexOf: (job) => job.readyIndex,
  setIndex: (job, index) => {
    job.readyIndex = index;
  },
};

/** Apart from `byOrder`, because V8 compiles functions best that see objects of one class. */
const byFirstJob: HeapAccess<{ readonly order: number; ageIndex: number }> = {
  before: (left, right) => left.order < right.order,
  indexOf: (lane) => lane.ageIndex,
  setIndex: (lane, index) => {
    lane.ageIndex = index;
  },
};

/** The usage that counts against the limits of a tenant, or of a whole queue. See limiter.ts. */
export interface Usage {
  /** The number of live leases. */
  running: number;
  /** The number of grants that have reserved a token and have not left the pod yet. */
  unsent: number;
  /** When the token bucket will be full. */
  fullAtMs: number;
}

/** The state of one tenant. */
export class Tenant<T extends Queued> implements Usage {
  /** Empty for the jobs without a tenant. */
  readonly name: string;
  /** One for each priority that the tenant has used. */
  lanes: readonly Lane<T>[] = [];
  /** Its ready, delayed and running jobs. */
  openJobs = 0;
  /** The size of their requests. */
  openBytes = 0;
  /** The jobs in its lanes. */
  queuedJobs = 0;
  /** A limit keeps its lanes out of the round. */
  isBlocked = false;
  /** A job has held the tenant, so its next grant goes to its oldest job of any priority. */
  owesTurn = false;
  running = 0;
  unsent = 0;
  fullAtMs = -Infinity;
  heldUntilMs = -Infinity;
  /** The sequence of its hold's record. */
  holdSequence: number | undefined;
  /** The heap that has its timer, if any. */
  timers: IndexedHeap<Tenant<T>> | undefined;
  timerIndex = -1;
  dueMs = Infinity;

  constructor(name: string) {
    this.name = name;
  }
}

/** The grantable jobs of one tenant and one priority, first in, first out. */
export class Lane<T extends Queued> {
  readonly tenant: Tenant<T>;
  readonly level: Level<T>;
  readonly firstAttempts = new IndexedHeap<T>(byOrder);
  /** The jobs that have failed before. Most lanes never have one. */
  retries: IndexedHeap<T> | undefined;
  /** Its neighbours in the round, while it takes part. */
  next: Lane<T> = this;
  previous: Lane<T> = this;
  /** The order of its first job, and its index in the level's heap or -1. */
  order = 0;
  ageIndex = -1;

  constructor(tenant: Tenant<T>, level: Level<T>) {
    this.tenant = tenant;
    this.level = level;
  }

  first(): T | undefined {
    const job = this.firstAttempts.peek();
    const retry = this.retries?.peek();
    return retry !== undefined && retry.order < (job?.order ?? Infinity) ? retry : job;
  }

  add(job: T): void {
    if (job.failed === 0) this.firstAttempts.put(job);
    else (this.retries ??= new IndexedHeap<T>(byOrder)).put(job);
  }

  remove(job: T): void {
    (this.retries?.has(job) === true ? this.retries : this.firstAttempts).remove(job);
  }
}

/** The lanes of one priority that have a job to grant. */
export class Level<T extends Queued> {
  readonly priority: number;
  /** The grants that higher priorities got by their rank while this one waited (ready-queue.ts). */
  passedOver = 0;
  /** The lane whose turn it is. */
  #current: Lane<T> | undefined;
  readonly #byAge = new IndexedHeap<Lane<T>>(byFirstJob);

  constructor(priority: number) {
    this.priority = priority;
  }

  /** The number of lanes that take turns. */
  get size(): number {
    return this.#byAge.size;
  }

  /** The job whose turn it is. */
  next(): T | undefined {
    return this.#current?.first();
  }

  /** The next job in the round that has not failed before. */
  nextFirstAttempt(): T | undefined {
    let lane = this.#current;
    for (let left = Math.min(this.size, maxSearchedLanes); left > 0; left -= 1) {
      const job = lane?.firstAttempts.peek();
      if (job !== undefined) return job;
      lane = lane?.next;
    }
    return undefined;
  }

  /** The job that has waited longest. */
  oldest(): T | undefined {
    return this.#byAge.peek()?.first();
  }

  /** Passes the turn on, because a job of this lane is being granted. */
  endTurn(lane: Lane<T>): void {
    if (this.#current === lane) this.#current = lane.next;
  }

  /** Lets a lane join, stay or leave after it has changed. */
  update(lane: Lane<T>): void {
    const first = lane.tenant.isBlocked ? undefined : lane.first();
    const isMember = lane.ageIndex >= 0;
    if (first === undefined) {
      if (isMember) this.#leave(lane);
    } else if (!isMember || lane.order !== first.order) {
      if (!isMember) this.#join(lane);
      lane.order = first.order;
      if (!isMember || lane.next !== lane) this.#byAge.put(lane);
    }
  }

  #join(lane: Lane<T>): void {
    this.#current ??= lane;
    lane.next = this.#current;
    lane.previous = this.#current.previous;
    lane.previous.next = lane;
    lane.next.previous = lane;
  }

  #leave(lane: Lane<T>): void {
    this.#byAge.remove(lane);
    if (this.#current === lane) this.#current = lane.next === lane ? undefined : lane.next;
    lane.previous.next = lane.next;
    lane.next.previous = lane.previous;
    lane.next = lane;
    lane.previous = lane;
  }
}
