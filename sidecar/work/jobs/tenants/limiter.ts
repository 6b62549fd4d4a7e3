/**
 * The limits on grants: `maxRunning` and `rateLimit`, each for the whole queue and for each
 * tenant, and the pauses of single tenants.
 *
 * **Tenants.** A tenant at a limit is blocked: its lanes leave the order (fairness.ts), so it holds
 * up no other, and no grant looks at it. The end of one of its leases or a timer lets it in again.
 *
 * **A percentage** in `maxRunning.perTenant` refers to the slots of the admitted workers. It rounds
 * down, and is at least 1. When workers leave, a tenant may be above it until its jobs end.
 *
 * **Rates.** In t seconds the grants that leave the pod cost at most `burst` + t × `perSecond`,
 * besides the debt of the last one. demand-rate.ts limits that debt. Three rules uphold the
 * promise:
 * - Buckets (rate-bucket.ts) are not records. A queue begins with empty ones, since its predecessor
 *   may just have used a whole burst. The same holds after a change of the Demand's rate.
 * - A grant that waits for the backup reserves its tokens, and uses them only when it is sent.
 *   Otherwise the bucket would refill during a stall, and all those grants would leave at once.
 * - A tenant that was forgotten does not return with a fuller bucket (tenants.ts).
 *
 * **A tenant's own limits** replace those that the Demand has for each tenant. Its bucket keeps its
 * tokens when they change. Unlike the Demand's limits they do not end leasing ahead, because that
 * would slow all other tenants. They are records, like pauses (tenant-records.ts).
 */
import type { Rate } from "../../../../runtime/pure/token-bucket.ts";
import type { DemandReport } from "../../../reports/demand-report.ts";
import type { DemandOptions } from "../demand-options.ts";
import type {
  Fairness,
  Lane,
  Tenant,
  TenantPause,
  TenantSettings,
  Usage,
} from "../../core/fairness.ts";
import { type Job, type JobLease, laneOf } from "../../core/job.ts";
import { DemandRate } from "./demand-rate.ts";
import {
  convertedFullAtMs,
  fillTimeMs,
  sameRate,
  startsOf,
  take,
  tokenAtMs,
} from "./rate-bucket.ts";
import type { RecordOf, RestoredRecord, StateRecords } from "../state-records.ts";
import { pauseOfRecord, settingsOf } from "./tenant-records.ts";
import type { Tenants } from "./tenants.ts";

/** With `tenant`, the limit is in the tenant's own settings. */
type Scope = "demand" | "perTenant" | "tenant";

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
  /** `remainingMs` is Infinity if the pause has no end. */
  | { readonly code: "TENANT_PAUSED"; readonly reason: string; readonly remainingMs: number }
  /** A worker has paused all jobs whose cost is above 0. */
  | { readonly code: "PAUSED_BY_WORKER"; readonly reason: string; readonly remainingMs: number };

/** A grant that takes tokens. */
interface Grant {
  readonly number: number;
  readonly tenant: Tenant<Job>;
  readonly lease: JobLease;
  readonly cost: number;
}

/** The ready jobs of a queue that has loaded only some of them. */
export interface ReadyCounts {
  readonly all: number;
  /** It has at least the tenants that `restrictedTenants` has named. */
  readonly byTenant: ReadonlyMap<string, number> | undefined;
}

/** The limits, by the names that users write. */
export const limitNames = [
  "maxRunning.demand",
  "maxRunning.perTenant",
  "rateLimit.demand",
  "rateLimit.perTenant",
  "tenant.maxRunning",
  "tenant.rateLimit",
  "tenant.pause",
  "demand.pause",
] as const;

