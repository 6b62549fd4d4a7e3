/**
 * Builds the `Participants` message, which tells sidecars who takes part in a shared SessionTier.
 *
 * Relief pods accept forwarded channels only from the relays in their list, so that list is a
 * superset of the fronts' list. For relief pods and relays, a relay is listed from the creation of
 * its pod until its process exits. For fronts, it is listed only while it is ready and is not being
 * deleted. A front whose list is empty connects to the relief pods, so sessions work without any
 * relay.
 */
import { createHash } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import {
  type Participants,
  ParticipantsSchema,
} from "../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import type { CachedTier } from "../cache/cached-resource.ts";
import { type CachedPod, reliefTierOf } from "../cache/cluster-objects.ts";
import { servedTierOf } from "../cache/pod-view.ts";
import {
  domainsOf,
  initialRing,
  isChanging,
  type Places,
  recordedPlaces,
  type Ring,
} from "../../reconcile/index.ts";
import type { ReliefPodSlot, ClusterCache, RelayPods } from "../cache/cluster-cache.ts";

interface Memo {
  readonly ring: Ring | undefined;
  readonly reliefPods: readonly ReliefPodSlot[];
  readonly relayPods: RelayPods;
  /** Undefined for fronts, which are not told about the other fronts. */
  readonly selected: readonly CachedPod[] | undefined;
  readonly participants: Participants;
}

/** Memoizes the last message of each tier, because thousands of pods may use hundreds of tiers. */
const memos = {
  fronts: new WeakMap<CachedTier, Memo>(),
  servers: new WeakMap<CachedTier, Memo>(),
} as const;

/**
 * @param to a pod of the tier. A front may use thousands of tiers, so for it this does not go
 *   through the other pods.
 * @returns undefined for a relief pod that is neither a member of the ring nor joining it.
 */
export function participantsOf(
  tier: CachedTier,
  cluster: Pick<ClusterCache, "reliefSlotsOf" | "relayPodsOf" | "podsSelectedBy" | "ringOf">,
  to: CachedPod,
): Participants | undefined {
  const ring = cluster.ringOf(tier.metadata);
  const reliefPods = cluster.reliefSlotsOf(tier.metadata);
  const relayPods = cluster.relayPodsOf(tier.metadata);
  const isFront = servedTierOf(to) === undefined;
  const owners = reliefPods.slice(0, Math.max(ring?.members ?? 0, ring?.next ?? 0));
  const isMember = owners.some(({ pod }) => pod === to.metadata.name);
  if (reliefTierOf(to) !== undefined && !isMember) return undefined;
  const selected = isFront ? undefined : cluster.podsSelectedBy(tier);
  const last = isFront ? memos.fronts : memos.servers;
  const known = last.get(tier);
  const hasSamePods = known?.reliefPods === reliefPods && known.relayPods === relayPods;
  if (hasSamePods && known.ring === ring && known.selected === selected) return known.participants;
  const pods = reliefPods.map(({ pod, uid }) => ({ name: pod, nodeId: uid }));
  const fronts = (selected ?? []).filter((pod) => servedTierOf(pod) === undefined);
  const hasRelay = tier.cachedSpec?.summary?.relief?.relayReplicas !== undefined;
  const offered = hasRelay ? relayPods.ready : [];
  const relays = isFront ? offered : relayPods.running;
  const participants = buildParticipants(tier, { ring: ring ?? initialRing, pods, fronts, relays });
  last.set(tier, { ring, reliefPods, relayPods, selected, participants });
  return participants;
}

function buildParticipants(
  { metadata, cachedSpec }: CachedTier,
  {
    ring,
    pods,
    fronts,
    relays,
  }: {
    readonly ring: Ring;
    readonly pods: readonly { readonly name: string; readonly nodeId: string }[];
    readonly fronts: readonly CachedPod[];
    readonly relays: readonly string[];
  },
): Participants {
  const { current, next } = recordedPlaces(ring);
  const ownersOf = (places: Places) => domainsOf(places).map((it, at) => ({ ...pods[at], ...it }));
  return create(ParticipantsSchema, {
    fronts: fronts.map((pod) => pod.metadata.uid ?? ""),
    relays: [...relays],
    owners: ownersOf(current),
    nextOwners: isChanging(ring) ? ownersOf(next) : [],
    epoch: BigInt(ring.epoch),
    hashSeed: cachedSpec?.summary?.relief?.hashSeed ?? seedOf(metadata.uid),
  });
}

/** The uid is unknown outside the namespace, and never changes. */
function seedOf(uid: string): string {
  return createHash("sha256").update(`hash seed ${uid}`).digest("hex").slice(0, 16);
}
