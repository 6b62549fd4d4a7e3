import { type Controller, keyOf, type ReconcileResult } from "../../kubernetes/index.ts";
import type { Assignments } from "./assignments.ts";
import type { CachedAny } from "../cache/cached-resource.ts";
import type { CachedPod } from "../cache/cluster-objects.ts";
import type { ClusterCache } from "../cache/cluster-cache.ts";
import { requeue } from "../loops/resource-loop.ts";
import type { RolloutHolds } from "../terms/rollout-holds.ts";

export interface PodQueueComponents {
  readonly cluster: Pick<ClusterCache, "pods" | "podsSelectedBy">;
  readonly assignments: Pick<Assignments, "assign">;
  readonly holds: Pick<RolloutHolds, "review" | "reviewAfterMs">;
  /** Creates the controller that runs the queue. */
  readonly controller: (
    name: string,
    assign: (key: string) => Promise<ReconcileResult>,
  ) => Controller;
}

/** The work queue of pods whose sidecars need a new assignment. */
export class PodQueue {
  readonly #cluster: PodQueueComponents["cluster"];
  readonly #queue: Controller;
  /** Keys are not collected before the start, or those of deleted pods would pile up. */
  #isStarted = false;

  constructor({ cluster, assignments, holds, controller }: PodQueueComponents) {
    this.#cluster = cluster;
    this.#queue = controller("pod", (key) => {
      const pod = cluster.pods.get(key);
      if (pod === undefined) return Promise.resolve({});
      assignments.assign(pod, holds.review(pod));
      return Promise.resolve(requeue(holds.reviewAfterMs(pod.metadata.uid ?? "")));
    });
  }

  /** Enqueues every pod, and starts the queue. */
  start(): void {
    this.#isStarted = true;
    for (const pod of this.#cluster.pods.list()) this.add(pod);
    this.#queue.start();
  }

  /** Stops for good, and waits for running assignments. */
  async stop(): Promise<void> {
    await this.#queue.stop();
  }

  add(pod: CachedPod): void {
    if (this.#isStarted) this.#queue.enqueue(keyOf(pod));
  }

  /** Enqueues the named pods of a namespace, or all of them if `names` is undefined. */
  addNamed(namespace: string, names?: readonly string[]): void {
    if (names === undefined) {
      for (const pod of this.#cluster.pods.byIndex("namespace", namespace)) this.add(pod);
      return;
    }
    for (const name of names) this.#queue.enqueue(keyOf({ metadata: { namespace, name } }));
  }

  /**
   * Enqueues the pods that a resource selects. For an invalid one, that may be any in its
   * namespace.
   */
  addSelected(object: CachedAny): void {
    if (object.cachedSpec?.summary === undefined) return this.addNamed(object.metadata.namespace);
    for (const pod of this.#cluster.podsSelectedBy(object)) this.add(pod);
  }
}
