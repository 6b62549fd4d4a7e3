/** Runs the scans of ReplicaSets that `injection/refused-replica-sets.ts` explains. */
import { type ObservedReplicaSet, RefusedReplicaSets } from "../../injection/index.ts";
import {
  type ApiClient,
  ApiError,
  type ApiObject,
  resourceType,
  type RuntimeDependencies,
} from "../../kubernetes/index.ts";
import { replicaFailure } from "../../manifests/index.ts";
import { listInPages } from "./paged-list.ts";

export interface ReplicaSetLoopComponents {
  /** A guarded client, so that only the leader writes. */
  readonly client: ApiClient;
  readonly dependencies: RuntimeDependencies;
  /** The namespaces to scan. An empty list means all. */
  readonly watchNamespaces: readonly string[];
}

type ReplicaSet = ApiObject & ObservedReplicaSet;

const replicaSets = resourceType<ReplicaSet>({
  group: "apps",
  version: "v1",
  plural: "replicasets",
  kind: "ReplicaSet",
  namespaced: true,
});

/** The rest waits for the next scan, so that one namespace cannot delay the pods of all others. */
const maxPatchesPerNamespace = 100;

/** Runs from `start` until no ReplicaSet is refused any more, or until `stop`. */
export class ReplicaSetLoop {
  readonly #components: ReplicaSetLoopComponents;
  readonly #stopping = new AbortController();
  #running: Promise<void> | undefined;
  #cancel: (() => void) | undefined;

  constructor(components: ReplicaSetLoopComponents) {
    this.#components = components;
  }

  /**
   * Starts with a scan. Idempotent.
   * @returns when the current scan has ended. It never rejects.
   */
  start(): Promise<void> {
    const { clock } = this.#components.dependencies;
    this.#running ??= this.#scan(new RefusedReplicaSets(clock.nowMs()));
    return this.#running;
  }

  /** Aborts the current scan, and stops for good. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#cancel?.();
    await this.#running;
  }

  /** Never rejects. */
  async #scan(refused: RefusedReplicaSets): Promise<void> {
    const { watchNamespaces, dependencies } = this.#components;
    let isSettled = true;
    for (const namespace of watchNamespaces.length === 0 ? [undefined] : watchNamespaces) {
      if (!(await this.#scanNamespace(refused, namespace))) isSettled = false;
    }
    if (isSettled || this.#stopping.signal.aborted) return;
    const afterMs = refused.nextScanAfterMs(dependencies.clock.nowMs());
    this.#cancel = dependencies.timers.after(afterMs, () => {
      this.#running = this.#scan(refused);
    });
  }

  /**
   * @param namespace undefined for all namespaces.
   * @returns whether it needs no further scan.
   */
  async #scanNamespace(refused: RefusedReplicaSets, namespace?: string): Promise<boolean> {
    const { client, dependencies } = this.#components;
    const { signal } = this.#stopping;
    const patchCounts = new Map<string | undefined, number>();
    let isSettled = true;
    try {
      for await (const set of listInPages(client, replicaSets, { namespace, signal })) {
        const step = refused.stepFor(set);
        if (step !== "leave") isSettled = false;
        const patchCount = patchCounts.get(set.metadata.namespace) ?? 0;
        if (step !== "clear" || patchCount >= maxPatchesPerNamespace) continue;
        patchCounts.set(set.metadata.namespace, patchCount + 1);
        if (await this.#clear(set)) refused.cleared(set);
      }
      return isSettled;
    } catch (error) {
      const message = "cannot search for ReplicaSets whose pods were refused. Trying again later";
      if (!signal.aborted) dependencies.log.warn({ namespace, error }, message);
      return false;
    }
  }

  /** @returns whether it has succeeded. A failure does not delay the other ReplicaSets. */
  async #clear({ metadata, status }: ReplicaSet): Promise<boolean> {
    const { client, dependencies } = this.#components;
    const { signal } = this.#stopping;
    const { namespace, name, resourceVersion } = metadata;
    const conditions = status?.conditions?.filter(({ type }) => type !== replicaFailure.type);
    const patch = { metadata: { resourceVersion }, status: { conditions } };
    try {
      const locator = { namespace, name, subresource: "status" };
      await client.patch(replicaSets, locator, { type: "merge", patch, signal });
      dependencies.log.info({ namespace, name }, "made a ReplicaSet retry its refused pods");
      return true;
    } catch (error) {
      const hasChanged =
        error instanceof ApiError && ["CONFLICT", "NOT_FOUND"].includes(error.code);
      if (!hasChanged && !signal.aborted) {
        const message = "cannot make a ReplicaSet retry its refused pods. Trying again later";
        dependencies.log.warn({ namespace, name, error }, message);
      }
      return false;
    }
  }
}
