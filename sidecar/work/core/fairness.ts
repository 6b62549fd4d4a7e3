/**
 * Decides whose job gets a free slot. The grantable jobs of one tenant and one priority form a
 * *lane*, and the lanes of one priority a *level*. A job of cost 0 is *costless*, and its priority
 * counts as half a step higher here (`rankOf`). Only those levels compete while the Demand's rate
 * is closed.
 *
 * **Between tenants** `compare` decides: the fewest running jobs, then the highest priority, then
 * the least worker time. The first sees a job while it runs, so it needs no estimate. The others
 * matter most when there are more tenants than slots. Running jobs and worker time are divided by
 * the tenant's *weight*. The first is rounded down, or any tenant without a running job would go
 * first, and among many tenants a weight would buy only one slot.
 *
 * **Priorities are not strict.** One that was passed over `maxPassedOver` times goes next, so while
 * k lower priorities wait, each gets one of 9 + k grants. This is counted twice: by the levels for
 * the ties between tenants, and by each tenant for its own lanes. With only the first count, other
 * tenants could take every turn of a low priority. A job's age plays no part, so a backlog never
 * delays a higher priority.
 *
 * **Worker time** is charged when an attempt ends, and is measured on a virtual clock. A grant
 * brings the clock and its tenant to the later of their times, and a tenant that begins to wait is
 * brought up to the clock. So nobody saves credit, and nobody owes time from before its last grant.
 *
 * **Costs** are charged at the grant, on a virtual clock of their own, and are corrected when the
 * attempt ends. While the Demand's rate is scarcer than the slots, the tenant with the least cost
 * for its weight goes next, if it runs fewer jobs than there are free slots. Without that
 * condition, a tenant whose functions hang would get every slot. A queue whose jobs name no cost
 * skips all this.
 *
 * **Urgent jobs** form one *tier*, and all others the second. The rules above hold within a tier,
 * and each has its own clock of costs. The urgent tier goes first, but while the other waits, that
 * one keeps a tenth of the slots and a tenth of the cost. A tenth of the grants would leave it
 * almost nothing beside large or slow urgent jobs. Without a rate for the Demand, no grant costs
 * more than 1.
 *
 * **Leasing ahead.** A job that waits in a worker takes the next free slot, whoever frees it. So a
 * slow tenant would get the slots of a quick one. While several tenants wait, the job of one that
 * is much slower than the quickest is granted only for a slot that is free. A tenant is
 * *sparse* if it has no running job, and has had no grant since it began to wait. Its job need not
 * wait behind those in a worker (../worker/lease-ahead.ts).
 *
 * Nothing is stored. A new primary counts the leases, and forgets the times, costs and turns.
 *
 * Source: P. Goyal, H. Vin, H. Cheng, "Start-time Fair Queueing", 1996.
 */
import { type HeapAccess, IndexedHeap } from "../../../runtime/pure/collections/indexed-heap.ts";
import type { Rate } from "../../../runtime/pure/token-bucket.ts";
import { urgentPriority } from "./add-options.ts";
import { maxAheadRunMs } from "./credit-limits.ts";

/** The fields of a job that a lane needs. */
interface Queued {
  readonly order: number;
  readonly failed: number;
  readonly cost: number;
  readyIndex: number;
}

type Ranked = Pick<Lane<Queued>, "turnIndex"> & {
  readonly tenant: Pick<Tenant<Queued>, "runningShare" | "usedMs" | "turn">;
  readonly level: { readonly priority: number };
};

/** Negative if the first lane's tenant should get a free slot before the other's. */
function compare(one: Ranked, other: Ranked): number {
  return (
    one.tenant.runningShare - other.tenant.runningShare ||
    other.level.priority - one.level.priority ||
    one.tenant.usedMs - other.tenant.usedMs ||
    one.tenant.turn - other.tenant.turn
  );
}

