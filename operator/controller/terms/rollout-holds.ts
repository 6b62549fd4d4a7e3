/** Finds the new pods that must stay unready. `reconcile/demand/rollout.ts` has the rules. */
import type { EventRecorder } from "../../kubernetes/index.ts";
import {
  explainWaitAfterMs,
  rolloutWaitsEvent,
  type WaitReason,
  whyRolloutWaits,
} from "../../reconcile/index.ts";
import type { CachedDemand } from "../cache/cached-resource.ts";
import type { ClusterCache } from "../cache/cluster-cache.ts";
import { type CachedPod, isReady } from "../cache/cluster-objects.ts";
import { observedPod } from "../cache/pod-view.ts";
import { doesSelect } from "../cache/selection.ts";
import { recordEvents } from "../loops/resource-loop.ts";
import type { Sidecars } from "../ports.ts";
import { demandPodOf } from "./queue-pods.ts";
import type { TermLoop } from "./term-loop.ts";

export interface RolloutHoldsComponents {
  readonly cluster: ClusterCache;
  readonly sidecars: Pick<Sidecars, "stateOf">;
  readonly terms: Pick<TermLoop, "noticeOf" | "reconnectedAtMs">;
  readonly recorder: Pick<EventRecorder, "record">;
}

interface Wait {
  readonly demand: CachedDemand;
  readonly reason: WaitReason;
}

/** A hold depends on terms, reports and other pods, and is short. So it is polled. */
const pollMs = 200;
/** The period once a wait has needed an event. */
const slowPollMs = 1_000;

/** A sidecar on a busy node loses its stream for some seconds, and that must release no pod. */
const heardForMs = 60_000;

export class RolloutHolds {
  readonly #components: RolloutHoldsComponents;
  /** By the uid of the pod. `sinceMs` is Infinity until its sidecar has attached. */
  readonly #holds = new Map<string, { sinceMs: number; explained?: WaitReason }>();

  constructor(components: RolloutHoldsComponents) {
    this.#components = components;
  }

  /** Whether the last review has held the pod. */
  isHeld(podUid: string): boolean {
    return this.#holds.has(podUid);
  }

  /** @returns when to review the pod again. An attach of its sidecar needs a review too. */
  reviewAfterMs(podUid: string): number {
    const { sinceMs = Infinity, explained } = this.#holds.get(podUid) ?? {};
    if (sinceMs === Infinity) return Infinity;
    return explained === undefined ? pollMs : slowPollMs;
  }

  /** Decides whether the pod must stay unready, and explains a long wait with an event. */
  review(pod: CachedPod): boolean {
    const { cluster, sidecars, recorder } = this.#components;
    const { uid = "", name } = pod.metadata;
    const wait = this.#mayWait(pod) ? this.#findWait(pod) : undefined;
    if (wait === undefined || !this.#hasReadySibling(pod)) {
      this.forget(uid);
      return false;
    }
    const hold = this.#holds.get(uid) ?? { sinceMs: Infinity };
    this.#holds.set(uid, hold);
    const nowMs = cluster.nowMs();
    hold.sinceMs = sidecars.stateOf(uid)?.attached ? Math.min(hold.sinceMs, nowMs) : Infinity;
    if (nowMs - hold.sinceMs >= explainWaitAfterMs && hold.explained !== wait.reason) {
      hold.explained = wait.reason;
      const event = rolloutWaitsEvent(wait.reason, name, wait.demand.term?.primary.pod ?? "");
      recordEvents(recorder, wait.demand, [event]);
    }
    return true;
  }

  forget(podUid: string): void {
    this.#holds.delete(podUid);
  }

  #mayWait(pod: CachedPod): boolean {
    const { uid, deleted, terminated } = observedPod(pod);
    const isReleased = this.#components.sidecars.stateOf(uid)?.report?.isReleased === true;
    return pod.workload !== undefined && !isReady(pod) && !deleted && !terminated && !isReleased;
  }

  #findWait(cached: CachedPod): Wait | undefined {
    const { cluster, sidecars, terms } = this.#components;
    const state = sidecars.stateOf(cached.metadata.uid ?? "");
    const { demands, capabilities } = cluster.selecting(cached);
    const routes = new Set(capabilities.map(({ cachedSpec }) => cachedSpec?.summary?.route ?? ""));
    const served = [...routes].flatMap((route) => cluster.demandsOf(route));
    // A release is final, so a new leader does not decide it before it knows the members.
    const isNewLeader = cluster.nowMs() < terms.reconnectedAtMs;
    const isHeard = (nodeId: string): boolean => {
      const { attached = false, incarnation, sinceMs = 0 } = sidecars.stateOf(nodeId) ?? {};
      const isRecent =
        incarnation !== undefined && cluster.nowMs() - cluster.epochMsOf(sinceMs) < heardForMs;
      return isNewLeader || attached || isRecent;
    };
    for (const demand of new Set([...demands, ...served])) {
      const { isReplicated, dedicated, hasStandbys } = demand.cachedSpec?.summary ?? {};
      const [notice, isProducer] = [terms.noticeOf(demand), doesSelect(demand, cached)];
      const pod = demandPodOf(demand, { cached, state }, true);
      const mayKeepQueue = dedicated === undefined && (isProducer || hasStandbys === true);
      if (isReplicated !== true || pod === undefined || !mayKeepQueue) continue;
      if (notice === undefined) {
        if (isNewLeader && demand.term !== undefined) return { demand, reason: "copying" };
        continue;
      }
      // The first configuration decides, and it may be sent before the attach has been reviewed.
      if (state?.attached !== true) return { demand, reason: "unreachable" };
      const report = state.report?.demands.find((it) => it.resource?.uid === demand.metadata.uid);
      const reachesPrimary = report?.reachesPrimary === true;
      const reason = whyRolloutWaits({ pod, isProducer, reachesPrimary, notice, isHeard });
      if (reason !== undefined) return { demand, reason };
    }
    return undefined;
  }

  #hasReadySibling({ metadata, workload }: CachedPod): boolean {
    return this.#components.cluster.pods
      .byIndex("workload", `${metadata.namespace ?? ""}/${workload ?? ""}`)
      .some((it) => isReady(it) && it.metadata.deletionTimestamp === undefined);
  }
}
