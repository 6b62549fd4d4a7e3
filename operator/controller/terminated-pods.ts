import type { ClusterCache } from "./cluster-cache.ts";
import type { CachedPod } from "./cluster-objects.ts";
import { observedPod } from "./pod-view.ts";
import type { Sidecars } from "./ports.ts";
import type { NamespaceQuota } from "./quota/namespace-quota.ts";

/** How long a pod may continue to work after a forced deletion. */
const terminatedAfterMs = 30_000;

export interface TerminatedPodsComponents {
  readonly cluster: Pick<ClusterCache, "podOf" | "removedPod" | "nowMs">;
  readonly quota: Pick<NamespaceQuota, "isFull">;
  readonly sidecars: Pick<Sidecars, "stateOf" | "notifyTerminated">;
  readonly leaderSinceMs: () => number;
}

/**
 * Sidecars ask which pods have terminated, before they call an item lost. A sidecar repeats the
 * question in each report until it gets a response.
 *
 * A pod on an unreachable node may come back, so it counts only once it has been deleted. After a
 * forced deletion it may still run there, but nothing would ever confirm its end, so the deletion
 * is trusted.
 */
export class TerminatedPods {
  readonly #components: TerminatedPodsComponents;

  constructor(components: TerminatedPodsComponents) {
    this.#components = components;
  }

  /** Responds to a sidecar whose report lists pods that it misses. */
  respond(podUid: string): void {
    const { sidecars } = this.#components;
    const { missingNodes = [] } = sidecars.stateOf(podUid)?.report ?? {};
    const namespace = this.#findPod(podUid)?.metadata.namespace;
    if (this.#components.quota.isFull(namespace ?? "")) return;
    // Reveal nothing about pods in other namespaces.
    const isSameNamespace = (uid: string): boolean =>
      (this.#findPod(uid)?.metadata.namespace ?? namespace) === namespace;
    const terminated = missingNodes.filter(
      (uid) => isSameNamespace(uid) && this.#hasTerminated(uid),
    );
    if (terminated.length > 0) sidecars.notifyTerminated(podUid, terminated);
  }

  #findPod(podUid: string): CachedPod | undefined {
    const { cluster } = this.#components;
    return cluster.podOf(podUid) ?? cluster.removedPod(podUid)?.cached;
  }

  #hasTerminated(podUid: string): boolean {
    const { cluster, leaderSinceMs } = this.#components;
    const last = this.#findPod(podUid);
    if (last !== undefined && observedPod(last).terminated) return true;
    if (cluster.podOf(podUid) !== undefined) return false;
    const removedAtMs = cluster.removedPod(podUid)?.removedAtMs ?? leaderSinceMs();
    return cluster.nowMs() - removedAtMs >= terminatedAfterMs;
  }
}
