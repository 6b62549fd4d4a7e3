/** How the loops of Demands and SessionTiers collect their observed state. */
import {
  type FrontReport,
  type QueueReport,
  reconcileDemand,
  reconcileTier,
  routeOf,
  type StuckPods,
  stuckReliefPods,
  unmadeRing,
} from "../reconcile/index.ts";
import type {
  Demand,
  DemandStatus,
  SessionTier,
  SessionTierStatus,
  StoredMetadata,
} from "../../resources/index.ts";
import type { CachedTier } from "./cached-resource.ts";
import type { LossGauges } from "./loss-gauges.ts";
import { keyOfStored } from "./resource-loop.ts";
import type { ServedKind } from "./served-loop.ts";
import type { World } from "./world.ts";

export function servedDemands(
  world: World,
  gauges: LossGauges,
): ServedKind<"Demand", Demand, DemandStatus, QueueReport> {
  return {
    find: (key) => world.demands.get(key),
    podsOf: (object) => world.queuesOf(object),
    contractIn: ({ contract }) => contract,
    decide: (read, observed, nowMs) => {
      const supply = read.ok ? { supply: world.supplyOf(routeOf(read.resource)) } : {};
      const { metadata } = read.resource;
      const cached = world.demands.get(keyOfStored({ metadata }));
      const removed = cached === undefined ? [] : world.removedQueuesOf(cached);
      const outcome = reconcileDemand(read, { ...observed, ...supply, removed }, nowMs);
      const lost = (outcome.status.losses ?? []).reduce((sum, { items }) => sum + items, 0);
      gauges.set("items", metadata, lost);
      return outcome;
    },
  };
}

export function servedTiers(
  world: World,
  gauges: LossGauges,
): ServedKind<"SessionTier", SessionTier, SessionTierStatus, FrontReport> {
  return {
    find: (key) => world.tiers.get(key),
    podsOf: (object) => world.frontsOf(object),
    decide: (read, observed, nowMs) => {
      const isShared = read.ok && read.resource.spec.relief !== undefined;
      const sharing = isShared ? keepingOf(world, read.resource.metadata) : {};
      const isElsewhere = read.ok && read.resource.spec.relief?.valkey !== undefined;
      const cached = isShared ? world.tiers.get(keyOfStored(read.resource)) : undefined;
      const stuck = cached && stuckPodsOf(world, cached, nowMs);
      const outcome = reconcileTier(read, { ...observed, ...sharing, stuck, isElsewhere }, nowMs);
      gauges.set("sessions", read.resource.metadata, outcome.status.loss?.sessions ?? 0);
      return outcome;
    },
  };
}

/** The relief pods of a tier that still exist long after their deletion. */
export function stuckPodsOf(
  world: World,
  { metadata, kept }: CachedTier,
  nowMs: number,
): StuckPods {
  const ring = world.ringOf(metadata) ?? unmadeRing;
  const hasClaims = kept?.facts?.relief?.storage !== undefined;
  const keepers = world.keepersOf(metadata);
  return stuckReliefPods({ namespace: metadata.namespace, keepers, ring, hasClaims }, nowMs);
}

/** The current members of the ring, without pods that are joining or have left. */
function keepingOf(world: World, tier: StoredMetadata) {
  const ring = world.ringOf(tier);
  const keepers = world.keepersOf(tier).slice(0, ring?.members);
  return { keepers, ...(ring === undefined ? {} : { ring }) };
}