/** Each change costs O(log n) in the number of tenants. */
export class Limiter {
  /** Whether grants leave the pod only at `grantsSent`. */
  holdsGrants = false;
  readonly demandRate: DemandRate;
  readonly #tenants: Tenants;
  readonly #fairness: Fairness<Job>;
  readonly #demand: Usage;
  /** The grants that have reserved tokens, in order. */
  readonly #unsent: Grant[] = [];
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
    this.demandRate = new DemandRate(records);
    this.#demand = this.demandRate.usage;
    fairness.rate = this.demandRate;
  }

  /** Whether the limits of the whole queue allow a grant now. */
  get allowsGrant(): boolean {
    const { running } = this.#demand;
    if (running >= (this.#maxRunning.demand ?? Infinity)) return false;
    return !this.demandRate.isClosed || this.#fairness.hasCostlessJob;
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
    this.demandRate.configure(rateLimit.demand);
    if (!sameRate(before.perTenant, rateLimit.perTenant)) this.#emptyTenantBuckets();
    this.#applyMaxRunning();
  }

  /** Follows the slots of the admitted workers. Scans all tenants if that changes their limit. */
  setSlots(slots: number): void {
    if (slots === this.#slots) return;
    this.#slots = slots;
    this.#applyMaxRunning();
  }

  dropTokens(nowMs: number): void {
    this.#nowMs = nowMs;
    this.demandRate.empty(nowMs);
    if (this.#rateLimit.perTenant !== undefined) this.#emptyTenantBuckets();
    for (const tenant of this.#tenants.records.tenants()) {
      const rate = tenant.settings?.rateLimit;
      if (rate === undefined) continue;
      tenant.fullAtMs = nowMs + fillTimeMs(rate);
      this.#review(tenant);
    }
  }

  /** Begins a tick. */
  advance(nowMs: number): void {
    if (this.#nowMs === -Infinity) this.dropTokens(nowMs);
    this.#nowMs = nowMs;
    this.#freedAtMs = Infinity;
    this.demandRate.advance(nowMs);
    for (let due = this.#tenants.due(nowMs); due; due = this.#tenants.due(nowMs)) this.#review(due);
  }

  nextDeadlineMs(): number {
    const { tokenAtMs: tokenMs, pause } = this.demandRate;
    return Math.min(
      pause?.untilMs ?? Infinity,
      tokenMs > this.#nowMs && this.#fairness.grantable > 0 ? tokenMs : Infinity,
      this.#tenants.nextDeadlineMs,
      this.#freedAtMs,
    );
  }

  /**
   * Whether a tenant is paused or at a limit. Its own flag may be stale if it has no jobs, because
   * such a tenant is reviewed only when its bucket is full.
   */
  isBlocked(tenant: Tenant<Job>): boolean {
    const isAtMax = tenant.running >= (tenant.settings?.maxRunning ?? this.#maxPerTenant);
    return isAtMax || this.#freeAtMs(tenant) > this.#nowMs;
  }

  /** The names of the tenants that are blocked, or have limits of their own. Scans the tenants. */
  restrictedTenants(): string[] {
    const isRestricted = (tenant: Tenant<Job>): boolean =>
      (tenant.settings?.maxRunning ?? tenant.settings?.rateLimit) !== undefined ||
      this.isBlocked(tenant);
    return this.#tenants.all().flatMap((tenant) => (isRestricted(tenant) ? tenant.name : []));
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

  leaseBegan(lane: Lane<Job>): void {
    this.#demand.running += 1;
    this.#fairness.leaseBegan(lane);
    if (this.#maxRunningOf(lane.tenant) !== undefined) this.#review(lane.tenant);
  }

  /** See `Fairness.leaseEnded`. */
  leaseEnded(lane: Lane<Job>, ranMs: number | undefined): void {
    this.#demand.running -= 1;
    this.#fairness.leaseEnded(lane, ranMs);
    if (this.#maxRunningOf(lane.tenant) !== undefined) this.#review(lane.tenant);
  }

  /** Reserves the tokens for the grant with this number. */
  granted(job: Job, lease: JobLease, number: number): void {
    const { cost } = job;
    const lane = laneOf(job);
    const { tenant } = lane;
    this.#fairness.charge(lane, this.demandRate.chargeOf(cost));
    if (cost === 0 || (this.#rateLimit.demand ?? this.#rateOf(tenant)) === undefined) return;
    const grant = { number, tenant, lease, cost };
    if (this.holdsGrants) {
      this.#unsent.push(grant);
      this.#reserve(tenant, Math.ceil(cost));
    } else this.#useTokens(grant, this.#nowMs);
    this.#review(tenant);
  }

  /** The grants up to this number have left the pod. */
  grantsSent(through: number, nowMs: number): void {
    const firstUnsent = this.#unsent.findIndex(({ number }) => number > through);
    const sent = this.#unsent.splice(0, firstUnsent < 0 ? Infinity : firstUnsent);
    for (const grant of sent) {
      this.#reserve(grant.tenant, -Math.ceil(grant.cost));
      this.#useTokens(grant, nowMs);
      this.#review(grant.tenant);
      this.#freedAtMs = nowMs;
    }
  }

  /** Replaces the charge of an open job's last grant by what that attempt has really cost. */
  correct(job: Job, cost: number): void {
    const { demandRate } = this;
    const lane = laneOf(job);
    const { tenant } = lane;
    const taken = job.lease?.takenTokens;
    // Tokens that an earlier primary has taken are not in these buckets.
    const more = taken === undefined ? Math.max(0, cost - job.cost) : cost - job.cost;
    if (this.#rateLimit.demand !== undefined) {
      this.#fairness.correct(lane, demandRate.chargeOf(cost) - demandRate.chargeOf(job.cost));
      demandRate.take(more >= 0 ? more : Math.min(0, cost - (taken ?? 0)), this.#nowMs);
    }
    const rate = this.#rateOf(tenant);
    if (rate === undefined) return;
    take(tenant, rate, more, this.#nowMs);
    this.#review(tenant);
  }

  /** Replaces the settings of a tenant. */
  configureTenant(name: string, settings: TenantSettings | undefined): void {
    const tenant = this.#tenants.findOrAdd(name);
    const from = this.#rateOf(tenant);
    this.#fairness.configure(tenant, settings);
    const to = this.#rateOf(tenant);
    if (!sameRate(from, to)) tenant.fullAtMs = convertedFullAtMs(tenant, { from, to }, this.#nowMs);
    this.#tenants.records.update(tenant);
    this.#review(tenant);
  }

  /** Replaces the pause of a tenant, or ends it. */
  setPause(name: string, pause: TenantPause | undefined): void {
    const tenant = this.#tenants.findOrAdd(name);
    tenant.pause = pause;
    this.#tenants.records.update(tenant);
    this.#review(tenant);
  }

  restoreTenant(restored: RestoredRecord<RecordOf<"tenant">>): void {
    const tenant = this.#tenants.findOrAdd(restored.record.name);
    this.#fairness.configure(tenant, settingsOf(restored.record.settings));
    tenant.pause = pauseOfRecord(restored);
    this.#tenants.records.update(tenant, restored.sequence);
    // Even a pause that is over waits for the next tick, whose changes delete it from the store.
    this.#fairness.setBlocked(tenant, true);
    this.#tenants.wakeAt(tenant, this.#nowMs);
  }

  /** The limits that stop a grant of this tenant. */
  reached(tenant: Tenant<Job>, nowMs: number, isCostless = false): ReachedLimit[] {
    return [...this.#reachedByTenant(tenant, nowMs), ...this.#reachedByDemand(nowMs, isCostless)];
  }

  #reachedByTenant(tenant: Tenant<Job>, nowMs: number): ReachedLimit[] {
    const { pause, settings } = tenant;
    const paused: ReachedLimit[] =
      pause !== undefined && pause.untilMs > nowMs
        ? [{ code: "TENANT_PAUSED", reason: pause.reason, remainingMs: pause.untilMs - nowMs }]
        : [];
    const scopeOf = (own: unknown): Scope => (own === undefined ? "perTenant" : "tenant");
    return [
      ...paused,
      ...this.#reachedMax(scopeOf(settings?.maxRunning), tenant, this.#maxRunningOf(tenant)),
      ...reachedRate(scopeOf(settings?.rateLimit), tokenAtMs(tenant, this.#rateOf(tenant)) - nowMs),
    ];
  }

  /** Undefined if no limit stops a ready job. Scans the tenants. */
  limited(nowMs: number, counts?: ReadyCounts): DemandReport["limited"] {
    const names = new Set(this.#reachedByDemand(nowMs).map(limitNameOf));
    const stopsAll = names.size > 0;
    const passes = this.#fairness.hasCostlessJob && !names.has("maxRunning.demand");
    let passing = 0;
    let jobs = stopsAll ? this.#fairness.grantable : 0;
    for (const tenant of this.#tenants.all()) {
      if (passes && !tenant.isBlocked) passing += waitingOf(tenant).costless;
      if (!tenant.isBlocked) continue;
      const own = Math.max(tenant.queuedJobs, counts?.byTenant?.get(tenant.name) ?? 0);
      const reached = own === 0 ? [] : this.#reachedByTenant(tenant, nowMs);
      if (stopsAll || reached.length > 0) jobs += own;
      for (const limit of reached) names.add(limitNameOf(limit));
    }
    if (stopsAll) jobs = Math.max(jobs, counts?.all ?? 0) - passing;
    return jobs === 0 ? undefined : { jobs, by: limitNames.filter((name) => names.has(name)) };
  }

  /**
   * How many jobs unlimited workers would get now, so a percentage stops none. Scans the tenants if
   * they may have limits, or their jobs costs.
   */
  runnableJobs(nowMs: number): number {
    const { demandRate } = this;
    const { grantable, hasCosts } = this.#fairness;
    const slots = slotsOf(this.#demand, this.#maxRunning.demand);
    const haveLimits = (this.#maxRunning.perTenant ?? this.#rateLimit.perTenant) !== undefined;
    if (!hasCosts && !haveLimits && this.#tenants.records.size === 0) {
      return Math.min(grantable, slots, demandRate.startsOf(1, nowMs));
    }
    const sum = { costless: 0, others: 0, cost: 0 };
    for (const tenant of this.#tenants.all()) {
      if (tenant.queuedJobs === 0 || this.#freeAtMs(tenant) > this.#nowMs) continue;
      const { costless, meanCost } = waitingOf(tenant);
      const room = slotsOf(tenant, this.#maxRunningOf(tenant));
      const starts = startsOf(tenant, this.#rateOf(tenant), meanCost, nowMs);
      const others = Math.max(0, Math.min(tenant.queuedJobs, room, costless + starts) - costless);
      sum.costless += Math.min(costless, room);
      sum.others += others;
      sum.cost += others * meanCost;
    }
    const starts = demandRate.startsOf(sum.cost / sum.others || 1, nowMs);
    return Math.min(slots, sum.costless + Math.min(sum.others, starts));
  }

  #reachedByDemand(nowMs: number, isCostless = false): ReachedLimit[] {
    const reached = this.#reachedMax("demand", this.#demand, this.#maxRunning.demand);
    if (isCostless) return reached;
    const { reason = "", untilMs = nowMs } = this.demandRate.pause ?? {};
    const remainingMs = untilMs - nowMs;
    if (remainingMs > 0) return [...reached, { code: "PAUSED_BY_WORKER", reason, remainingMs }];
    return [...reached, ...reachedRate("demand", this.demandRate.tokenAtMs - nowMs)];
  }

  #reachedMax(scope: Scope, usage: Usage, given: number | string | undefined): ReachedLimit[] {
    const limit = jobsOf(given, this.#slots);
    const origin = typeof given === "string" && { percentage: given };
    return usage.running >= limit ? [{ code: "MAX_RUNNING", scope, limit, ...origin }] : [];
  }

  #maxRunningOf({ settings }: Tenant<Job>): number | string | undefined {
    return settings?.maxRunning ?? this.#maxRunning.perTenant;
  }

  #rateOf({ settings }: Tenant<Job>): Rate | undefined {
    return settings?.rateLimit ?? this.#rateLimit.perTenant;
  }

  #applyMaxRunning(): void {
    this.#fairness.slots = Math.min(this.#slots, this.#maxRunning.demand ?? Infinity);
    const limit = jobsOf(this.#maxRunning.perTenant, this.#slots);
    if (limit === this.#maxPerTenant) return;
    this.#maxPerTenant = limit;
    for (const tenant of this.#tenants.all()) this.#review(tenant);
  }

  #freeAtMs(tenant: Tenant<Job>): number {
    return Math.max(tenant.pausedUntilMs, tokenAtMs(tenant, this.#rateOf(tenant)));
  }

  /** Blocks, unblocks or forgets a tenant, and sets its timer. */
  #review(tenant: Tenant<Job>): void {
    const nowMs = this.#nowMs;
    if (tenant.pause !== undefined && tenant.pause.untilMs <= nowMs) {
      tenant.pause = undefined;
      this.#tenants.records.update(tenant);
    }
    this.#fairness.setBlocked(tenant, this.isBlocked(tenant));
    this.#tenants.schedule(tenant, this.#freeAtMs(tenant), nowMs);
  }

  /** @param tokens is whole, so that the sums return to exactly 0. */
  #reserve(tenant: Tenant<Job>, tokens: number): void {
    this.#demand.unsent += tokens;
    tenant.unsent += tokens;
  }

  #useTokens({ tenant, lease, cost }: Grant, nowMs: number): void {
    lease.takenTokens = this.demandRate.take(cost, nowMs);
    take(tenant, this.#rateOf(tenant), cost, nowMs);
  }

  /** It leaves out the tenants that have a rate of their own. */
  #emptyTenantBuckets(): void {
    this.#tenants.newFullAtMs = this.#nowMs + fillTimeMs(this.#rateLimit.perTenant);
    const tenants = this.#tenants.all().filter((it) => it.settings?.rateLimit === undefined);
    for (const tenant of tenants) tenant.fullAtMs = this.#tenants.newFullAtMs;
    for (const tenant of tenants) this.#review(tenant);
  }
}

function reachedRate(scope: Scope, remainingMs: number): ReachedLimit[] {
  return remainingMs > 0 ? [{ code: "RATE_LIMITED", scope, remainingMs }] : [];
}

/** How many more grants a limit allows. A percentage allows any number. */
function slotsOf({ running }: Usage, limit: number | string | undefined): number {
  return typeof limit === "number" ? Math.max(0, limit - running) : Infinity;
}

/** The costless jobs in a tenant's lanes, and an estimate for the others from the first of each. */
function waitingOf({ lanes, queuedJobs }: Tenant<Job>): { costless: number; meanCost: number } {
  let costless = 0;
  let cost = 0;
  for (const lane of lanes) {
    if (lane.level.isCostless) costless += lane.size;
    else cost += lane.size * (lane.first()?.cost ?? 0);
  }
  return { costless, meanCost: cost / (queuedJobs - costless) || 1 };
}

/** A limit of `maxRunning` as a number of jobs. */
function jobsOf(limit: number | string | undefined, slots: number): number {
  if (typeof limit !== "string") return limit ?? Infinity;
  return Math.max(1, Math.floor((Number.parseInt(limit, 10) * slots) / 100));
}

export function limitNameOf(limit: ReachedLimit): (typeof limitNames)[number] {
  if (limit.code === "TENANT_PAUSED") return "tenant.pause";
  if (limit.code === "PAUSED_BY_WORKER") return "demand.pause";
  const field = limit.code === "MAX_RUNNING" ? "maxRunning" : "rateLimit";
  return limit.scope === "tenant" ? `tenant.${field}` : `${field}.${limit.scope}`;
}
