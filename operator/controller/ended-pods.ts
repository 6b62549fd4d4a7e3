import type { Clock } from "../../runtime/pure/ports.ts";
import type { EventRecorder } from "../kubernetes/index.ts";
import { type CachedPod, isReady } from "./cluster-objects.ts";
import type { Sidecars } from "./ports.ts";
import { observedPod } from "./pod-view.ts";
import { record } from "./resource-loop.ts";
import type { NamespaceQuota } from "./quota/namespace-quota.ts";
import type { World } from "./world.ts";

/** How long a pod may continue to work on an unreachable node, or after a forced deletion. */
const silentMs = 30_000;
/** The limit of remembered takeovers for which an event was recorded. */
const remembered = 10_000;

export interface EndedPodsComponents {
  readonly world: Pick<World, "podOf" | "gonePod" | "selecting" | "nowMs">;
  readonly quota: Pick<NamespaceQuota, "isFull">;
  readonly sidecars: Pick<Sidecars, "stateOf" | "tellEnded">;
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
export class EndedPods {
  readonly #components: EndedPodsComponents;
  readonly #told = new Set<string>();

  constructor(components: EndedPodsComponents) {
    this.#components = components;
  }

  /** Responds to a sidecar whose report lists pods that it cannot reach. */
  answer(podUid: string): void {
    const { sidecars } = this.#components;
    const { lostNodes = [], missingNodes = [] } = sidecars.stateOf(podUid)?.report ?? {};
    const namespace = this.#known(podUid)?.metadata.namespace;
    if (this.#components.quota.isFull(namespace ?? "")) return;
    // Reveal nothing about pods in other namespaces, not even their names.
    const isHere = (uid: string): boolean =>
      (this.#known(uid)?.metadata.namespace ?? namespace) === namespace;
    const ended = lostNodes.filter((uid) => isHere(uid) && this.#hasEnded(uid));
    const terminated = missingNodes.filter((uid) => isHere(uid) && this.#hasTerminated(uid));
    if (ended.length + terminated.length === 0) return;
    sidecars.tellEnded(podUid, ended, terminated);
    for (const uid of ended) this.#note(podUid, uid);
  }

  #known(podUid: string): CachedPod | undefined {
    const { world } = this.#components;
    return world.podOf(podUid) ?? world.gonePod(podUid)?.cached;
  }

  #hasTerminated(podUid: string): boolean {
    const last = this.#known(podUid);
    if (last !== undefined && observedPod(last).ended) return true;
    return this.#components.world.podOf(podUid) === undefined && this.#hasEnded(podUid);
  }

  #hasEnded(podUid: string): boolean {
    const { world, sidecars, clock, leaderSinceMs } = this.#components;
    const pod = world.podOf(podUid);
    if (pod === undefined) {
      const goneAtMs = world.gonePod(podUid)?.goneAtMs ?? leaderSinceMs();
      return world.nowMs() - goneAtMs >= silentMs;
    }
    if (observedPod(pod).ended) return true;
    const { attached = false, sinceMs = Infinity } = sidecars.stateOf(podUid) ?? {};
    return !isReady(pod) && !attached && clock.nowMs() - sinceMs >= silentMs;
  }

  /** Records one event for each Demand whose queue is taken over. */
  #note(podUid: string, lostUid: string): void {
    const { world, recorder } = this.#components;
    const lost = this.#known(lostUid);
    // Unknown pods count as one, because a sidecar can invent 64 of them in each report.
    const key = lost === undefined ? podUid : `${podUid} ${lostUid}`;
    const pod = world.podOf(podUid);
    if (pod === undefined || this.#told.has(key)) return;
    if (this.#told.size >= remembered) this.#told.clear();
    this.#told.add(key);
    const name = lost === undefined ? "A pod" : `Pod ${lost.metadata.name}`;
    const note =
      `${name} was lost. Pod ${pod.metadata.name} continues its queue from a copy. Work that ` +
      "was in progress is done again.";
    for (const { metadata } of world.selecting(pod).demands) {
      record(recorder, { kind: "Demand", metadata }, [
        { type: "Warning", reason: "PodLost", note },
      ]);
    }
  }
}
