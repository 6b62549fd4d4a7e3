/**
 * The limits on grants: `maxRunning` and `rateLimit`, each for the whole queue and for each
 * tenant, and holds of single keys.
 *
 * **Keys.** A key at a limit is blocked: its lanes leave the round (fairness.ts), so it holds up no
 * other key, and no grant looks at it. The end of one of its leases or a timer lets it join again.
 *
 * **Rates.** In t seconds at most `burst` + t × `perSecond` grants leave the pod. A bucket is the
 * time at which it will be full (the generic cell rate algorithm). `TokenBucket` cannot be used,
 * because it neither starts empty nor reserves tokens. Three rules uphold the promise:
 * - Buckets are not records. A queue begins with empty ones, since its predecessor may just have
 *   used a whole burst. The same holds after a change of the rate.
 * - A grant that waits for the backup reserves its token, and uses it only when it is sent.
 *   Otherwise the bucket would refill during a stall, and all those grants would leave at once.
 * - A key without jobs is forgotten once its bucket is full, since a new bucket is no fuller. If
 *   `maxIdleKeys` forces one out earlier, all new keys start with that key's bucket.
 *
 * **Holds** are records, so they survive a failover. The hold of a key that has no jobs and is
 * forced out ends early.
 */
import type { DemandReport } from "../../reports/demand-report.ts";
import { ChurnMap } from "../../../runtime/pure/collections/churn-map.ts";
import { type HeapAccess, IndexedHeap } from "../../../runtime/pure/collections/indexed-heap.ts";
import type { Rate } from "../../../runtime/pure/token-bucket.ts";
import type { DemandOptions } from "./demand-options.ts";
import { Tenant, type Usage } from "../core/fairness.ts";
import type { Job } from "../core/job.ts";
import { maxDurationMs } from "../core/limits.ts";
import type { ReadyQueue } from "./ready-queue.ts";
import type { RestoredRecord, Recorded, StateRecords } from "./state-records.ts";
import { optionsMessage } from "../core/add-options.ts";

type Key = Tenant<Job>;
type Scope = "demand" | "perTenant";

/** The most keys without jobs that are remembered for their bucket or their hold. */
export const maxIdleKeys = 100_000;

/** A limit that stops a grant. */
export type ReachedLimit =
  | { readonly code: "MAX_RUNNING"; readonly scope: Scope; readonly limit: number }
  /** `remainingMs` is Infinity while a whole burst of grants waits for the backup. */
  | { readonly code: "RATE_LIMITED"; readonly scope: Scope; readonly remainingMs: number }
  | { readonly code: "KEY_HELD"; readonly remainingMs: number };

/** The limits, by the names that users write. */
export const limitNames = [
  "maxRunning.demand",
  "maxRunning.perTenant",
  "rateLimit.demand",
  "rateLimit.perTenant",
  "holdKey",
] as const;

/** The memory of a key with one lane, besides its name. A test compares it with the heap. */
const keyOverheadBytes = 768;

const byDueTime: HeapAccess<Key> = {
  before: (left, right) => left.dueMs < right.dueMs,
  indexOf: (key) => key.timerIndex,
  setIndex: (key, index) => {
    key.timerIndex = index;
  },
};

/** Owns the tenants of a queue. Each change costs O(log n) in their number. */
export class Limiter {
  /** Whether grants leave the pod only at `grantsSent`. */
  holdsGrants = false;
  readonly #ready: ReadyQueue;
  readonly #records: StateRecords;
  readonly #demand: Usage = { running: 0, unsent: 0, fullAtMs: -Infinity };
  readonly #none: Key = new Tenant("");
  readonly #named = new ChurnMap<string, Key>();
  /** Keys that are blocked until some time, and keys that will be forgotten at some time. */
  readonly #waking = new IndexedHeap(byDueTime);
  readonly #idle = new IndexedHeap(byDueTime);
  /** The grants that have reserved tokens, in order. */
  readonly #unsent: { readonly number: number; readonly key: Key }[] = [];
  #maxRunning: NonNullable<DemandOptions["maxRunning"]> = {};
  #rateLimit: NonNullable<DemandOptions["rateLimit"]> = {};
  #nameLengths = 0;
  /** The bucket of a key that is not known. */
  #newKeyFullAtMs = -Infinity;
  /** The time of the current tick. */
  #nowMs = -Infinity;
  /** When tokens were freed outside of a tick. */
  #freedAtMs = Infinity;

  constructor(ready: ReadyQueue, records: StateRecords) {
    this.#ready = ready;
    this.#records = records;
  }

