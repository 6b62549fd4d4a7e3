/** Builds the snapshot of a CapabilityPool. */
import { formatSeconds } from "../../../runtime/pure/duration-format.ts";
import type { CapabilityState } from "./capability-state.ts";
import { outstandingOf, type Target } from "./held-lease.ts";
import { lapsesText } from "./lapsed-lease.ts";
import { targetScorer } from "./placement.ts";
import { refusedResultsText } from "./refused-result.ts";
import type {
  CapabilityLinkSnapshot,
  CapabilityLinkState,
  CapabilitySnapshot,
} from "./snapshot.ts";

/** Scans all demands and leases. */
export function capabilitySnapshot(state: CapabilityState, nowMs: number): CapabilitySnapshot {
  let unsettled = 0;
  for (const lease of state.book.all()) if (lease.phase === "settling") unsettled += 1;
  const scoreOf = targetScorer(state);
  const demands = [...state.targets.values()].map((target) =>
    targetSnapshot(state, target, scoreOf(target), nowMs),
  );
  const lostLeases = lapsesText(state.lapses, nowMs);
  const notDelivering = reasonNotDelivering(state, demands, lostLeases !== undefined);
  const refusedResults = refusedResultsText(state.refusedResults, nowMs);
  return {
    name: state.name,
    running: state.book.occupied,
    slots: state.options.concurrency,
    demands,
    waitingPulls: state.pulls.size,
    presences: state.presences.size,
    unsettled,
    idleMs: state.book.size > 0 ? 0 : nowMs - (state.lastBusyMs ?? nowMs),
    quiesced: state.quiesced,
    hasObstacle: state.obstacle !== undefined,
    draining: state.draining,
    ...(notDelivering !== undefined && { notDelivering }),
    ...(lostLeases !== undefined && { lostLeases }),
    ...(refusedResults !== undefined && { refusedResults }),
  };
}

function targetSnapshot(
  state: CapabilityState,
  target: Target,
  score: number,
  nowMs: number,
): CapabilityLinkSnapshot {
  const rttMs = state.rttOf(target);
  const linkState = stateOf(target);
  const reason = linkState === "joined" ? "" : reasonOf(target, nowMs);
  return {
    demand: target.demand,
    nodeId: target.nodeId,
    state: linkState,
    score,
    ...(rttMs !== undefined && { rttMs }),
    leased: target.leases.size,
    credit: target.link === undefined ? 0 : outstandingOf(target.link),
    ...(reason !== "" && { reason }),
  };
}

function reasonOf(target: Target, nowMs: number): string {
  const waitMs = target.retryAtMs - nowMs;
  // A retry does not fix a contract, so the time of the next one is not shown.
  if (waitMs <= 0 || target.refusal === "incompatible") return target.reason;
  if (target.reason === "") return "";
  return `${target.reason}; next try in ${formatSeconds(Math.max(1_000, waitMs))} or later`;
}

function stateOf(target: Target): CapabilityLinkState {
  if (target.link?.phase === "joined") return "joined";
  if (target.link?.phase === "asking") return "asking";
  return target.refusal ?? "waiting";
}

/** @param isSlow the application may still be working on an expired lease, and pull afterwards. */
function reasonNotDelivering(
  state: CapabilityState,
  demands: readonly CapabilityLinkSnapshot[],
  isSlow: boolean,
): string | undefined {
  if (state.draining) return "draining";
  if (state.quiesced) return "it is about to be removed, so it takes no new items";
  if (state.obstacle !== undefined) return state.obstacle.detail;
  if (demands.length === 0) return "no Demand with the same contract is known";
  if (!demands.some((demand) => demand.state === "joined")) {
    const reason = demands.find((demand) => demand.reason !== undefined)?.reason;
    return `it is not connected to any Demand${reason === undefined ? "" : `: ${reason}`}`;
  }
  if (state.pulls.size === 0 && state.book.occupied === 0 && !isSlow) {
    return "the application does not pull";
  }
  return undefined;
}
