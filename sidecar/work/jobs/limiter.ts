/**
 * The limits on grants: `maxRunning` and `rateLimit`, each for the whole queue and for each
 * tenant, and holds of single tenants.
 *
 * **Tenants.** A tenant at a limit is blocked: its lanes leave the order (fairness.ts), so it holds
 * up no other, and no grant looks at it. The end of one of its leases or a timer lets it in again.
 *
 * **A percentage** in `maxRunning.perTenant` refers to the slots of the admitted workers. It rounds
 * down, and is at least 1. When workers leave, a tenant may be above it until its jobs end.
 *
 * **Rates.** In t seconds at most `burst` + t × `perSecond` grants leave the pod. Three rules
 * uphold the promise:
 * - Buckets (rate-bucket.ts) are not records. A queue begins with empty ones, since its predecessor
 *   may just have used a whole burst. The same holds after a change of the rate.
 * - A grant that waits for the backup reserves its token, and uses it only when it is sent.
 *   Otherwise the bucket would refill during a stall, and all those grants would leave at once.
 * - A tenant that was forgotten does not return with a fuller bucket (tenants.ts).
 *
 * **Holds** are records, so they survive a failover.
 */
import type { DemandReport } from "../../reports/demand-report.ts";
import type { DemandOptions } from "./demand-options.ts";
import type { Fairness, Tenant, Usage } from "../core/fairness.ts";
import type { Job } from "../core/job.ts";
import { maxDurationMs } from "../core/limits.ts";
import { fillTimeMs, intervalMs, sameRate, tokenAtMs, useToken } from "./rate-bucket.ts";
import type { RestoredRecord, Recorded, StateRecords } from "./state-records.ts";
import type { Tenants } from "./tenants.ts";
import { optionsMessage } from "../core/add-options.ts";

type Scope = "demand" | "perTenant";

/** A limit that stops a grant. */
export type ReachedLimit =
  | {
      readonly code: "MAX_RUNNING";
      readonly scope: Scope;
      readonly limit: number;
      /** The percentage of the workers' slots that the limit follows from, if any. */
      readonly percentage?: string;
    }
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

/** Each change costs O(log n) in the number of tenants. */
export class Limiter {
  /** Whether grants leave the pod only at `grantsSent`. */
  holdsGrants = false;
  readonly #tenants: Tenants;
  readonly #fairness: Fairness<Job>;
  readonly #records: StateRecords;
  readonly #demand: Usage = { running: 0, unsent: 0, fullAtMs: -Infinity };
  /** The grants that have reserved tokens, in order. */
  readonly #unsent: { readonly number: number; readonly tenant: Tenant<Job> }[] = [];
  #maxRunning: NonNullable<DemandOptions["maxRunning"]> = {};
  #rateLimit: NonNullable<DemandOptions["rateLimit"]> = {};
  /** The slots of the admitted workers. */
  #slots = 0;
  /** `maxRunning.perTenant` as a number of jobs. */
  #maxPerTenant = Infinity;
  /** The time of the current tick. */
  #nowMs = -Infinity;
  /** When tokens were freed outside of a tick. */
  #freedAtMs = Infinity;

  constructor(tenants: Tenants, fairness: Fairness<Job>, records: StateRecords) {
    this.#tenants = tenants;
    this.#fairness = fairness;
    this.#records = records;
  }

