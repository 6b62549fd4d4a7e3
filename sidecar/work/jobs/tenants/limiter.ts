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
 * **Rates.** In t seconds at most `burst` + t × `perSecond` grants leave the pod. Three rules
 * uphold the promise:
 * - Buckets (rate-bucket.ts) are not records. A queue begins with empty ones, since its predecessor
 *   may just have used a whole burst. The same holds after a change of the Demand's rate.
 * - A grant that waits for the backup reserves its token, and uses it only when it is sent.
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
import type { Fairness, Tenant, TenantPause, TenantSettings, Usage } from "../../core/fairness.ts";
import type { Job } from "../../core/job.ts";
import {
  convertedFullAtMs,
  fillTimeMs,
  intervalMs,
  sameRate,
  tokenAtMs,
  useToken,
} from "./rate-bucket.ts";
import type { RecordOf, RestoredRecord } from "../state-records.ts";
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
  | { readonly code: "TENANT_PAUSED"; readonly reason: string; readonly remainingMs: number };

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
] as const;

/** Each change costs O(log n) in the number of tenants. */
export class Limiter {
  /** Whether grants leave the pod only at `grantsSent`. */
  holdsGrants = false;
  readonly #tenants: Tenants;
  readonly #fairness: Fairness<Job>;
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

  constructor(tenants: Tenants, fairness: Fairness<Job>) {
    this.#tenants = tenants;
    this.#fairness = fairness;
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

  leaseBegan(tenant: Tenant<Job>): void {
    this.#demand.running += 1;
    this.#fairness.leaseBegan(tenant);
    if (this.#maxRunningOf(tenant) !== undefined) this.#review(tenant);
  }

  /** See `Fairness.leaseEnded`. */
  leaseEnded(tenant: Tenant<Job>, ranMs: number | undefined): void {
    this.#demand.running -= 1;
    this.#fairness.leaseEnded(tenant, ranMs);
    if (this.#maxRunningOf(tenant) !== undefined) this.#review(tenant);
  }

  /** Reserves the tokens for the grant with this number. */
  granted(tenant: Tenant<Job>, number: number): void {
    if (this.#rateLimit.demand === undefined && this.#rateOf(tenant) === undefined) return;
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
    const { demand } = this.#rateLimit;
    if (demand !== undefined) this.#demand.fullAtMs -= intervalMs(demand);
    const rate = this.#rateOf(tenant);
    if (rate === undefined) return;
    tenant.fullAtMs -= intervalMs(rate);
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
  reached(tenant: Tenant<Job>, nowMs: number): ReachedLimit[] {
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
      ...this.#reachedByDemand(nowMs),
    ];
  }

  /** Undefined if no limit stops a ready job. Scans the tenants. */
  limited(nowMs: number, counts?: ReadyCounts): DemandReport["limited"] {
    const names = new Set(this.#reachedByDemand(nowMs).map(limitNameOf));
    const stopsAll = names.size > 0;
    let jobs = stopsAll ? this.#fairness.grantable : 0;
    for (const tenant of this.#tenants.all()) {
      if (!tenant.isBlocked) continue;
      const own = Math.max(tenant.queuedJobs, counts?.byTenant?.get(tenant.name) ?? 0);
      const reached = own === 0 ? [] : this.reached(tenant, nowMs);
      if (reached.length > 0) jobs += own;
      for (const limit of reached) names.add(limitNameOf(limit));
    }
    if (stopsAll) jobs = Math.max(jobs, counts?.all ?? 0);
    return jobs === 0 ? undefined : { jobs, by: limitNames.filter((name) => names.has(name)) };
  }

  /**
   * How many jobs unlimited workers would get now, so a percentage stops none. Scans the tenants if
   * they may have limits.
   */
  runnableJobs(nowMs: number): number {
    const most = roomOf(this.#demand, this.#maxRunning.demand, this.#rateLimit.demand, nowMs);
    const haveLimits = (this.#maxRunning.perTenant ?? this.#rateLimit.perTenant) !== undefined;
    if (!haveLimits && this.#tenants.records.size === 0) {
      return Math.min(this.#fairness.grantable, most);
    }
    const runnable = (tenant: Tenant<Job>): number => {
      if (tenant.queuedJobs === 0 || this.#freeAtMs(tenant) > this.#nowMs) return 0;
      const room = roomOf(tenant, this.#maxRunningOf(tenant), this.#rateOf(tenant), nowMs);
      return Math.min(tenant.queuedJobs, room);
    };
    let sum = runnable(this.#tenants.unnamed);
    for (const tenant of this.#tenants.named()) {
      if (sum >= most) break;
      sum += runnable(tenant);
    }
    return Math.min(sum, most);
  }

  #reachedByDemand(nowMs: number): ReachedLimit[] {
    return [
      ...this.#reachedMax("demand", this.#demand, this.#maxRunning.demand),
      ...reachedRate("demand", tokenAtMs(this.#demand, this.#rateLimit.demand) - nowMs),
    ];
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

  #applyMaxPerTenant(): void {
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

  #useTokens(tenant: Tenant<Job>, nowMs: number): void {
    useToken(this.#demand, this.#rateLimit.demand, nowMs);
    useToken(tenant, this.#rateOf(tenant), nowMs);
  }

  #emptyDemandBucket(): void {
    this.#demand.fullAtMs = this.#nowMs + fillTimeMs(this.#rateLimit.demand);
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

/** How many more grants a limit and a rate allow now. A percentage allows any number. */
function roomOf(
  usage: Usage,
  limit: number | string | undefined,
  rate: Rate | undefined,
  nowMs: number,
): number {
  const slots = typeof limit === "number" ? limit - usage.running : Infinity;
  if (rate === undefined) return Math.max(0, slots);
  const refilled = 1 + Math.floor((nowMs - tokenAtMs(usage, rate)) / intervalMs(rate));
  return Math.max(0, Math.min(slots, refilled, rate.burst - usage.unsent));
}

/** A limit of `maxRunning` as a number of jobs. */
function jobsOf(limit: number | string | undefined, slots: number): number {
  if (typeof limit !== "string") return limit ?? Infinity;
  return Math.max(1, Math.floor((Number.parseInt(limit, 10) * slots) / 100));
}

export function limitNameOf(limit: ReachedLimit): (typeof limitNames)[number] {
  if (limit.code === "TENANT_PAUSED") return "tenant.pause";
  const field = limit.code === "MAX_RUNNING" ? "maxRunning" : "rateLimit";
  return limit.scope === "tenant" ? `tenant.${field}` : `${field}.${limit.scope}`;
}
