/** The resources that select a pod. Its sidecar may receive, and report on, only these. */
import { controlLimits } from "../control-limits.ts";
import { type ConfigPart, type Hold, holdPart, retainedPart } from "./config-part.ts";
import type {
  DescriptorSetBytes,
  Desired,
  DesiredCapability,
  DesiredDemand,
  DesiredTier,
} from "./desired-resource.ts";
import { digestOf, type Part, type Snapshot, snapshotOf } from "./snapshot.ts";

/** A pod with a sidecar, as the API server shows it. */
export interface AssignedPod {
  /** metadata.uid, which is also the sidecar's node id. */
  readonly uid: string;
  readonly namespace: string;
  readonly name: string;
  /**
   * status.podIPs. These override the addresses that the sidecar reports for its peer listener. The
   * reported addresses are only used while this list is empty.
   */
  readonly ips: readonly string[];
  /** It has terminated, but the API server still has it. @default false */
  readonly hasEnded?: boolean;
  /** The roles in the pod's certificate. They are derived from the pod's owner. */
  readonly roles: readonly string[];
}

/** A pod and the complete list of resources that select it. */
export interface PodAssignment {
  readonly pod: AssignedPod;
  readonly demands: readonly DesiredDemand[];
  readonly capabilities: readonly DesiredCapability[];
  readonly tiers: readonly DesiredTier[];
  /** The uid of the tier for which this is a relief pod or a relay pod, if any. */
  readonly servedTierUid?: string | undefined;
  /** The uids of unreadable resources that may select the pod. The sidecar retains them. */
  readonly unreadUids?: readonly string[];
  /** Present if the pod must stay unready, so that a rollout waits for its queues. */
  readonly hold?: Hold | undefined;
}

export interface NamespaceTrust {
  /** The PEM of the trusted CAs. */
  readonly bundlePem: string;
  /** 32 bytes. Never log it. */
  readonly announcementKey: Uint8Array;
}

/**
 * An assignment limited to 256 resources of each kind. The first by name are used, so that every
 * operator picks the same ones.
 */
export class BoundedAssignment implements PodAssignment {
  readonly pod: AssignedPod;
  readonly demands: readonly DesiredDemand[];
  readonly capabilities: readonly DesiredCapability[];
  readonly tiers: readonly DesiredTier[];
  readonly servedTierUid: string | undefined;
  readonly unreadUids: readonly string[];
  readonly hold: Hold | undefined;
  #resources: ReadonlyMap<string, Desired> | undefined;

  constructor(assignment: PodAssignment) {
    const { pod, demands, capabilities, tiers, servedTierUid, unreadUids = [] } = assignment;
    this.pod = pod;
    this.demands = firstByName(demands);
    this.capabilities = firstByName(capabilities);
    this.tiers = firstByName(tiers);
    this.servedTierUid = servedTierUid;
    this.unreadUids = unreadUids;
    this.hold = assignment.hold;
  }

  /** The resources by uid. Built on first use, because thousands of pods may not be attached. */
  get resources(): ReadonlyMap<string, Desired> {
    return (this.#resources ??= new Map(
      [this.demands, this.capabilities, this.tiers].flat().map((it) => [it.uid, it]),
    ));
  }

  /** @returns the descriptor set with this hash, if one of the resources uses it. */
  descriptorSetOf(hash: string): DescriptorSetBytes | undefined {
    const all = [...this.resources.values()].map(({ descriptorSet }) => descriptorSet);
    return all.find((it) => it?.hash === hash);
  }
}

/** Builds the configuration of a pod's sidecar. */
export function configSnapshot(
  assignment: BoundedAssignment,
  trust: NamespaceTrust,
): Snapshot<ConfigPart> {
  const resources = [...assignment.resources.values()].map(({ part }) => part);
  const unread = assignment.unreadUids.map((uid) => retainedPart(uid));
  const hold = assignment.hold === undefined ? [] : [holdPart(assignment.hold)];
  return snapshotOf([...unread, ...resources, ...hold, ...trustParts(trust)]);
}

const trustPartCache = new WeakMap<NamespaceTrust, readonly Part<ConfigPart>[]>();

/** Built once per namespace. The keys cannot collide with resource uids, which are UUIDs. */
function trustParts(trust: NamespaceTrust): readonly Part<ConfigPart>[] {
  const cached = trustPartCache.get(trust);
  if (cached !== undefined) return cached;
  const { announcementKey, bundlePem } = trust;
  const parts: readonly Part<ConfigPart>[] = [
    {
      key: "trust",
      digest: digestOf(Buffer.from(bundlePem)),
      value: { type: "trust", bundlePem },
    },
    {
      key: "announcementKey",
      digest: digestOf(announcementKey),
      value: { type: "announcementKey", key: announcementKey },
    },
  ];
  trustPartCache.set(trust, parts);
  return parts;
}

/** Truncates a list to the limit per kind, keeping the first entries by name. */
export function firstByName<T extends { readonly name: string }>(all: readonly T[]): readonly T[] {
  const limit = controlLimits.maxResourcesPerKind;
  if (all.length <= limit) return all;
  return all.toSorted((a, b) => (a.name < b.name ? -1 : 1)).slice(0, limit);
}
