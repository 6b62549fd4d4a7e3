/**
 * Computes which resources select each pod, and passes that assignment to the control stream.
 *
 * A pod gets no assignment until every resource that may select it has been reconciled. Otherwise a
 * resource that a new leader has not reached yet would look deleted, and a sidecar drops the queue
 * of a deleted Demand. A resource that was reconciled but cannot be served is marked as retained,
 * so sidecars leave it as it is.
 */
import {
  controlLimits,
  type DesiredCapability,
  desiredCapability,
  type DesiredDemand,
  desiredDemand,
  type DesiredTier,
  desiredTier,
  firstByName,
  retainedCapability,
  retainedDemand,
  retainedTier,
  type Hold,
  type PodAssignment,
  sharedTier,
  standbyDemand,
} from "../../control/index.ts";
import type { Capability, Demand, SessionTier } from "../../../resources/index.ts";
import type { CachedTier } from "../cache/cached-resource.ts";
import type { CachedPod } from "../cache/cluster-objects.ts";
import { KindAssignments } from "./kind-assignments.ts";
import { assignedPod, servedTierOf } from "../cache/pod-view.ts";
import { isStandbyOf } from "../cache/selection.ts";
import type { Sidecars } from "../ports.ts";
import type { NamespaceQuota } from "../quota/namespace-quota.ts";
import { byUid } from "../cache/reported.ts";
import { participantsOf } from "./participants.ts";
import type { ClusterCache } from "../cache/cluster-cache.ts";

export interface AssignmentsComponents {
  readonly cluster: Pick<
    ClusterCache,
    "selecting" | "invalidIn" | "reliefSlotsOf" | "relayPodsOf" | "podsSelectedBy" | "ringOf"
  >;
  readonly quota: Pick<NamespaceQuota, "charge">;
  readonly sidecars: Pick<Sidecars, "assign" | "release">;
}

/** If a namespace has more invalid resources than this, its pods get no assignments. */
const maxInvalid = 1_024;

/** One list entry: 8 bytes, plus the spare capacity of the list and the heap. */
const entryBytes = 16;
/** The sidecar's report and acknowledgement of one resource, as measured. It may attach later. */
const reportBytes = 700;

/** Which version of each resource is served, and to which pods. */
export class Assignments {
  readonly demands: KindAssignments<Demand, DesiredDemand>;
  readonly capabilities: KindAssignments<Capability, DesiredCapability>;
  readonly tiers: KindAssignments<SessionTier, DesiredTier>;
  readonly #components: AssignmentsComponents;
  /** The bytes that each pod's assignment is charged to its namespace's quota, by uid. */
  readonly #chargedBytes = new Map<string, number>();

  constructor(components: AssignmentsComponents) {
    const { quota } = components;
    this.#components = components;
    this.demands = new KindAssignments({ served: desiredDemand, retained: retainedDemand }, quota);
    this.capabilities = new KindAssignments(
      { served: desiredCapability, retained: retainedCapability },
      quota,
    );
    this.tiers = new KindAssignments({ served: desiredTier, retained: retainedTier }, quota);
  }

