/** The life cycle of a `Target`, which is a worker's record of one demand. */
import { ChurnMap } from "../../../runtime/pure/collections/churn-map.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { Candidate } from "./capability-events.ts";
import type { CapabilityState } from "./capability-state.ts";
import type { Target } from "./held-lease.ts";

/** The base and the cap of the backoff before a failed target is tried again. */
const retryBaseMs = 500;
const retryMaxMs = 30_000;

/** The weight of the latest attempt in the error rate, which is a moving average. */
const errorWeight = 0.2;

export function newTarget(candidate: Candidate): Target {
  return {
    key: candidateKey(candidate),
    nodeId: candidate.nodeId,
    term: candidate.term,
    demand: candidate.demand,
    announced: true,
    desired: candidate.desired,
    max: candidate.max,
    connected: candidate.connected,
    announcedRttMs: candidate.rttMs,
    isUnverified: candidate.isUnverified ?? false,
    errorRate: 0,
    chosen: false,
    joinAtMs: 0,
    chosenAtMs: 0,
    retryAtMs: 0,
    refusal: undefined,
    reason: "",
    channel: undefined,
    wantsDescriptors: false,
    grantedBy: 0,
    leaseDurationMs: 15_000,
    leases: new ChurnMap(),
  };
}

function targetKey(nodeId: NodeId, demand: string): string {
  return `${nodeId}/${demand}`;
}

/** A replicated queue is one target, whichever node has it. */
export function candidateKey({ nodeId, demand, term }: Candidate): string {
  return targetKey(term === undefined ? nodeId : "", demand);
}

/** Removes a target that is no longer announced and has neither a channel nor leases. */
export function removeIfUnused(state: CapabilityState, target: Target): void {
  if (target.announced || target.channel !== undefined || target.leases.size > 0) return;
  state.targets.delete(target.key);
}

/** Records whether connecting, or staying connected, succeeded. A failure starts a backoff. */
export function recordAttempt(
  state: CapabilityState,
  target: Target,
  failed: boolean,
  nowMs: number,
): void {
  target.errorRate = (1 - errorWeight) * target.errorRate + (failed ? errorWeight : 0);
  if (!failed) return;
  target.chosen = false;
  state.placementDirty = true;
  // A replicated queue has no other node to turn to, and its leases run out meanwhile.
  const maxMs = target.term !== undefined ? retryBaseMs : retryMaxMs;
  const ceilingMs = Math.min(maxMs, retryBaseMs * 2 ** (10 * target.errorRate));
  target.retryAtMs = nowMs + Math.round(ceilingMs * (0.5 + 0.5 * state.components.random.next()));
}

/** The number of demands that are joined or being joined. */
export function chosenCount(state: CapabilityState): number {
  let count = 0;
  for (const target of state.targets.values()) if (target.chosen) count += 1;
  return count;
}

/** Whether the pool holds leases of this demand that it must renew or settle. */
export function hasLiveLeases(target: Target): boolean {
  for (const lease of target.leases.values()) {
    if (lease.phase === "running" || lease.phase === "settling") return true;
  }
  return false;
}