/** A waiting priority gets a grant for every so many that go to the highest one. */
const maxPassedOver = 9;

/**
 * A tenant is slow if its jobs take so many times as long as the quickest. Below `minMs`, a queue
 * cannot tell a run time from the delays of its messages.
 */
const slowness = { factor: 4, minMs: 5 } as const;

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

const byTurn: HeapAccess<Ranked> = {
  before: (left, right) => compare(left, right) < 0,
  indexOf: (lane) => lane.turnIndex,
  setIndex: (lane, index) => {
    lane.turnIndex = index;
  },
};

const byCost: HeapAccess<Ranked & Pick<Lane<Queued>, "spent" | "costIndex">> = {
  before: (left, right) => (left.spent - right.spent || left.tenant.turn - right.tenant.turn) < 0,
  indexOf: (lane) => lane.costIndex,
  setIndex: (lane, index) => {
    lane.costIndex = index;
  },
};

/** The Demand's rate, as far as the order depends on it. See ../jobs/tenants/demand-rate.ts. */
export interface SharedRate {
  /** It holds back all jobs that are not costless. */
  readonly isClosed: boolean;
  /** The last tick has ended with it closed. */
  readonly isScarce: boolean;
  /** The most that one attempt can take from it. */
  readonly maxCharge: number;
}

/** The usage that counts against the limits of a tenant, or of a whole queue. See limiter.ts. */
export interface Usage {
  /** The number of live leases. */
  running: number;
  /** The tokens that are reserved for grants which have not left the pod yet. */
  unsent: number;
  /** When the token bucket will be full. */
  fullAtMs: number;
}

/** See `TenantSettings` in work.proto of spillway.app.v1. */
export interface TenantSettings {
  readonly weight?: number | undefined;
  readonly maxRunning?: number | undefined;
  readonly rateLimit?: Rate | undefined;
}

/** See `TenantPauseRecord` in queues.proto. */
export interface TenantPause {
  readonly reason: string;
  readonly sinceEpochMs: number;
  /** Infinity if it has no end. */
  readonly untilMs: number;
  readonly isOfCall: boolean;
}

/** The state of one tenant. */
export class Tenant<T extends Queued> implements Usage {
  /** Empty for the jobs without a tenant. */
  readonly name: string;
  /** One for each priority that the tenant has used, the highest first. */
  lanes: readonly Lane<T>[] = [];
  /** Its ready, delayed and running jobs. */
  openJobs = 0;
  /** The size of their requests. */
  openBytes = 0;
  delayedJobs = 0;
  /** The jobs in its lanes. */
  queuedJobs = 0;
  /** A limit keeps its lanes out of their levels. */
  isBlocked = false;
  /** A job has paused the tenant, so its next grant goes to its oldest job of any priority. */
  owesTurn = false;
  /** It has had no grant since it began to wait. */
  isNew = false;
  /** Its worker time, on the virtual clock. */
  usedMs = 0;
  /** The cost of its jobs in each tier, on the clock of that tier. */
  spent = 0;
  urgentSpent = 0;
  /** Refunds that came when the clock had passed them. They pay for its next grants. */
  credit = 0;
  wasCharged = false;
  /** How long its attempts have lately taken. Undefined until one has ended. */
  runMs: number | undefined;
  /** Rises when it begins to wait and with each grant, so that equal tenants take turns. */
  turn = 0;
  running = 0;
  unsent = 0;
  fullAtMs = -Infinity;
  /** Undefined if it has none. Change them with `Fairness.configure`. */
  settings: TenantSettings | undefined;
  /** It may be over, until the tenant's next review. */
  pause: TenantPause | undefined;
  /** The heap that has its timer, if any. */
  timers: IndexedHeap<Tenant<T>> | undefined;
  timerIndex = -1;
  dueMs = Infinity;

  constructor(name: string) {
    this.name = name;
  }

  get weight(): number {
    return this.settings?.weight ?? 1;
  }

