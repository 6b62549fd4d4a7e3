import type { Clock } from "../../runtime/pure/ports.ts";
import type { EventRecorder } from "../kubernetes/index.ts";
import { type CachedPod, isReady } from "./cluster-objects.ts";
import type { Sidecars } from "./ports.ts";
import { observedPod } from "./pod-view.ts";
import { recordEvents } from "./resource-loop.ts";
import type { NamespaceQuota } from "./quota/namespace-quota.ts";
import type { ClusterCache } from "./cluster-cache.ts";

/** How long a pod may continue to work on an unreachable node, or after a forced deletion. */
const downAfterMs = 30_000;
/** The limit of remembered takeovers for which an event was recorded. */
const maxReported = 10_000;

export interface DownPodsComponents {
  readonly cluster: Pick<ClusterCache, "podOf" | "removedPod" | "selecting" | "nowMs">;
  readonly quota: Pick<NamespaceQuota, "isFull">;
  readonly sidecars: Pick<Sidecars, "stateOf" | "notifyDown">;
  readonly recorder: Pick<EventRecorder, "record">;
  readonly clock: Clock;
  readonly leaderSinceMs: () => number;
}

/**
 * Tells sidecars which pods are certainly down, so that a backup can take over their queues. A
 * sidecar repeats the question in each report until it gets a response.
 *
 * Sidecars also ask which pods have terminated, before they call an item lost. That is stricter: a
 * pod on an unreachable node may come back, so it counts only once it has been deleted. After a
 * forced deletion it may still run there, but nothing would ever confirm its end, so the deletion
 * is trusted.
 */
export class DownPods {
  readonly #components: DownPodsComponents;
  readonly #reported = new Set<string>();

  constructor(components: DownPodsComponents) {
    this.#components = components;
  }

  /** Responds to a sidecar whose report lists pods that it cannot reach. */
  respond(podUid: string): void {
    const { sidecars } = this.#components;
    const { lostNodes = [], missingNodes = [] } = sidecars.stateOf(podUid)?.report ?? {};
    const namespace = this.#findPod(podUid)?.metadata.namespace;
    if (this.#components.quota.isFull(namespace ?? "")) return;
    // Reveal nothing about pods in other namespaces, not even their names.
    const isSameNamespace = (uid: string): boolean =>
      (this.#findPod(uid)?.metadata.namespace ?? namespace) === namespace;
    const down = lostNodes.filter((uid) => isSameNamespace(uid) && this.#isDown(uid));
    const terminated = missingNodes.filter(
      (uid) => isSameNamespace(uid) && this.#hasTerminated(uid),
    );
    if (down.length + terminated.length === 0) return;
    sidecars.notifyDown(podUid, down, terminated);
    for (const uid of down) this.#recordTakeover(podUid, uid);
  }

  #findPod(podUid: string): CachedPod | undefined {
    const { cluster } = this.#components;
    return cluster.podOf(podUid) ?? cluster.removedPod(podUid)?.cached;
  }

  #hasTerminated(podUid: string): boolean {
    const last = this.#findPod(podUid);
    if (last !== undefined && observedPod(last).terminated) return true;
    return this.#components.cluster.podOf(podUid) === undefined && this.#isDown(podUid);
  }

  #isDown(podUid: string): boolean {
    const { cluster, sidecars, clock, leaderSinceMs } = this.#components;
    const pod = cluster.podOf(podUid);
    if (pod === undefined) {
      const removedAtMs = cluster.removedPod(podUid)?.removedAtMs ?? leaderSinceMs();
      return cluster.nowMs() - removedAtMs >= downAfterMs;
    }
    if (observedPod(pod).terminated) return true;
    const { attached = false, sinceMs = Infinity } = sidecars.stateOf(podUid) ?? {};
    return !isReady(pod) && !attached && clock.nowMs() - sinceMs >= downAfterMs;
  }

  /** Records one event for each Demand whose queue is taken over. */
  #recordTakeover(podUid: string, lostUid: string): void {
    const { cluster, recorder } = this.#components;
    const lost = this.#findPod(lostUid);
    // Unknown pods count as one, because a sidecar can invent 64 of them in each report.
    const key = lost === undefined ? podUid : `${podUid} ${lostUid}`;
    const pod = cluster.podOf(podUid);
    if (pod === undefined || this.#reported.has(key)) return;
    if (this.#reported.size >= maxReported) this.#reported.clear();
    this.#reported.add(key);
    const name = lost === undefined ? "A pod" : `Pod ${lost.metadata.name}`;
    const note =
      `${name} was lost. Pod ${pod.metadata.name} continues its queue from a copy. Work that ` +
      "was in progress is done again.";
    for (const { metadata } of cluster.selecting(pod).demands) {
      recordEvents(recorder, { kind: "Demand", metadata }, [
        { type: "Warning", reason: "PodLost", note },
      ]);
    }
  }
}
