/**
 * Which resources select a pod, told to the control stream. A pod is told of nothing
 * before everything that may select it was looked at: what a new leader has not looked at yet must
 * not seem to be gone, since a sidecar drops the queue of a Demand that is. What was looked at and
 * cannot be told is named as kept: sidecars leave what they hold of it as it is.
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
  keptCapability,
  keptDemand,
  keptTier,
  type PodAssignment,
  sharedTier,
} from "../control/index.ts";
import type { Capability, Demand, SessionTier } from "../../resources/index.ts";
import type { CachedTier } from "./cached-resource.ts";
import { type CachedPod, tierKeptBy } from "./cluster-objects.ts";
import { KindAssignments } from "./kind-assignments.ts";
import { assignedPod } from "./pod-view.ts";
import type { Sidecars } from "./ports.ts";
import type { NamespaceQuota } from "./quota/namespace-quota.ts";
import { byUid } from "./reported.ts";
import { sharingOf } from "./sharing.ts";
import type { World } from "./world.ts";

/** What assignments work with. */
export interface AssignmentsComponents {
  readonly world: Pick<
    World,
    "selecting" | "unreadIn" | "keeperPodsOf" | "podsSelectedBy" | "ringOf"
  >;
  readonly quota: Pick<NamespaceQuota, "charge">;
  readonly sidecars: Pick<Sidecars, "assign" | "release">;
}

/** Unreadable resources of a namespace, at most; with more of them no pod of it is told. */
const maxUnread = 1_024;

/** A place in a list: 8 bytes, and what the list and the heap keep in reserve. */
const entryBytes = 16;

/** What is served of each resource, and to whom. */
export class Assignments {
  readonly demands: KindAssignments<Demand, DesiredDemand>;
  readonly capabilities: KindAssignments<Capability, DesiredCapability>;
  readonly tiers: KindAssignments<SessionTier, DesiredTier>;
  readonly #components: AssignmentsComponents;
  /** What the assignment of each pod takes of its namespace's quota, by uid. */
  readonly #countedBytes = new Map<string, number>();

  constructor(components: AssignmentsComponents) {
    const { quota } = components;
    this.#components = components;
    this.demands = new KindAssignments({ told: desiredDemand, kept: keptDemand }, quota);
    this.capabilities = new KindAssignments(
      { told: desiredCapability, kept: keptCapability },
      quota,
    );
    this.tiers = new KindAssignments({ told: desiredTier, kept: keptTier }, quota);
  }

  /** Tells the control stream what selects a pod, once all that may select it was looked at. */
  assign(pod: CachedPod): void {
    const { world, sidecars } = this.#components;
    // What selects it is not known: its sidecar goes on with what it holds. Its last assignment
    // must go, or it would keep old contracts in memory.
    if (pod.hasTooManyLabels === true) return this.release(pod);
    const selecting = world.selecting(pod);
    const unread = world.unreadIn(pod.metadata.namespace ?? "");
    const [demands, capabilities, tiers] = [
      this.demands.told(pod, { selecting: selecting.demands, unread: unread.demands }),
      this.capabilities.told(pod, {
        selecting: selecting.capabilities,
        unread: unread.capabilities,
      }),
      this.tiers.told(pod, { selecting: selecting.tiers, unread: unread.tiers }),
    ];
    if (demands === undefined || capabilities === undefined || tiers === undefined) return;
    const unreadUids = [demands, capabilities, tiers].flatMap((it) => it.unreadUids);
    if (unreadUids.length > maxUnread) return;
    const [kept] = tierKeptBy(pod) === undefined ? [] : selecting.tiers;
    const assignment: PodAssignment = {
      pod: assignedPod(pod),
      demands: demands.desired,
      capabilities: capabilities.desired,
      tiers: this.#shared(tiers.desired, selecting.tiers, pod),
      ...(kept === undefined ? {} : { keepsTier: kept.metadata.uid }),
      unreadUids,
    };
    sidecars.assign(assignment);
    this.#count(pod, this.#bytesOf(assignment, kept));
  }

  /**
   * For a pod of a full namespace, which is told nothing. It counts no more than what selects it
   * now. Else the namespace would stay full after its resources were deleted.
   */
  recount(pod: CachedPod): void {
    const { world } = this.#components;
    const selecting = world.selecting(pod);
    const [kept] = tierKeptBy(pod) === undefined ? [] : selecting.tiers;
    const countedBytes = this.#countedBytes.get(pod.metadata.uid ?? "") ?? 0;
    this.#count(pod, Math.min(countedBytes, this.#bytesOf(selecting, kept)));
  }

  /** @param kept the tier whose sessions the pod keeps. */
  #bytesOf(lists: PodLists, kept: CachedTier | undefined): number {
    // Such a pod is told of every pod of its tier. Measured: about 80 B for each.
    const fronts = kept === undefined ? 0 : this.#components.world.podsSelectedBy(kept).length;
    return entryBytes * (entriesOf(lists) + 6 * fronts);
  }

  /** The control stream forgets a pod. */
  release(pod: CachedPod): void {
    this.#components.sidecars.release(pod.metadata.uid ?? "");
    this.#count(pod, 0);
  }

  #count({ metadata: { namespace = "", uid = "" } }: CachedPod, sizeBytes: number): void {
    this.#components.quota.charge(namespace, sizeBytes - (this.#countedBytes.get(uid) ?? 0));
    if (sizeBytes === 0) this.#countedBytes.delete(uid);
    else this.#countedBytes.set(uid, sizeBytes);
  }

  /** Tiers whose pods share their sessions, with who takes part. */
  #shared(
    desired: readonly DesiredTier[],
    selecting: readonly CachedTier[],
    pod: CachedPod,
  ): readonly DesiredTier[] {
    const known = byUid(selecting);
    // What is beyond the bound is told to nobody, and there may be thousands.
    return firstByName(desired).flatMap((tier) => {
      const cached = known.get(tier.uid);
      if (cached === undefined || tier.route === undefined) return [tier];
      const sharing = sharingOf(cached, this.#components.world, pod);
      return sharing === undefined ? [] : [sharedTier(tier, sharing)];
    });
  }
}

type PodLists = Readonly<Record<"demands" | "capabilities" | "tiers", readonly unknown[]>> &
  Pick<PodAssignment, "unreadUids">;

/** Entries of the lists that the control stream keeps. */
function entriesOf({ demands, capabilities, tiers, unreadUids = [] }: PodLists): number {
  return [demands, capabilities, tiers].reduce(
    (sum, { length }) => sum + Math.min(length, controlLimits.maxResourcesPerKind),
    unreadUids.length,
  );
}
