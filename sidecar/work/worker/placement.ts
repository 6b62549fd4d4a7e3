/**
 * Placement decides which demands a worker connects to. This file is the worker's side, with
 * the score in ranking.ts. The demand's side is worker-admission.ts.
 *
 * **Problem.** A Demand wants `desiredProviders` and allows `maxProviders`, and a Capability serves
 * at most `maxDemands` queues. There is no coordinator. Workers only know the counts from
 * announcements, which are out of date, and many workers act on the same counts at once. So the
 * worker ranks and chooses, but the demand alone decides on admission.
 *
 * **Choice.** While a worker has chosen fewer than `maxDemands`, it chooses more: first among the
 * demands below `desiredProviders`, then among those below `maxProviders`. Within each group,
 * demands are sorted by a score of worker deficit, latency and error rate, with those on
 * unverified nodes last. To avoid a thundering herd, the choice among the first three is random,
 * weighted by score, and the channel is opened after a random delay. So an unverified demand can be
 * chosen before a verified one when fewer than three verified ones remain in the group. A worker
 * does not leave a joined demand for a better one.
 *
 * **Admission.** The worker sends Hello with its contract's hash, its slots and the leases that
 * it still holds. The demand responds with Admit, Full, Draining or Incompatible. Admit and Full
 * carry the current counts, which correct the worker's view. If the hash is unknown, Incompatible
 * asks for a second Hello with the contract's descriptors.
 *
 * **States** of a demand at the worker (`Target`):
 * - Candidate: announced, and not chosen. Left when it is chosen, after any backoff has passed.
 * - Chosen: waits for the connection and the random delay. Left by sending Hello, or back to
 *   candidate after a failed dial or 10 s.
 * - Asking: waits for the response to Hello. Left by Admit (joined), by a refusal (guest), or back
 *   to candidate after 5 s.
 * - Joined: exchanges credit and jobs (demand-queue.ts). Left when the demand revokes the
 *   admission or hoards credit (guest), when the channel is lost (candidate), or when the
 *   connection is lost (chosen).
 * - Guest: gets no jobs, but renews and settles its leases. Left when none remain (candidate).
 *
 * A worker that holds leases of a demand reconnects to it regardless of the ranking.
 *
 * **Invariants.**
 * - A demand never has more than `maxProviders` admitted workers, whatever the races, because
 *   only the demand counts them. Guests and disconnected workers do not count.
 * - A worker is one Capability of one node, and has at most one channel to a demand.
 * - A channel that is only opened to settle leases never takes a worker beyond `maxDemands`.
 *
 * **Failures.**
 * - A worker is lost: its admission is free at once, while its leases last until they expire. If
 *   it returns to a demand that has filled up, it finishes them as a guest.
 * - A worker restarts: the Hello of the new incarnation ends the old one's leases. A Hello from
 *   an older incarnation is rejected.
 * - A demand is unreachable: its error rate rises, which lowers its score and lengthens the
 *   backoff, up to 30 s. The worker chooses another demand meanwhile.
 * - A demand refuses: the worker retries after 1 to 2 s (Full), 5 s (Draining) or 30 s
 *   (Incompatible).
 *
 * The reasons for these rules are in docs/decisions/work.md.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { isLaterTerm } from "../../terms/queue-term.ts";
import type { Candidate } from "./capability-events.ts";
import { abandonChannel, closeChannel, openChannel } from "./capability-channels.ts";
import type { CapabilityState } from "./capability-state.ts";
import type { Target } from "./held-lease.ts";
import {
  candidateKey,
  chosenCount,
  recordAttempt,
  removeIfUnused,
  newTarget,
  hasLiveLeases,
} from "./target.ts";
import { chooseByWeight, medianOf, rankGroup, type RankGroup, scoreOf } from "./ranking.ts";

/** A chosen demand whose node is not reached within this time counts as failed. */
const connectTimeoutMs = 10_000;

/** Candidates beyond this number are ignored. */
const maxTargets = 10_000;

/** Replaces the list of announced demands. */
export function setCandidates(
  state: CapabilityState,
  candidates: readonly Candidate[],
  nowMs: number,
): void {
  for (const target of state.targets.values()) target.announced = false;
  // Unverified nodes come last, so that `maxTargets` cuts them off first.
  const ordered = candidates.toSorted(
    (one, other) => Number(one.isUnverified ?? false) - Number(other.isUnverified ?? false),
  );
  for (const candidate of ordered.slice(0, maxTargets)) {
    const key = candidateKey(candidate);
    let target = state.targets.get(key);
    if (target === undefined) {
      target = newTarget(candidate);
      state.targets.set(key, target);
    }
    target.announced = true;
    followPrimary(state, target, candidate, nowMs);
    target.announcedRttMs = candidate.rttMs;
    target.isUnverified = candidate.isUnverified ?? false;
    // A joined channel has more recent counts than announcements.
    if (target.channel?.phase === "joined") continue;
    target.desired = candidate.desired;
    target.max = candidate.max;
    target.connected = candidate.connected;
  }
  for (const target of state.targets.values()) removeIfUnused(state, target);
}

/**
 * Moves a replicated queue's target to the primary of a later term, with its leases. The channel to
 * the former primary is closed, so its grants are never taken.
 */
function followPrimary(
  state: CapabilityState,
  target: Target,
  { nodeId, term }: Candidate,
  nowMs: number,
): void {
  if (term === undefined || !isLaterTerm(term, target.term)) return;
  target.term = term;
  if (nodeId === target.nodeId) return;
  if (target.channel !== undefined) abandonChannel(state, target.channel, "the primary changed");
  target.nodeId = nodeId;
  target.errorRate = 0;
  target.retryAtMs = nowMs;
  target.chosenAtMs = nowMs;
}

