/** Builds the snapshot of a CapabilityPool. */
import { formatSeconds } from "../../../runtime/pure/duration-format.ts";
import type { CapabilityState } from "./capability-state.ts";
import { outstandingOf, type Target } from "./held-lease.ts";
import { formatLapses } from "./lapsed-lease.ts";
import { targetScorer } from "./placement.ts";
import { formatRefusedResults } from "./refused-result.ts";
import type {
  CapabilityChannelSnapshot,
  CapabilityChannelState,
  CapabilitySnapshot,
} from "../core/snapshot.ts";

/** Scans all demands and leases. */
export function capabilitySnapshot(state: CapabilityState, nowMs: number): CapabilitySnapshot {
  let unsettled = 0;
  for (const lease of state.leases.all()) if (lease.phase === "settling") unsettled += 1;
  const scoreOf = targetScorer(state);
  const demands = [...state.targets.values()].map((target) =>
    targetSnapshot(state, target, scoreOf(target), nowMs),
  );
  const joined = demands.filter((demand) => demand.state === "joined");
  const lostLeases = formatLapses(state.lapses, nowMs);
  const notDelivering = reasonNotDelivering(state, demands, lostLeases !== undefined);
  const refusedResults = formatRefusedResults(state.refusedResults, nowMs);
  return {
    name: state.name,
    running: state.running,
    slots: state.options.concurrency,
    freeSeconds: state.freeSlots.seconds(nowMs),
    demands,
    ...([...state.targets.values()].some(lacksPrimary) && { waitsForPrimary: true }),
    joinedNodes: [...new Set(joined.map(({ nodeId }) => nodeId))],
    credit: joined.reduce((sum, { credit }) => sum + credit, 0),
    waitingPulls: state.pulls.size,
    presences: state.presences.size,
    unsettled,
    idleMs: state.leases.size > 0 ? 0 : nowMs - (state.lastBusyMs ?? nowMs),
    quiesced: state.quiesced,
    isNotReady: state.notReady !== undefined,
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
): CapabilityChannelSnapshot {
  const rttMs = state.rttOf(target);
  const { lastJobAtMs } = target;
  const channelState = stateOf(target);
  const reason = channelState === "joined" ? "" : reasonOf(target, nowMs);
  return {
    demand: target.demand,
    nodeId: target.nodeId,
    state: channelState,
    score,
    ...(rttMs !== undefined && { rttMs }),
    ...(lastJobAtMs !== undefined && { lastJobSeconds: (nowMs - lastJobAtMs) / 1_000 }),
    running: target.leases.size,
    credit: target.channel === undefined ? 0 : outstandingOf(target.channel),
    ...(reason !== "" && { reason }),
  };
}

function lacksPrimary(target: Target): boolean {
  const isUnanswered = target.channel?.phase !== "joined" && target.refusal === undefined;
  return target.term !== undefined && isUnanswered && (target.chosen || target.errorRate > 0);
}

function reasonOf(target: Target, nowMs: number): string {
  if (lacksPrimary(target) && target.reason !== "") {
    return `it gets no response from the primary of the Demand ${target.demand}`;
  }
  const waitMs = target.retryAtMs - nowMs;
  // A retry does not fix a contract, so the time of the next one is not shown.
  if (waitMs <= 0 || target.refusal === "incompatible") return target.reason;
  if (target.reason === "") return "";
  return `${target.reason}; next try in ${formatSeconds(Math.max(1_000, waitMs))} or later`;
}

function stateOf(target: Target): CapabilityChannelState {
  if (target.channel?.phase === "joined") return "joined";
  if (target.channel?.phase === "asking") return "asking";
  return target.refusal ?? "waiting";
}

/** @param isSlow the application may still be working on an expired lease, and pull afterwards. */
function reasonNotDelivering(
  state: CapabilityState,
  demands: readonly CapabilityChannelSnapshot[],
  isSlow: boolean,
): string | undefined {
  if (state.draining) return "draining";
  if (state.isRestarting) return "the application is being restarted";
  if (state.quiesced) return "it is about to be removed, so it takes no new jobs";
  if (state.notReady !== undefined) return state.notReady.detail;
  if (demands.length === 0) return "no Demand with the same contract is known";
  if (!demands.some((demand) => demand.state === "joined")) {
    const reason = demands.find((demand) => demand.reason !== undefined)?.reason;
    return `it is not connected to any Demand${reason === undefined ? "" : `: ${reason}`}`;
  }
  if (state.pulls.size === 0 && state.leases.occupied === 0 && !isSlow) {
    return "the application does not pull";
  }
  return undefined;
}
