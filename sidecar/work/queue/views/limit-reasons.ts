/** The part of a job's explanation that comes from fairness, limits and keys. */
import type { DemandState } from "../demand-state.ts";
import { type Job, laneOf } from "../../core/job.ts";
import type { ReachedLimit } from "../../jobs/tenants/limiter.ts";

export type LimitReason =
  /** `cost` is the job's, if it has one and waits for a rate. */
  | (ReachedLimit & { readonly cost?: number })
  /** An earlier job with the same unique key has not ended. */
  | { readonly code: "UNIQUE_KEY_BLOCKED"; readonly jobId: string }
  /** The tenant has jobs of a higher priority, so this one gets one of its `oneIn` grants. */
  | { readonly code: "LOWER_PRIORITY"; readonly priority: number; readonly oneIn: number }
  /** Urgent jobs wait, and this one is not urgent. */
  | { readonly code: "URGENT_FIRST" }
  /**
   * Other tenants wait too. `running` is the number of running jobs of the job's own tenant. With
   * `isByCost`, they take turns at the Demand's rate.
   */
  | {
      readonly code: "TAKING_TURNS";
      readonly otherTenants: number;
      readonly running: number;
      readonly isByCost?: true;
    };

/** @param job must be open. */
export function limitReasons(state: DemandState, job: Job, nowMs: number): LimitReason[] {
  const { store } = state;
  const { tenant, level } = laneOf(job);
  const { cost } = job.options ?? {};
  const reached = job.state === "ready" ? store.limiter.reached(tenant, nowMs, cost === 0) : [];
  const reasons: LimitReason[] = reached.map((it) =>
    it.code === "RATE_LIMITED" && cost !== undefined ? { ...it, cost } : it,
  );
  const first = store.ready.uniqueKeys.first(job) ?? job;
  if (first !== job) reasons.unshift({ code: "UNIQUE_KEY_BLOCKED", jobId: first.id });
  if (job.readyIndex >= 0 && !tenant.isBlocked) {
    const { priority } = job;
    const { fairness } = store;
    if (!level.tier.isUrgent && fairness.hasUrgentJob) reasons.push({ code: "URGENT_FIRST" });
    const oneIn = tenant.shareOf(level);
    if (oneIn !== undefined) reasons.push({ code: "LOWER_PRIORITY", priority, oneIn });
    const otherTenants = fairness.waitingTenants - 1;
    const { running } = tenant;
    const order = fairness.hasCosts &&
      fairness.rate.isScarce &&
      cost !== 0 && { isByCost: true as const };
    if (otherTenants > 0) reasons.push({ code: "TAKING_TURNS", otherTenants, running, ...order });
  }
  return reasons;
}