/** Gives up on unreachable demands, chooses new ones, and opens the channels that are due. */
export function place(state: CapabilityState, nowMs: number): void {
  for (const target of state.targets.values()) {
    if (target.channel !== undefined) continue;
    if (target.chosen && nowMs >= target.chosenAtMs + connectTimeoutMs) {
      target.reason = "the Demand's pod could not be reached";
      recordAttempt(state, target, true, nowMs);
    }
  }
  if (!state.draining) chooseMore(state, nowMs);
  for (const target of state.targets.values()) {
    if (target.channel !== undefined || !state.connections.has(target.nodeId)) continue;
    const due = target.chosen && nowMs >= target.joinAtMs;
    // Held leases must be renewed and settled, regardless of the ranking.
    const mustReconnect = hasLiveLeases(target) && nowMs >= target.retryAtMs;
    if (due || mustReconnect) openChannel(state, target, nowMs);
  }
}

/** When `place` must run next if nothing else changes. */
export function placementDeadlineMs(state: CapabilityState): number {
  let deadlineMs = Infinity;
  const full = chosenCount(state) >= state.options.maxDemands;
  for (const target of state.targets.values()) {
    if (target.channel !== undefined) {
      if (target.channel.phase === "asking")
        deadlineMs = Math.min(deadlineMs, target.channel.helloDeadlineMs);
      continue;
    }
    const reachable = state.connections.has(target.nodeId);
    if (target.chosen) {
      const joinMs = reachable ? target.joinAtMs : Infinity;
      deadlineMs = Math.min(deadlineMs, target.chosenAtMs + connectTimeoutMs, joinMs);
    } else if (hasLiveLeases(target)) {
      if (reachable) deadlineMs = Math.min(deadlineMs, target.retryAtMs);
    } else if (
      !full &&
      !state.draining &&
      target.announced &&
      rankGroup(rankable(state, target)) !== undefined
    ) {
      deadlineMs = Math.min(deadlineMs, target.retryAtMs);
    }
  }
  return deadlineMs;
}

/** The nodes that the pool needs a connection to. */
export function wantedNodes(state: CapabilityState): Set<NodeId> {
  const nodes = new Set<NodeId>();
  for (const target of state.targets.values()) {
    if (target.chosen || target.channel !== undefined || hasLiveLeases(target)) {
      nodes.add(target.nodeId);
    }
  }
  return nodes;
}

/** Leaves demands beyond maxDemands, lowest score first. Demands with held leases are not left. */
export function leaveSurplus(state: CapabilityState): void {
  const median = medianOf(knownRtts(state));
  const idle = [...state.targets.values()]
    .filter((target) => target.chosen && target.leases.size === 0)
    .sort((left, right) => score(state, left, median) - score(state, right, median));
  for (const target of idle) {
    if (chosenCount(state) <= state.options.maxDemands) return;
    target.chosen = false;
    if (target.channel !== undefined)
      closeChannel(state, target.channel, "fewer demands are served now");
  }
}

/** Returns a function that scores demands with the current median round-trip time. */
export function targetScorer(state: CapabilityState): (target: Target) => number {
  const median = medianOf(knownRtts(state));
  return (target) => score(state, target, median);
}

function chooseMore(state: CapabilityState, nowMs: number): void {
  let free = state.options.maxDemands - chosenCount(state);
  if (free <= 0) return;
  const median = medianOf(knownRtts(state));
  const groups: readonly { candidate: Target; score: number }[][] = [[], []];
  for (const target of state.targets.values()) {
    const group = joinable(state, target, nowMs);
    if (group === undefined) continue;
    groups[group]?.push({ candidate: target, score: score(state, target, median) });
  }
  for (const group of groups) {
    group.sort(
      (left, right) =>
        Number(left.candidate.isUnverified) - Number(right.candidate.isUnverified) ||
        right.score - left.score,
    );
    while (free > 0 && group.length > 0) {
      const chosen = chooseByWeight(group, state.options.choices, state.components.random);
      const index = group.findIndex((ranked) => ranked.candidate === chosen);
      const [ranked] = group.splice(Math.max(0, index), 1);
      if (ranked === undefined) return;
      choose(state, ranked.candidate, nowMs);
      free -= 1;
    }
  }
}

function choose(state: CapabilityState, target: Target, nowMs: number): void {
  target.chosen = true;
  target.chosenAtMs = nowMs;
  const { random } = state.components;
  target.joinAtMs = nowMs + Math.round(random.next() * state.options.joinJitterMs);
}

function joinable(state: CapabilityState, target: Target, nowMs: number): RankGroup | undefined {
  if (target.chosen || !target.announced || target.channel !== undefined) return undefined;
  if (nowMs < target.retryAtMs) return undefined;
  return rankGroup(rankable(state, target));
}

function score(state: CapabilityState, target: Target, medianRttMs: number | undefined): number {
  return scoreOf(rankable(state, target), state.options.rttScale, medianRttMs);
}

function rankable(state: CapabilityState, target: Target): Parameters<typeof scoreOf>[0] {
  const { desired, max, connected, errorRate } = target;
  return { desired, max, connected, errorRate, rttMs: state.rttOf(target) };
}

function knownRtts(state: CapabilityState): number[] {
  const known: number[] = [];
  for (const target of state.targets.values()) {
    const rttMs = state.rttOf(target);
    if (rttMs !== undefined) known.push(rttMs);
  }
  return known;
}