  get runningShare(): number {
    return Math.floor(this.running / this.weight);
  }

  /** This includes those that wait for an earlier job of their key. */
  get readyJobs(): number {
    return this.openJobs - this.running - this.delayedJobs;
  }

  get pausedUntilMs(): number {
    return this.pause?.untilMs ?? -Infinity;
  }

  get isSparse(): boolean {
    return this.isNew && this.running === 0;
  }

  /** Whether it has a job that could be granted now. */
  get isWaiting(): boolean {
    return this.queuedJobs > 0 && !this.isBlocked;
  }

  /** Chooses the next of its own jobs, which the caller must grant. */
  choose(competes: (level: Level<T>) => boolean): T | undefined {
    if (this.lanes.length === 1) return this.lanes[0]?.first();
    const lanes = this.lanes.filter(({ level }) => competes(level));
    const lane = lanes.find(isDue) ?? lanes.find(hasJob);
    if (lane !== undefined) countTurn(lanes, lane, hasJob);
    if (!this.owesTurn) return lane?.first();
    this.owesTurn = false;
    const firsts = lanes.flatMap((it) => it.first() ?? []);
    return firsts.sort((one, other) => one.order - other.order)[0];
  }

  /**
   * @returns n if this level gets one of its n grants in the tier, or undefined if none is higher.
   */
  shareOf({ priority, tier }: Level<T>): number | undefined {
    const [highest, ...lower] = this.lanes.filter((it) => it.level.tier === tier && hasJob(it));
    return (highest?.level.priority ?? 0) > priority ? maxPassedOver + lower.length : undefined;
  }
}

/** The grantable jobs of one tenant and one priority, first in, first out. */
export class Lane<T extends Queued> {
  readonly tenant: Tenant<T>;
  readonly level: Level<T>;
  readonly firstAttempts = new IndexedHeap<T>(byOrder);
  /** The jobs that have failed before. Most lanes never have one. */
  retries: IndexedHeap<T> | undefined;
  /** The grants that higher priorities of its tenant got by their rank while it waited. */
  passedOver = 0;
  /** The order of its first job. */
  order = 0;
  /** Its indexes in the heaps of its level, or -1. */
  ageIndex = -1;
  turnIndex = -1;
  costIndex = -1;

  constructor(tenant: Tenant<T>, level: Level<T>) {
    this.tenant = tenant;
    this.level = level;
  }

  get size(): number {
    return this.firstAttempts.size + (this.retries?.size ?? 0);
  }

  /** The cost of its tenant in its tier. */
  get spent(): number {
    return this.level.tier.isUrgent ? this.tenant.urgentSpent : this.tenant.spent;
  }