  /** Whether the limits of the whole queue allow a grant now. */
  get allowsGrant(): boolean {
    const { running } = this.#demand;
    if (running >= (this.#maxRunning.demand ?? Infinity)) return false;
    return tokenAtMs(this.#demand, this.#rateLimit.demand) <= this.#nowMs;
  }

  /** Whether a tenant that is not known would have a token now. */
  get allowsNewTenant(): boolean {
    const bucket = { unsent: 0, fullAtMs: this.#tenants.newFullAtMs };
    return tokenAtMs(bucket, this.#rateLimit.perTenant) <= this.#nowMs;
  }

  /** Applies options. Scans all tenants if a limit for tenants has changed. */
  configure({ maxRunning = {}, rateLimit = {} }: DemandOptions): void {
    const before = this.#rateLimit;
    this.#maxRunning = maxRunning;
    this.#rateLimit = rateLimit;
    if (!sameRate(before.demand, rateLimit.demand)) this.#emptyDemandBucket();
    if (!sameRate(before.perTenant, rateLimit.perTenant)) this.#emptyTenantBuckets();
    this.#applyMaxPerTenant();
  }

  /** Follows the slots of the admitted workers. Scans all tenants if that changes their limit. */
  setSlots(slots: number): void {
    if (slots === this.#slots) return;
    this.#slots = slots;
    this.#applyMaxPerTenant();
  }

  dropTokens(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#emptyDemandBucket();
    if (this.#rateLimit.perTenant !== undefined) this.#emptyTenantBuckets();
  }

  /** Begins a tick. */
  advance(nowMs: number): void {
    if (this.#nowMs === -Infinity) this.dropTokens(nowMs);
    this.#nowMs = nowMs;
    this.#freedAtMs = Infinity;
    for (let due = this.#tenants.due(nowMs); due; due = this.#tenants.due(nowMs)) this.#review(due);
  }

  nextDeadlineMs(): number {
    const tokenMs = tokenAtMs(this.#demand, this.#rateLimit.demand);
    return Math.min(
      tokenMs > this.#nowMs && this.#fairness.grantable > 0 ? tokenMs : Infinity,
      this.#tenants.nextDeadlineMs,
      this.#freedAtMs,
    );
  }

  /**
   * Whether a tenant is held or at a limit. Its own flag may be stale if it has no jobs, because
   * such a tenant is reviewed only when its bucket is full.
   */
  isBlocked(tenant: Tenant<Job>): boolean {
    const isAtMax = tenant.running >= this.#maxPerTenant;
    return isAtMax || this.#freeAtMs(tenant) > this.#nowMs;
  }

  /** The names of the tenants that are held or at a limit. Scans the tenants. */
  blockedTenants(): string[] {
    return this.#tenants.all().flatMap((tenant) => (this.isBlocked(tenant) ? tenant.name : []));
  }

  /** Counts a new or redriven job. @returns its tenant. */
  join(name: string | undefined): Tenant<Job> {
    const tenant = this.#tenants.findOrAdd(name);
    tenant.openJobs += 1;
    if (tenant.openJobs === 1 && tenant !== this.#tenants.unnamed) this.#review(tenant);
    return tenant;
  }

  /** A job of the tenant has ended. */
  leave(tenant: Tenant<Job>): void {
    tenant.openJobs -= 1;
    if (tenant.openJobs === 0 && tenant !== this.#tenants.unnamed) this.#review(tenant);
  }

  leaseBegan(tenant: Tenant<Job>): void {
    this.#demand.running += 1;
    this.#fairness.leaseBegan(tenant);
    if (this.#maxRunning.perTenant !== undefined) this.#review(tenant);
  }

  /** See `Fairness.leaseEnded`. */
  leaseEnded(tenant: Tenant<Job>, ranMs: number | undefined): void {
    this.#demand.running -= 1;
    this.#fairness.leaseEnded(tenant, ranMs);
    if (this.#maxRunning.perTenant !== undefined) this.#review(tenant);
  }

  /** Reserves the tokens for the grant with this number. */
  granted(tenant: Tenant<Job>, number: number): void {
    if (this.#rateLimit.demand === undefined && this.#rateLimit.perTenant === undefined) return;
    this.#demand.unsent += 1;
    tenant.unsent += 1;
    if (this.holdsGrants) this.#unsent.push({ number, tenant });
    else this.#useTokens(tenant, this.#nowMs);
    this.#review(tenant);
  }

  /** The grants up to this number have left the pod. */
  grantsSent(through: number, nowMs: number): void {
    const firstUnsent = this.#unsent.findIndex(({ number }) => number > through);
    for (const { tenant } of this.#unsent.splice(0, firstUnsent < 0 ? Infinity : firstUnsent)) {
      this.#useTokens(tenant, nowMs);
      this.#review(tenant);
      this.#freedAtMs = nowMs;
    }
  }

  /** Gives back the tokens of a grant whose attempt has done no work. */
  returnTokens(tenant: Tenant<Job>): void {
    const { demand, perTenant } = this.#rateLimit;
    if (demand !== undefined) this.#demand.fullAtMs -= intervalMs(demand);
    if (perTenant === undefined) return;
    tenant.fullAtMs -= intervalMs(perTenant);
    this.#review(tenant);
  }

  /** Grants no job of the tenant before this time. Only `liftHolds` shortens a hold. */
  hold(tenant: Tenant<Job>, untilMs: number): void {
    if (untilMs <= Math.max(tenant.heldUntilMs, this.#nowMs)) return;
    tenant.heldUntilMs = untilMs;
    tenant.holdSequence = this.#records.put(holdRecord(tenant), tenant.holdSequence);
    this.#review(tenant);
  }

  /**
   * Ends the hold of one tenant, or scans the tenants and ends all.
   * @param name is empty for the jobs without a tenant.
   * @returns the number of holds.
   */
  liftHolds(name: string | undefined): number {
    const tenants = name === undefined ? this.#tenants.all() : [this.#tenants.find(name)];
    const held = tenants
      .filter((tenant) => tenant !== undefined)
      .filter((tenant) => tenant.heldUntilMs > this.#nowMs);
    for (const tenant of held) {
      tenant.heldUntilMs = -Infinity;
      this.#review(tenant);
    }
    return held.length;
  }

  restoreHold(restored: RestoredRecord): void {
    const { options, readyInMs } = restored.record;
    const tenant = this.#tenants.findOrAdd(options?.tenant);
    const untilMs = restored.recordedAtMs + Math.min(readyInMs, maxDurationMs);
    tenant.heldUntilMs = Math.max(tenant.heldUntilMs, untilMs);
    this.#records.remove(tenant.holdSequence);
    tenant.holdSequence = this.#records.put(holdRecord(tenant), restored.sequence);
    // Even a hold that is over waits for the next tick, whose changes delete it from the store.
    this.#fairness.setBlocked(tenant, true);
    this.#tenants.wakeAt(tenant, this.#nowMs);
  }

  /** The limits that stop a grant of this tenant. */
  reached(tenant: Tenant<Job>, nowMs: number): ReachedLimit[] {
    const limits: ReachedLimit[] = [];
    if (tenant.heldUntilMs > nowMs) {
      limits.push({ code: "KEY_HELD", remainingMs: tenant.heldUntilMs - nowMs });
    }
    limits.push(...this.#reachedIn("perTenant", tenant, nowMs));
    return [...limits, ...this.#reachedIn("demand", this.#demand, nowMs)];
  }

  /** Undefined if no limit stops a ready job. Scans the tenants if one of them may be blocked. */
  limited(nowMs: number): DemandReport["limited"] {
    const names = new Set(this.#reachedIn("demand", this.#demand, nowMs).map(nameOf));
    let jobs = names.size > 0 ? this.#fairness.grantable : 0;
    const mayBeBlocked = this.#tenants.isAnyWaking || this.#maxRunning.perTenant !== undefined;
    for (const tenant of mayBeBlocked ? this.#tenants.all() : []) {
      if (!tenant.isBlocked || tenant.queuedJobs === 0) continue;
      const reached = this.reached(tenant, nowMs);
      if (reached.length > 0) jobs += tenant.queuedJobs;
      for (const limit of reached) names.add(nameOf(limit));
    }
    return jobs === 0 ? undefined : { jobs, by: limitNames.filter((name) => names.has(name)) };
  }

  #reachedIn(scope: Scope, usage: Usage, nowMs: number): ReachedLimit[] {
    const limits: ReachedLimit[] = [];
    const given = this.#maxRunning[scope];
    const limit = jobsOf(given, this.#slots);
    if (usage.running >= limit) {
      const origin = typeof given === "string" && { percentage: given };
      limits.push({ code: "MAX_RUNNING", scope, limit, ...origin });
    }
    const remainingMs = tokenAtMs(usage, this.#rateLimit[scope]) - nowMs;
    if (remainingMs > 0) limits.push({ code: "RATE_LIMITED", scope, remainingMs });
    return limits;
  }

  /**
   * How many jobs unlimited workers would get now, so a percentage stops none. Scans the tenants if
   * they have limits.
   */
  runnableJobs(nowMs: number): number {
    const most = this.#room(this.#demand, "demand", nowMs);
    if (this.#maxRunning.perTenant === undefined && this.#rateLimit.perTenant === undefined)
      return Math.min(this.#fairness.grantable, most);
    const runnable = (tenant: Tenant<Job>): number =>
      this.#freeAtMs(tenant) > this.#nowMs
        ? 0
        : Math.min(tenant.queuedJobs, this.#room(tenant, "perTenant", nowMs));
    let sum = runnable(this.#tenants.unnamed);
    for (const tenant of this.#tenants.named()) {
      if (sum >= most) break;
      sum += runnable(tenant);
    }
    return Math.min(sum, most);
  }

  #room(usage: Usage, scope: Scope, nowMs: number): number {
    const limit = this.#maxRunning[scope];
    const slots = typeof limit === "number" ? limit - usage.running : Infinity;
    const rate = this.#rateLimit[scope];
    if (rate === undefined) return Math.max(0, slots);
    const refilled = 1 + Math.floor((nowMs - tokenAtMs(usage, rate)) / intervalMs(rate));
    return Math.max(0, Math.min(slots, refilled, rate.burst - usage.unsent));
  }

  #applyMaxPerTenant(): void {
    const limit = jobsOf(this.#maxRunning.perTenant, this.#slots);
    if (limit === this.#maxPerTenant) return;
    this.#maxPerTenant = limit;
    for (const tenant of this.#tenants.all()) this.#review(tenant);
  }

  #freeAtMs(tenant: Tenant<Job>): number {
    return Math.max(tenant.heldUntilMs, tokenAtMs(tenant, this.#rateLimit.perTenant));
  }

  /** Blocks, unblocks or forgets a tenant, and sets its timer. */
  #review(tenant: Tenant<Job>): void {
    const nowMs = this.#nowMs;
    if (tenant.holdSequence !== undefined && tenant.heldUntilMs <= nowMs) {
      this.#records.remove(tenant.holdSequence);
      tenant.holdSequence = undefined;
    }
    this.#fairness.setBlocked(tenant, this.isBlocked(tenant));
    this.#tenants.schedule(tenant, this.#freeAtMs(tenant), nowMs);
  }

  #useTokens(tenant: Tenant<Job>, nowMs: number): void {
    useToken(this.#demand, this.#rateLimit.demand, nowMs);
    useToken(tenant, this.#rateLimit.perTenant, nowMs);
  }

  #emptyDemandBucket(): void {
    this.#demand.fullAtMs = this.#nowMs + fillTimeMs(this.#rateLimit.demand);
  }

  #emptyTenantBuckets(): void {
    this.#tenants.newFullAtMs = this.#nowMs + fillTimeMs(this.#rateLimit.perTenant);
    const tenants = this.#tenants.all();
    for (const tenant of tenants) tenant.fullAtMs = this.#tenants.newFullAtMs;
    for (const tenant of tenants) this.#review(tenant);
  }
}

/** A limit of `maxRunning` as a number of jobs. */
function jobsOf(limit: number | string | undefined, slots: number): number {
  if (typeof limit !== "string") return limit ?? Infinity;
  return Math.max(1, Math.floor((Number.parseInt(limit, 10) * slots) / 100));
}

function nameOf(limit: ReachedLimit): (typeof limitNames)[number] {
  if (limit.code === "KEY_HELD") return "holdKey";
  return `${limit.code === "MAX_RUNNING" ? "maxRunning" : "rateLimit"}.${limit.scope}`;
}

function holdRecord(tenant: Tenant<Job>): Recorded {
  return {
    fields: (nowMs) => ({
      state: "hold",
      options: optionsMessage({ tenant: tenant.name || undefined }),
      readyInMs: tenant.heldUntilMs - nowMs,
    }),
  };
}