  /**
   * Sends a pod's assignment, once all resources that may select it have been reconciled.
   * @param hold keeps the pod unready, so that a rollout waits.
   */
  assign(pod: CachedPod, hold?: Hold): void {
    const { cluster, sidecars } = this.#components;
    // We cannot know what selects it, so its sidecar continues with what it has. Release its last
    // assignment, which would keep old contracts in memory.
    if (pod.hasTooManyLabels === true) return this.release(pod);
    const selecting = cluster.selecting(pod);
    const invalid = cluster.invalidIn(pod.metadata.namespace ?? "");
    const demands = this.demands.forPod(pod, {
      selecting: selecting.demands,
      invalid: invalid.demands,
    });
    const capabilities = this.capabilities.forPod(pod, {
      selecting: selecting.capabilities,
      invalid: invalid.capabilities,
    });
    const tiers = this.tiers.forPod(pod, { selecting: selecting.tiers, invalid: invalid.tiers });
    if (demands === undefined || capabilities === undefined || tiers === undefined) return;
    const unreadUids = [demands, capabilities, tiers].flatMap((it) => it.unreadUids);
    if (unreadUids.length > maxInvalid) return;
    const [servedTier] = servedTierOf(pod) === undefined ? [] : selecting.tiers;
    const standsBy = byUid(
      [...selecting.demands, ...invalid.demands].filter((it) => isStandbyOf(it, pod)),
    );
    const assignment: PodAssignment = {
      pod: assignedPod(pod),
      demands: demands.desired.map((it) => (standsBy.has(it.uid) ? standbyDemand(it) : it)),
      capabilities: capabilities.desired,
      tiers: this.#withParticipants(tiers.desired, selecting.tiers, pod),
      ...(servedTier === undefined ? {} : { servedTierUid: servedTier.metadata.uid }),
      unreadUids,
      ...(hold && { hold }),
    };
    sidecars.assign(assignment);
    this.#charge(pod, this.#estimateBytes(assignment, servedTier));
  }

  /**
   * For a pod in a full namespace, which gets no new assignment. Lowers its charge to what selects
   * it now. Otherwise the namespace would stay full after its resources were deleted.
   */
  recount(pod: CachedPod): void {
    const { cluster } = this.#components;
    const selecting = cluster.selecting(pod);
    const [servedTier] = servedTierOf(pod) === undefined ? [] : selecting.tiers;
    const chargedBytes = this.#chargedBytes.get(pod.metadata.uid ?? "") ?? 0;
    this.#charge(pod, Math.min(chargedBytes, this.#estimateBytes(selecting, servedTier)));
  }

  /** @param servedTier the tier of which the pod is a relief pod or a relay pod. */
  #estimateBytes(lists: PodLists, servedTier: CachedTier | undefined): number {
    // Such a pod gets a list of all pods of its tier. Measured: about 80 B for each.
    const fronts =
      servedTier === undefined ? 0 : this.#components.cluster.podsSelectedBy(servedTier).length;
    const listed = (lists.unreadUids?.length ?? 0) + 6 * fronts;
    return entryBytes * listed + (entryBytes + reportBytes) * servedCount(lists);
  }

  /** Makes the control stream forget a pod. */
  release(pod: CachedPod): void {
    this.#components.sidecars.release(pod.metadata.uid ?? "");
    this.#charge(pod, 0);
  }

  #charge({ metadata: { namespace = "", uid = "" } }: CachedPod, sizeBytes: number): void {
    this.#components.quota.charge(namespace, sizeBytes - (this.#chargedBytes.get(uid) ?? 0));
    if (sizeBytes === 0) this.#chargedBytes.delete(uid);
    else this.#chargedBytes.set(uid, sizeBytes);
  }

  /** Adds the participants to the tiers whose pods share their sessions. */
  #withParticipants(
    desired: readonly DesiredTier[],
    selecting: readonly CachedTier[],
    pod: CachedPod,
  ): readonly DesiredTier[] {
    const known = byUid(selecting);
    // Tiers beyond the limit are never sent, and there may be thousands.
    return firstByName(desired).flatMap((tier) => {
      const cached = known.get(tier.uid);
      if (cached === undefined || tier.route === undefined) return [tier];
      const participants = participantsOf(cached, this.#components.cluster, pod);
      return participants === undefined ? [] : [sharedTier(tier, participants)];
    });
  }
}

type PodLists = Readonly<Record<"demands" | "capabilities" | "tiers", readonly unknown[]>> &
  Pick<PodAssignment, "unreadUids">;

/** The number of resources that the pod's sidecar is sent. */
function servedCount({ demands, capabilities, tiers }: PodLists): number {
  return [demands, capabilities, tiers].reduce(
    (sum, { length }) => sum + Math.min(length, controlLimits.maxResourcesPerKind),
    0,
  );
}
