/** Builds the `Sharing` message, which tells sidecars who takes part in a shared SessionTier. */
import { createHash } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import { type Sharing, SharingSchema } from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import type { CachedTier } from "./cached-resource.ts";
import { type CachedPod, tierKeptBy } from "./cluster-objects.ts";
import { type Ring, unmadeRing } from "../reconcile/index.ts";
import type { KeeperPod, World } from "./world.ts";

interface Told {
  readonly ring: Ring | undefined;
  readonly keepers: readonly KeeperPod[];
  /** Undefined for fronts, which are not told about the other fronts. */
  readonly selected: readonly CachedPod[] | undefined;
  readonly sharing: Sharing;
}

/** Memoizes the last message of each tier, because thousands of pods may use hundreds of tiers. */
const lastTold = {
  fronts: new WeakMap<CachedTier, Told>(),
  keepers: new WeakMap<CachedTier, Told>(),
} as const;

/**
 * @param to a pod of the tier. A front may use thousands of tiers, so for it this does not go
 *   through the other pods.
 * @returns undefined for a relief pod that is neither a member of the ring nor joining it.
 */
export function sharingOf(
  tier: CachedTier,
  world: Pick<World, "keeperPodsOf" | "podsSelectedBy" | "ringOf">,
  to: CachedPod,
): Sharing | undefined {
  const ring = world.ringOf(tier.metadata);
  const keepers = world.keeperPodsOf(tier.metadata);
  const isFront = tierKeptBy(to) === undefined;
  const asked = keepers.slice(0, Math.max(ring?.members ?? 0, ring?.next ?? 0));
  if (!isFront && !asked.some(({ pod }) => pod === to.metadata.name)) return undefined;
  const selected = isFront ? undefined : world.podsSelectedBy(tier);
  const last = isFront ? lastTold.fronts : lastTold.keepers;
  const known = last.get(tier);
  if (known?.keepers === keepers && known.ring === ring && known.selected === selected) {
    return known.sharing;
  }
  const pods = keepers.map(({ pod, uid }) => ({ name: pod, nodeId: uid }));
  const fronts = (selected ?? []).filter((pod) => tierKeptBy(pod) === undefined);
  const sharing = sharingAmong(tier, { ring: ring ?? unmadeRing, pods, fronts });
  last.set(tier, { ring, keepers, selected, sharing });
  return sharing;
}

function sharingAmong(
  { metadata, kept }: CachedTier,
  {
    ring: { epoch, members, next },
    pods,
    fronts,
  }: {
    readonly ring: Ring;
    readonly pods: readonly { readonly name: string; readonly nodeId: string }[];
    readonly fronts: readonly CachedPod[];
  },
): Sharing {
  return create(SharingSchema, {
    fronts: fronts.map((pod) => pod.metadata.uid ?? ""),
    owners: pods.slice(0, members),
    nextOwners: next === members ? [] : pods.slice(0, next),
    epoch: BigInt(epoch),
    hashSeed: kept?.facts?.relief?.hashSeed ?? seedOf(metadata.uid),
  });
}

/** The uid is unknown outside the namespace, and never changes. */
function seedOf(uid: string): string {
  return createHash("sha256").update(`hash seed ${uid}`).digest("hex").slice(0, 16);
}
