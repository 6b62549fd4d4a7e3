/** The part of a job's explanation that comes from fairness, limits and keys. */
import type { DemandState } from "../demand-state.ts";
import { type Job, laneOf } from "../../core/job.ts";
import type { ReachedLimit } from "../../jobs/tenants/limiter.ts";

export type LimitReason =
  | ReachedLimit
  /** An earlier job with the same unique key has not ended. */
  | { readonly code: "UNIQUE_KEY_BLOCKED"; readonly jobId: string }
  /** The tenant has jobs of a higher priority, so this one gets one of its `oneIn` grants. */
  | { readonly code: "LOWER_PRIORITY"; readonly priority: number; readonly oneIn: number }
  /** Other tenants wait too. `running` is the number of running jobs of the job's own tenant. */
  | { readonly code: "TAKING_TURNS"; readonly otherTenants: number; readonly running: number };

/** @param job must be open. */
export function limitReasons(state: DemandState, job: Job, nowMs: number): LimitReason[] {
  const { store } = state;
  const { tenant } = laneOf(job);
  const reasons: LimitReason[] = job.state === "ready" ? store.limiter.reached(tenant, nowMs) : [];
  const first = store.ready.uniqueKeys.first(job) ?? job;
  if (first !== job) reasons.unshift({ code: "UNIQUE_KEY_BLOCKED", jobId: first.id });
  if (job.readyIndex >= 0 && !tenant.isBlocked) {
    const { priority } = job;
    const oneIn = tenant.shareOf(priority);
    if (oneIn !== undefined) reasons.push({ code: "LOWER_PRIORITY", priority, oneIn });
    const otherTenants = store.fairness.waitingTenants - 1;
    const { running } = tenant;
    if (otherTenants > 0) reasons.push({ code: "TAKING_TURNS", otherTenants, running });
  }
  return reasons;
}