  /** Whether the limits of the whole queue allow a grant now. */
  get allowsGrant(): boolean {
    const { running } = this.#demand;
    if (running >= (this.#maxRunning.demand ?? Infinity)) return false;
    return tokenAtMs(this.#demand, this.#rateLimit.demand) <= this.#nowMs;
  }

  /** Whether a key that is not known would have a token now. */
  get allowsNewKey(): boolean {
    const usage = { running: 0, unsent: 0, fullAtMs: this.#newKeyFullAtMs };
    return tokenAtMs(usage, this.#rateLimit.perTenant) <= this.#nowMs;
  }

  /** The memory of the keys, with or without jobs. */
  get sizeBytes(): number {
    return this.#named.size * keyOverheadBytes + 2 * this.#nameLengths;
  }

  /** Applies options. Scans all keys if a limit for keys has changed. */
  configure({ maxRunning = {}, rateLimit = {} }: DemandOptions): void {
    const before = { maxRunning: this.#maxRunning, rateLimit: this.#rateLimit };
    this.#maxRunning = maxRunning;
    this.#rateLimit = rateLimit;
    if (!sameRate(before.rateLimit.demand, rateLimit.demand)) this.#emptyDemandBucket();
    if (!sameRate(before.rateLimit.perTenant, rateLimit.perTenant)) this.#emptyKeyBuckets();
    if (before.maxRunning.perTenant === maxRunning.perTenant) return;
    for (const key of this.#keys()) this.#review(key);
  }

  dropTokens(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#emptyDemandBucket();
    if (this.#rateLimit.perTenant !== undefined) this.#emptyKeyBuckets();
  }

  /** Begins a tick. */
  advance(nowMs: number): void {
    if (this.#nowMs === -Infinity) this.dropTokens(nowMs);
    this.#nowMs = nowMs;
    this.#freedAtMs = Infinity;
    this.#reviewDue(this.#waking);
    this.#reviewDue(this.#idle);
  }

  nextDeadlineMs(): number {
    const tokenMs = tokenAtMs(this.#demand, this.#rateLimit.demand);
    return Math.min(
      tokenMs > this.#nowMs && this.#ready.grantable > 0 ? tokenMs : Infinity,
      this.#waking.peek()?.dueMs ?? Infinity,
      this.#idle.peek()?.dueMs ?? Infinity,
      this.#freedAtMs,
    );
  }

  /** @param name is empty for the jobs without a key. */
  find(name: string): Key | undefined {
    return name === "" ? this.#none : this.#named.get(name);
  }

  /**
   * Whether a key is held or at a limit. Its own flag may be stale if it has no jobs, because such
   * a key is reviewed only when its bucket is full.
   */
  isBlocked(key: Key): boolean {
    const isAtMax = key.running >= (this.#maxRunning.perTenant ?? Infinity);
    return isAtMax || this.#freeAtMs(key) > this.#nowMs;
  }

  /** The names of the keys that are held or at a limit. Scans the keys. */
  blockedKeys(): string[] {
    return this.#keys().flatMap((key) => (this.isBlocked(key) ? key.name : []));
  }

  /** The number of open jobs with this key. */
  openJobs(name: string | undefined): number {
    return (name === undefined ? this.#none : this.#named.get(name))?.openJobs ?? 0;
  }

  /** Counts a new or redriven job. @returns its key. */
  join(name: string | undefined): Key {
    const key = this.#key(name);
    key.openJobs += 1;
    if (key.openJobs === 1 && key !== this.#none) this.#review(key);
    return key;
  }

  /** A job of the key has ended. */
  leave(key: Key): void {
    key.openJobs -= 1;
    if (key.openJobs === 0 && key !== this.#none) this.#review(key);
  }

  /** A lease has begun or ended. */
  countRunning(key: Key, change: 1 | -1): void {
    this.#demand.running += change;
    key.running += change;
    if (this.#maxRunning.perTenant !== undefined) this.#review(key);
  }

  /** Reserves the tokens for the grant with this number. */
  granted(key: Key, number: number): void {
    if (this.#rateLimit.demand === undefined && this.#rateLimit.perTenant === undefined) return;
    this.#demand.unsent += 1;
    key.unsent += 1;
    if (this.holdsGrants) this.#unsent.push({ number, key });
    else this.#useTokens(key, this.#nowMs);
    this.#review(key);
  }

  /** The grants up to this number have left the pod. */
  grantsSent(through: number, nowMs: number): void {
    const firstUnsent = this.#unsent.findIndex(({ number }) => number > through);
    for (const { key } of this.#unsent.splice(0, firstUnsent < 0 ? Infinity : firstUnsent)) {
      this.#useTokens(key, nowMs);
      this.#review(key);
      this.#freedAtMs = nowMs;
    }
  }

  /** Gives back the tokens of a grant whose attempt has done no work. */
  returnTokens(key: Key): void {
    const { demand, perTenant } = this.#rateLimit;
    if (demand !== undefined) this.#demand.fullAtMs -= intervalMs(demand);
    if (perTenant === undefined) return;
    key.fullAtMs -= intervalMs(perTenant);
    this.#review(key);
  }

  /** Grants no job of the key before this time. Only `liftHolds` shortens a hold. */
  hold(key: Key, untilMs: number): void {
    if (untilMs <= Math.max(key.heldUntilMs, this.#nowMs)) return;
    key.heldUntilMs = untilMs;
    key.holdSequence = this.#records.put(holdRecord(key), key.holdSequence);
    this.#review(key);
  }

  /**
   * Ends the hold of one key, or scans the keys and ends all.
   * @param name is empty for the jobs without a key.
   * @returns the number of holds.
   */
  liftHolds(name: string | undefined): number {
    const keys = name === undefined ? this.#keys() : [this.find(name)];
    const held = keys
      .filter((key) => key !== undefined)
      .filter((key) => key.heldUntilMs > this.#nowMs);
    for (const key of held) {
      key.heldUntilMs = -Infinity;
      this.#review(key);
    }
    return held.length;
  }

  restoreHold(restored: RestoredRecord): void {
    const { options, readyInMs } = restored.record;
    const key = this.#key(options?.tenant || undefined);
    const untilMs = restored.recordedAtMs + Math.min(readyInMs, maxDurationMs);
    key.heldUntilMs = Math.max(key.heldUntilMs, untilMs);
    this.#records.remove(key.holdSequence);
    key.holdSequence = this.#records.put(holdRecord(key), restored.sequence);
    // Even a hold that is over waits for the next tick, whose changes delete it from the store.
    this.#ready.setBlocked(key, true);
    this.#setTimer(key, this.#waking, this.#nowMs);
  }

  /** The limits that stop a grant of this key. */
  reached(key: Key, nowMs: number): ReachedLimit[] {
    const limits: ReachedLimit[] = [];
    if (key.heldUntilMs > nowMs) {
      limits.push({ code: "KEY_HELD", remainingMs: key.heldUntilMs - nowMs });
    }
    limits.push(...this.#reachedIn("perTenant", key, nowMs));
    return [...limits, ...this.#reachedIn("demand", this.#demand, nowMs)];
  }

  /** Undefined if no limit stops a ready job. Scans the keys if one of them may be blocked. */
  limited(nowMs: number): DemandReport["limited"] {
    const names = new Set(this.#reachedIn("demand", this.#demand, nowMs).map(nameOf));
    let jobs = names.size > 0 ? this.#ready.grantable : 0;
    const mayBeBlocked = this.#waking.size > 0 || this.#maxRunning.perTenant !== undefined;
    for (const key of mayBeBlocked ? this.#keys() : []) {
      if (!key.isBlocked || key.queuedJobs === 0) continue;
      const reached = this.reached(key, nowMs);
      if (reached.length > 0) jobs += key.queuedJobs;
      for (const limit of reached) names.add(nameOf(limit));
    }
    return jobs === 0 ? undefined : { jobs, by: limitNames.filter((name) => names.has(name)) };
  }

  #reachedIn(scope: Scope, usage: Usage, nowMs: number): ReachedLimit[] {
    const limits: ReachedLimit[] = [];
    const limit = this.#maxRunning[scope] ?? Infinity;
    if (usage.running >= limit) limits.push({ code: "MAX_RUNNING", scope, limit });
    const remainingMs = tokenAtMs(usage, this.#rateLimit[scope]) - nowMs;
    if (remainingMs > 0) limits.push({ code: "RATE_LIMITED", scope, remainingMs });
    return limits;
  }

  /** How many jobs unlimited credit would get now. Scans the keys if they have limits. */
  runnableJobs(nowMs: number): number {
    const most = Math.min(this.#ready.grantable, this.#room(this.#demand, "demand", nowMs));
    if (this.#maxRunning.perTenant === undefined && this.#rateLimit.perTenant === undefined)
      return most;
    const runnable = (key: Key): number =>
      key.isBlocked ? 0 : Math.min(key.queuedJobs, this.#room(key, "perTenant", nowMs));
    let sum = runnable(this.#none);
    for (const key of this.#named.values()) {
      if (sum >= most) break;
      sum += runnable(key);
    }
    return Math.min(sum, most);
  }

  #room(usage: Usage, scope: Scope, nowMs: number): number {
    const slots = (this.#maxRunning[scope] ?? Infinity) - usage.running;
    const rate = this.#rateLimit[scope];
    if (rate === undefined) return Math.max(0, slots);
    const refilled = 1 + Math.floor((nowMs - tokenAtMs(usage, rate)) / intervalMs(rate));
    return Math.max(0, Math.min(slots, refilled, rate.burst - usage.unsent));
  }

  #freeAtMs(key: Key): number {
    return Math.max(key.heldUntilMs, tokenAtMs(key, this.#rateLimit.perTenant));
  }

  /** Blocks, unblocks or forgets a key, and sets its timer. */
  #review(key: Key): void {
    const nowMs = this.#nowMs;
    if (key.holdSequence !== undefined && key.heldUntilMs <= nowMs) {
      this.#records.remove(key.holdSequence);
      key.holdSequence = undefined;
    }
    const freeAtMs = this.#freeAtMs(key);
    this.#ready.setBlocked(key, this.isBlocked(key));
    if (key.openJobs > 0 || key.unsent > 0 || key === this.#none) {
      this.#setTimer(key, freeAtMs > nowMs ? this.#waking : undefined, freeAtMs);
      return;
    }
    const forgetAtMs = Math.max(key.heldUntilMs, key.fullAtMs);
    if (forgetAtMs <= nowMs) this.#forget(key);
    else this.#setTimer(key, this.#idle, forgetAtMs);
    const surplus = this.#idle.size > maxIdleKeys ? this.#idle.peek() : undefined;
    if (surplus !== undefined) this.#forget(surplus);
  }

  #reviewDue(timers: IndexedHeap<Key>): void {
    for (let key = timers.peek(); key && key.dueMs <= this.#nowMs; key = timers.peek()) {
      this.#review(key);
    }
  }

  #setTimer(key: Key, timers: IndexedHeap<Key> | undefined, dueMs: number): void {
    if (key.timers !== timers) key.timers?.remove(key);
    key.timers = timers;
    key.dueMs = dueMs;
    timers?.put(key);
  }

  #forget(key: Key): void {
    this.#newKeyFullAtMs = Math.max(this.#newKeyFullAtMs, key.fullAtMs);
    this.#setTimer(key, undefined, Infinity);
    this.#records.remove(key.holdSequence);
    key.holdSequence = undefined;
    // A scan may reach a key again that it has forced out, and its name may be in use by then.
    if (this.#named.get(key.name) !== key) return;
    this.#named.delete(key.name);
    this.#nameLengths -= key.name.length;
  }

  #useTokens(key: Key, nowMs: number): void {
    useToken(this.#demand, this.#rateLimit.demand, nowMs);
    useToken(key, this.#rateLimit.perTenant, nowMs);
  }

  #emptyDemandBucket(): void {
    this.#demand.fullAtMs = this.#nowMs + fillTimeMs(this.#rateLimit.demand);
  }

  #emptyKeyBuckets(): void {
    this.#newKeyFullAtMs = this.#nowMs + fillTimeMs(this.#rateLimit.perTenant);
    const keys = this.#keys();
    for (const key of keys) key.fullAtMs = this.#newKeyFullAtMs;
    for (const key of keys) this.#review(key);
  }

  #keys(): Key[] {
    return [this.#none, ...this.#named.values()];
  }

  #key(name: string | undefined): Key {
    if (name === undefined) return this.#none;
    const known = this.#named.get(name);
    if (known !== undefined) return known;
    const key: Key = new Tenant(name);
    key.fullAtMs = this.#newKeyFullAtMs;
    this.#named.set(name, key);
    this.#nameLengths += name.length;
    return key;
  }
}

function nameOf(limit: ReachedLimit): (typeof limitNames)[number] {
  if (limit.code === "KEY_HELD") return "holdKey";
  return `${limit.code === "MAX_RUNNING" ? "maxRunning" : "rateLimit"}.${limit.scope}`;
}

function holdRecord(key: Key): Recorded {
  return {
    fields: (nowMs) => ({
      state: "hold",
      options: optionsMessage({ tenant: key.name || undefined }),
      readyInMs: key.heldUntilMs - nowMs,
    }),
  };
}

function intervalMs({ perSecond }: Rate): number {
  return 1_000 / perSecond;
}

function fillTimeMs(rate: Rate | undefined): number {
  return rate === undefined ? 0 : rate.burst * intervalMs(rate);
}

/** When the bucket has a token that no unsent grant has reserved. */
function tokenAtMs({ fullAtMs, unsent }: Usage, rate: Rate | undefined): number {
  if (rate === undefined) return -Infinity;
  if (unsent >= rate.burst) return Infinity;
  return fullAtMs - (rate.burst - 1 - unsent) * intervalMs(rate);
}

function useToken(usage: Usage, rate: Rate | undefined, nowMs: number): void {
  usage.unsent -= 1;
  if (rate !== undefined) usage.fullAtMs = Math.max(usage.fullAtMs, nowMs) + intervalMs(rate);
}

function sameRate(one: Rate | undefined, other: Rate | undefined): boolean {
  return one?.perSecond === other?.perSecond && one?.burst === other?.burst;
}
