/** Ends a worker's leases when the demand's node has restarted. */
import type { CapabilityState } from "./capability-state.ts";
import type { HeldLease, Target } from "./held-lease.ts";

/** Records the incarnation of the demand's node. If it has changed, the old leases are lost. */
export function observeIncarnation(
  state: CapabilityState,
  target: Target,
  incarnation: number,
  nowMs: number,
): void {
  if (target.grantedBy !== 0 && target.grantedBy !== incarnation) {
    const detail = "the sidecar of the Demand restarted, or its queue was lost";
    for (const lease of [...target.leases.values()]) {
      if (lease.phase === "settling") {
        abandonSettlement(state, lease, detail);
      } else if (lease.phase === "ended" && target.term !== undefined) {
        // Its late result would reach the new queue, where another job may have these numbers.
        lease.endReason = "QUEUE_LOST";
      } else {
        state.endLease(lease, { reason: "QUEUE_LOST", detail }, nowMs);
      }
    }
  }
  target.grantedBy = incarnation;
}

/** Gives up on a settlement that will never be confirmed. Its callers get STALE_LEASE. */
export function abandonSettlement(state: CapabilityState, lease: HeldLease, why: string): void {
  for (const call of lease.settlement?.calls ?? []) {
    const detail = `The Demand did not confirm it: ${why}. Another worker may do the job again.`;
    state.reply(call, { kind: "refused", refusal: { code: "STALE_LEASE", detail } });
  }
  state.leases.remove(lease);
}