  set spent(spent: number) {
    if (this.level.tier.isUrgent) this.tenant.urgentSpent = spent;
    else this.tenant.spent = spent;
    reorder(this.tenant);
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

/** The urgent jobs of a queue, or all others. */
interface Tier<T extends Queued> {
  readonly isUrgent: boolean;
  /** The highest first. */
  readonly levels: Level<T>[];
  running: number;
  costClock: number;
}

/** The lanes of one priority that have a job to grant. */
class Level<T extends Queued> {
  readonly priority: number;
  /** The ties between tenants that higher priorities have won against this one. */
  passedOver = 0;
  readonly byTurn = new IndexedHeap<Lane<T>>(byTurn);
  readonly byAge = new IndexedHeap<Lane<T>>(byFirstJob);
  /** Undefined until a job of the queue has named a cost, and in a costless level. */
  byCost: IndexedHeap<Lane<T>> | undefined;
  readonly tier: Tier<T>;
  readonly isCostless: boolean;

  constructor(priority: number, tier: Tier<T>) {
    this.priority = priority;
    this.tier = tier;
    this.isCostless = !Number.isInteger(priority);
  }

  orderByCost(): void {
    if (this.isCostless) return;
    this.byCost = new IndexedHeap<Lane<T>>(byCost);
    for (const lane of this.byTurn.values()) this.byCost.put(lane);
  }

  /** The first lane with a job that has not failed before. */
  withFirstAttempt(): Lane<T> | undefined {
    let best: Lane<T> | undefined;
    for (let index = 0; index < Math.min(this.byTurn.size, maxSearchedLanes); index += 1) {
      const lane = this.byTurn.at(index);
      if (lane === undefined || lane.firstAttempts.size === 0) continue;
      if (index === 0) return lane;
      best = earlier(best, lane);
    }
    return best;
  }

  /** Lets a lane join, stay or leave after its jobs have changed. */
  update(lane: Lane<T>): void {
    const first = lane.tenant.isBlocked ? undefined : lane.first();
    const isMember = lane.turnIndex >= 0;
    if (first === undefined) {
      this.byTurn.remove(lane);
      this.byAge.remove(lane);
      this.byCost?.remove(lane);
    } else if (!isMember || lane.order !== first.order) {
      lane.order = first.order;
      this.byAge.put(lane);
      if (isMember) return;
      this.byTurn.put(lane);
      this.byCost?.put(lane);
    }
  }
}

/** The grantable jobs of a queue. Each change costs O(log n) for each priority of its tenant. */
export class Fairness<T extends Queued> {
  /** The priorities that have been used, the highest first. Most queues have one. */
  #levels: readonly Level<T>[] = [];
  readonly #urgent: Tier<T> = { isUrgent: true, levels: [], running: 0, costClock: 0 };
  readonly #others: Tier<T> = { isUrgent: false, levels: [], running: 0, costClock: 0 };
  /** Above 0, urgent jobs have had more than nine tenths of the cost while others waited. */
  #urgentLead = 0;
  #hasCosts = false;
  /** The limiter sets these two. The slots are the workers', or `maxRunning.demand` if fewer. */
  rate: SharedRate = { isClosed: false, isScarce: false, maxCharge: 1 };
  slots = 0;
  #grantable = 0;
  #waitingTenants = 0;
  #clockMs = 0;
  #lastTurn = 0;
  /** The shortest recent attempt. It rises with each longer one, so that it forgets. */
  #quickestMs = Infinity;

  /** The number of jobs that could be granted now, unless the whole queue is at a limit. */
  get grantable(): number {
    return this.#grantable;
  }

  get hasCostlessJob(): boolean {
    return this.#hasCosts && this.#levels.some((it) => it.isCostless && it.byTurn.size > 0);
  }

  get hasUrgentJob(): boolean {
    return hasGrantable(this.#urgent);
  }

  /** Whether a job or an attempt has ever named a cost. */
  get hasCosts(): boolean {
    return this.#hasCosts;
  }

  /** The number of tenants that have a grantable job. */
  get waitingTenants(): number {
    return this.#waitingTenants;
  }

  /** Whether the next job must not be leased ahead. A tenant's first job shows if it is quick. */
  get needsFreeSlot(): boolean {
    const tenant = this.#waitingTenants > 1 ? this.#next()?.tenant : undefined;
    if (tenant === undefined) return false;
    if (tenant.runMs === undefined) return tenant.running > 0;
    const slowMs = Math.max(slowness.minMs, slowness.factor * this.#quickestMs);
    return tenant.runMs > Math.min(slowMs, maxAheadRunMs);
  }

  /** Whether the next job may use a spare credit. */
  get deservesSpare(): boolean {
    const lane = this.#next();
    if (lane === undefined) return false;
    return lane.tenant.isSparse || (lane.level.tier.isUrgent && this.#urgent.running === 0);
  }

  /** Finds or creates a lane. */
  lane(tenant: Tenant<T>, priority: number): Lane<T> {
    for (const lane of tenant.lanes) if (lane.level.priority === priority) return lane;
    const level = this.#levels.find((it) => it.priority === priority) ?? this.#addLevel(priority);
    const lane = new Lane(tenant, level);
    // `push` would reserve room for 16 more lanes in every tenant.
    tenant.lanes = tenant.lanes.concat(lane).sort((a, b) => b.level.priority - a.level.priority);
    return lane;
  }

  /** The number of lanes of a priority that have a job to grant. */
  lanesOf(priority: number): number {
    return this.#levels.find((it) => it.priority === priority)?.byTurn.size ?? 0;
  }

  /** Call it when a cost is named. */
  orderByCost(): void {
    if (this.#hasCosts) return;
    this.#hasCosts = true;
    for (const level of this.#levels) level.orderByCost();
  }

  /** Charges a grant with what it takes from the Demand's rate. */
  charge(lane: Lane<T>, cost: number): void {
    if (!this.#hasCosts || cost === 0) return;
    const { tenant, level } = lane;
    const { tier } = level;
    tier.costClock = Math.max(tier.costClock, lane.spent);
    const prepaid = Math.min(tenant.credit, cost);
    tenant.credit -= prepaid;
    lane.spent = tier.costClock + (cost - prepaid) / tenant.weight;
    // As in `leaseEnded`, new tenants must move the clock.
    if (!tenant.wasCharged) tier.costClock += cost / (this.#waitingTenants + 1);
    tenant.wasCharged = true;
  }

  /** Adds to the charge of an attempt, or with a negative number lowers it. */
  correct(lane: Lane<T>, more: number): void {
    if (!this.#hasCosts) return;
    const { tenant, level } = lane;
    const { maxCharge } = this.rate;
    const ahead = Math.max(0, lane.spent - level.tier.costClock) * tenant.weight;
    lane.spent += Math.max(more, -ahead) / tenant.weight;
    tenant.credit = Math.min(maxCharge, tenant.credit + Math.max(0, -more - ahead));
    if (!hasGrantable(this.#urgent) || !hasGrantable(this.#others)) return;
    const lead = this.#urgentLead + (level.tier.isUrgent ? more : -maxPassedOver * more);
    this.#urgentLead = Math.min(maxCharge, Math.max(-maxPassedOver * maxCharge, lead));
  }

  add(lane: Lane<T>, job: T): void {
    if (this.#hasCosts && !hasJob(lane))
      lane.spent = Math.max(lane.spent, lane.level.tier.costClock);
    lane.add(job);
    this.#countJob(lane, 1);
  }

  /** @param hasEnded the job will not return, so a later one must not inherit its turn. */
  remove(lane: Lane<T>, job: T, hasEnded: boolean): void {
    lane.remove(job);
    this.#countJob(lane, -1);
    if (hasEnded && !hasJob(lane)) lane.passedOver = 0;
    if (hasEnded && lane.level.byTurn.size === 0) lane.level.passedOver = 0;
  }

  /** Takes the lanes of a tenant out of their levels, or puts them back. It touches no job. */
  setBlocked(tenant: Tenant<T>, isBlocked: boolean): void {
    if (tenant.isBlocked === isBlocked) return;
    const wasWaiting = tenant.isWaiting;
    tenant.isBlocked = isBlocked;
    this.#grantable += isBlocked ? -tenant.queuedJobs : tenant.queuedJobs;
    this.#countTenant(tenant, wasWaiting);
    for (const lane of tenant.lanes) lane.level.update(lane);
  }

  /** What was charged at the old weight is forgotten, so that the new one acts at once. */
  configure(tenant: Tenant<T>, settings: TenantSettings | undefined): void {
    const { weight } = tenant;
    tenant.settings = settings;
    if (tenant.weight === weight) return;
    tenant.usedMs = Math.min(tenant.usedMs, this.#clockMs);
    tenant.spent = Math.min(tenant.spent, this.#others.costClock);
    tenant.urgentSpent = Math.min(tenant.urgentSpent, this.#urgent.costClock);
    reorder(tenant);
  }

  leaseBegan({ tenant, level }: Lane<T>): void {
    level.tier.running += 1;
    tenant.running += 1;
    tenant.isNew = false;
    this.#goToBack(tenant);
    this.#clockMs = tenant.usedMs;
    reorder(tenant);
  }

  /** @param ranMs is undefined if the attempt has used no known time of a worker. */
  leaseEnded({ tenant, level }: Lane<T>, ranMs: number | undefined): void {
    level.tier.running -= 1;
    tenant.running -= 1;
    if (ranMs !== undefined) {
      // New tenants start at the clock. Unless they move it, they could pass others for ever.
      if (tenant.runMs === undefined) this.#clockMs += ranMs / (this.#waitingTenants + 1);
      tenant.runMs = nextRunMs(tenant.runMs, ranMs);
      this.#quickestMs = Math.min(ranMs, 1.01 * this.#quickestMs + 0.001);
      tenant.usedMs += ranMs / tenant.weight;
    }
    reorder(tenant);
  }

  /** Chooses the next job, which the caller must grant. It looks at no more than 22 levels. */
  choose(): T | undefined {
    const lane = this.#next();
    if (lane === undefined || this.#levels.length === 1) return lane?.first();
    const { tier } = lane.level;
    const competes = (level: Level<T>): boolean => level.tier === tier && this.#isOpen(level);
    countTurn(tier.levels, lane.level, (it) => competes(it) && isTied(it, lane));
    const job = lane.tenant.choose(competes);
    const rival = this.#nextOf(tier.isUrgent ? this.#others : this.#urgent)?.first();
    if (rival === undefined) return job;
    // A costless job counts like its rival, or either tier could have every grant.
    const cost = Math.min(job?.cost || rival.cost || 1, this.rate.maxCharge);
    if (tier.isUrgent) this.#urgentLead += cost;
    else this.#urgentLead = Math.max(0, this.#urgentLead) - maxPassedOver * cost;
    return job;
  }

  /**
   * The next job that has not failed before. Its grant takes no turn of a priority, because a retry
   * that it passes could otherwise lose every turn.
   */
  nextFirstAttempt(): T | undefined {
    let best: Lane<T> | undefined;
    for (const level of this.#levels) {
      if (best?.level.tier.isUrgent && !level.tier.isUrgent) break;
      if (this.#isOpen(level)) best = earlier(best, level.withFirstAttempt());
    }
    return best?.firstAttempts.peek();
  }

  /** The job of each priority that has waited longest. */
  oldestJobs(): T[] {
    return this.#levels.flatMap(({ byAge }) => byAge.peek()?.first() ?? []);
  }

  /** The lane whose tenant gets the next slot. */
  #next(): Lane<T> | undefined {
    const other = this.#nextOf(this.#others);
    const urgent = this.#nextOf(this.#urgent);
    if (urgent === undefined || other === undefined) return urgent ?? other;
    // Jobs that are leased ahead exceed the slots.
    const slots = Math.max(this.slots, this.#running + 1);
    const hasAllSlots = this.#urgent.running >= slots - Math.floor(slots / 10);
    return hasAllSlots || this.#urgentLead > 0 ? other : urgent;
  }

  #nextOf(tier: Tier<T>): Lane<T> | undefined {
    if (this.#hasCosts && this.rate.isScarce && !this.rate.isClosed) {
      const cheapest = this.#cheapest(tier);
      if (cheapest && cheapest.tenant.runningShare < this.slots - this.#running) return cheapest;
    }
    let best: Lane<T> | undefined;
    for (const level of tier.levels) {
      if (this.#isOpen(level)) best = earlier(best, level.byTurn.peek());
    }
    if (best === undefined) return undefined;
    for (const level of tier.levels) {
      if (level.passedOver < maxPassedOver || !this.#isOpen(level)) continue;
      if (isTied(level, best)) return level.byTurn.peek();
    }
    return best;
  }

  /** The lane of the waiting tenant that has spent least. It is never costless. */
  #cheapest({ levels }: Tier<T>): Lane<T> | undefined {
    let best: Lane<T> | undefined;
    for (const level of levels) {
      const lane = level.byCost?.peek();
      if (lane !== undefined && (best === undefined || byCost.before(lane, best))) best = lane;
    }
    return best;
  }

  get #running(): number {
    return this.#urgent.running + this.#others.running;
  }

  #isOpen({ isCostless }: Level<T>): boolean {
    return isCostless || !this.rate.isClosed;
  }

  #addLevel(priority: number): Level<T> {
    const tier = priority >= urgentPriority ? this.#urgent : this.#others;
    const level = new Level(priority, tier);
    if (this.#hasCosts) level.orderByCost();
    tier.levels.push(level);
    tier.levels.sort((one, other) => other.priority - one.priority);
    this.#levels = [...this.#urgent.levels, ...this.#others.levels];
    return level;
  }

  #countJob(lane: Lane<T>, change: 1 | -1): void {
    const { tenant } = lane;
    const wasWaiting = tenant.isWaiting;
    tenant.queuedJobs += change;
    if (!tenant.isBlocked) this.#grantable += change;
    this.#countTenant(tenant, wasWaiting);
    lane.level.update(lane);
  }

  /** Call it before a lane of the tenant joins its level, because it may change their order. */
  #countTenant(tenant: Tenant<T>, wasWaiting: boolean): void {
    if (tenant.isWaiting === wasWaiting) return;
    this.#waitingTenants += wasWaiting ? -1 : 1;
    tenant.isNew = !wasWaiting;
    if (!wasWaiting) this.#goToBack(tenant);
  }

  #goToBack(tenant: Tenant<T>): void {
    this.#lastTurn += 1;
    tenant.turn = this.#lastTurn;
    tenant.usedMs = Math.max(tenant.usedMs, this.#clockMs);
  }
}

/** One late message must not make a quick tenant slow, so a short time at most doubles. */
function nextRunMs(runMs: number | undefined, ranMs: number): number {
  return ranMs > maxAheadRunMs ? ranMs : Math.min(ranMs, 2 * (runMs ?? 0) + 1);
}

function earlier<L extends Ranked>(one: L | undefined, other: L | undefined): L | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  return compare(other, one) < 0 ? other : one;
}

/** Restores the order of the levels after a change of what `compare` or `byCost` reads. */
function reorder<T extends Queued>({ lanes }: Tenant<T>): void {
  for (const lane of lanes) {
    if (lane.turnIndex < 0) continue;
    lane.level.byTurn.put(lane);
    lane.level.byCost?.put(lane);
  }
}

/** Whether the level has a tenant with as few running jobs as that of the best lane. */
function isTied<T extends Queued>(level: Level<T>, best: Lane<T>): boolean {
  return level.byTurn.peek()?.tenant.runningShare === best.tenant.runningShare;
}

function hasGrantable<T extends Queued>({ levels }: Tier<T>): boolean {
  return levels.some(({ byTurn }) => byTurn.size > 0);
}

function hasJob<T extends Queued>(lane: Lane<T>): boolean {
  return lane.first() !== undefined;
}

function isDue<T extends Queued>(lane: Lane<T>): boolean {
  return lane.passedOver >= maxPassedOver && hasJob(lane);
}

/** Counts a grant to one of several priorities. One that was due passes nobody over. */
function countTurn<P extends { passedOver: number }>(
  priorities: readonly P[],
  chosen: P,
  competes: (priority: P) => boolean,
): void {
  if (chosen.passedOver < maxPassedOver) {
    for (const it of priorities) if (competes(it)) it.passedOver += 1;
  }
  chosen.passedOver = 0;
}
