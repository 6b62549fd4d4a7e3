/** Collects the observed state for the Demand and SessionTier loops. */
import { labels } from "../../manifests/index.ts";
import {
  type FrontReport,
  type ObservedRelays,
  type QueueReport,
  reconcileDemand,
  reconcileTier,
  routeOf,
  type StuckPods,
  stuckReliefPods,
  initialRing,
} from "../../reconcile/index.ts";
import type {
  Demand,
  DemandStatus,
  SessionTier,
  SessionTierStatus,
  StoredMetadata,
} from "../../../resources/index.ts";
import type { CachedTier } from "../cache/cached-resource.ts";
import type { LossGauges } from "./loss-gauges.ts";
import type { ReliefMover } from "./relief-mover.ts";
import { keyOfStored } from "./resource-loop.ts";
import type { ServedKind } from "./served-loop.ts";
import type { TermLoop } from "../terms/term-loop.ts";
import type { ClusterCache } from "../cache/cluster-cache.ts";

export function servedDemands(
  cluster: ClusterCache,
  gauges: LossGauges,
  terms: Pick<TermLoop, "observedOf">,
): ServedKind<"Demand", Demand, DemandStatus, QueueReport> {
  return {
    find: (key) => cluster.demands.get(key),
    podsOf: (object) => cluster.queuesOf(object),
    decide: (read, observed, nowMs) => {
      const supply = read.ok ? { supply: cluster.supplyOf(routeOf(read.resource)) } : {};
      const { metadata } = read.resource;
      const cached = cluster.demands.get(keyOfStored({ metadata }));
      const replication = cached && terms.observedOf(cached);
      const placement = cached && replication && cluster.placementOf(cached, replication.term);
      const ofDemand = { ...supply, replication, placement };
      const outcome = reconcileDemand(read, { ...observed, ...ofDemand }, nowMs);
      // Each loss counts at least one job, so that the alert fires.
      const lost = (outcome.status.losses ?? [])
        .filter(({ cause }) => cause !== "Stranded")
        .reduce((sum, { jobs = 0, deadJobs = 0 }) => sum + Math.max(1, jobs + deadJobs), 0);
      gauges.set("jobs", metadata, lost);
      const reasons = outcome.status.conditions.map(({ reason }) => reason);
      gauges.set("nodeLost", metadata, Number(reasons.includes("NodeLost")));
      gauges.set("backlogTooLarge", metadata, Number(reasons.includes("BacklogTooLarge")));
      return outcome;
    },
  };
}

export function servedTiers(
  cluster: ClusterCache,
  gauges: LossGauges,
  mover: Pick<ReliefMover, "observe"> | undefined,
): ServedKind<"SessionTier", SessionTier, SessionTierStatus, FrontReport> {
  return {
    find: (key) => cluster.tiers.get(key),
    podsOf: (object) => cluster.frontsOf(object),
    decide: (read, observed, nowMs) => {
      const isShared = read.ok && read.resource.spec.relief !== undefined;
      const participants = isShared ? ringMembersOf(cluster, read.resource.metadata) : {};
      const usesValkey = read.ok && read.resource.spec.relief?.valkey !== undefined;
      const cached = isShared ? cluster.tiers.get(keyOfStored(read.resource)) : undefined;
      const stuck = cached && stuckPodsOf(cluster, cached, nowMs);
      const relays = cached && relaysOf(cluster, cached);
      const failedMove = cached && mover?.observe(cached).failedMove;
      const ofTier = { ...participants, stuck, usesValkey, relays, failedMove };
      const outcome = reconcileTier(read, { ...observed, ...ofTier }, nowMs);
      gauges.set("sessions", read.resource.metadata, outcome.status.loss?.sessions ?? 0);
      // An invalid spec must not change what the tier means once it is corrected.
      const previous = read.resource.status;
      const shared = read.ok ? isShared : previous === undefined || previous.shared === true;
      return { ...outcome, status: { ...outcome.status, shared } };
    },
  };
}

/** The relief pods of a tier that still exist long after their deletion. */
export function stuckPodsOf(
  cluster: ClusterCache,
  { metadata, cachedSpec }: CachedTier,
  nowMs: number,
): StuckPods {
  const ring = cluster.ringOf(metadata) ?? initialRing;
  const hasClaims = cachedSpec?.summary?.relief?.storage !== undefined;
  const reliefPods = cluster.reliefPodsOf(metadata);
  return stuckReliefPods({ namespace: metadata.namespace, reliefPods, ring, hasClaims }, nowMs);
}

function relaysOf(
  cluster: ClusterCache,
  { metadata, cachedSpec }: CachedTier,
): ObservedRelays | undefined {
  const desired = cachedSpec?.summary?.relief?.relayReplicas;
  if (desired === undefined) return undefined;
  const { active, ready } = cluster.relayPodsOf(metadata);
  const selector = `${labels.relay}=${metadata.name}`;
  return { desired, active: active.length, ready: ready.length, selector };
}

/** The current members of the ring, without pods that are joining or have left. */
function ringMembersOf(cluster: ClusterCache, tier: StoredMetadata) {
  const ring = cluster.ringOf(tier);
  const reliefPods = cluster.reliefPodsOf(tier).slice(0, ring?.members);
  return { reliefPods, ...(ring === undefined ? {} : { ring }) };
}
