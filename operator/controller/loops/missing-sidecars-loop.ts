/**
 * Scans for pods that opted in but have no sidecar, every minute while this process is the leader.
 * These pods are not cached, because memory must not grow with pods that are not ours. They are
 * listed in pages, and no page is retained.
 */
import type { Metrics } from "../../../runtime/index.ts";
import { lacksSidecar, optedIn, type ObservedPod } from "../../injection/index.ts";
import { labels } from "../../manifests/index.ts";
import { MissingSidecars } from "../../reconcile/index.ts";
import {
  type ApiClient,
  ApiError,
  type ApiObject,
  type EventRecorder,
  type ResourceType,
  resourceType,
  type RuntimeDependencies,
  type Selection,
} from "../../kubernetes/index.ts";
import { type ControllerHandles, controllerMetrics } from "../metrics.ts";
import { listInPages } from "./paged-list.ts";
import { namespaces } from "../cache/cluster-objects.ts";

export interface MissingSidecarsComponents {
  readonly client: ApiClient;
  readonly dependencies: RuntimeDependencies;
  /** Writes with a guarded client. */
  readonly recorder: EventRecorder;
  /** `controllerMetrics` are registered here, so each loop needs its own. */
  readonly metrics: Metrics;
}

export interface MissingSidecarsOptions {
  /** The pods in this namespace are the operator's own. */
  readonly operatorNamespace: string;
  /** The namespaces to scan. An empty list means all. */
  readonly watchNamespaces: readonly string[];
  /** Whether sidecars are injected automatically when pods are created. */
  readonly injects: boolean;
}

type SomePod = ApiObject & ObservedPod;

const core = { group: "", version: "v1" } as const;
const pods: ResourceType<SomePod> = resourceType<SomePod>({
  ...core,
  plural: "pods",
  kind: "Pod",
  namespaced: true,
});

/** The time from the end of one scan to the start of the next. */
const scanIntervalMs = 60_000;

const withoutSidecar = `${labels.injected}!=true`;
const notTerminated = "status.phase!=Succeeded,status.phase!=Failed";

/** Runs between `start` and `stop`. */
export class MissingSidecarsLoop {
  readonly #options: MissingSidecarsOptions;
  readonly #components: MissingSidecarsComponents;
  readonly #missing: MissingSidecars;
  readonly #gauges: ControllerHandles;
  readonly #stopping = new AbortController();
  #running: Promise<void> | undefined;
  #cancel: (() => void) | undefined;

  constructor(options: MissingSidecarsOptions, components: MissingSidecarsComponents) {
    this.#options = options;
    this.#components = components;
    this.#missing = new MissingSidecars(options.injects);
    this.#gauges = components.metrics.register(controllerMetrics);
  }

  /** Starts with a scan. Idempotent. */
  start(): void {
    if (this.#running !== undefined || this.#stopping.signal.aborted) return;
    this.#running = this.#scan().then(() => {
      this.#cancel = this.#components.dependencies.timers.after(scanIntervalMs, () => {
        this.#running = undefined;
        this.start();
      });
    });
  }

  /** Aborts the current scan, and stops for good. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
    this.#cancel?.();
  }

  /** Never rejects. A failed scan does not change the metrics. */
  async #scan(): Promise<void> {
    const { watchNamespaces } = this.#options;
    this.#missing.beginScan();
    try {
      if (watchNamespaces.length === 0) await this.#scanCluster();
      else for (const name of watchNamespaces) await this.#scanNamespace(name);
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      const message = "cannot search for pods without a sidecar. Trying again in a minute";
      this.#components.dependencies.log.warn({ error }, message);
      return;
    }
    const { podsWithoutSidecar } = this.#gauges;
    podsWithoutSidecar.reset();
    for (const [namespace, count] of this.#missing.endScan()) {
      podsWithoutSidecar.set({ namespace }, count);
    }
  }

  /** Scans the namespaces that opted in, and then the pods that opted in by themselves. */
  async #scanCluster(): Promise<void> {
    const labelSelector = `${labels.inject}=true`;
    for await (const namespace of this.#each(namespaces, { labelSelector })) {
      if (optedIn(namespace)) await this.#scanPods(true, namespace.metadata.name);
    }
    await this.#scanPods(false);
  }

  async #scanNamespace(name: string): Promise<void> {
    const { signal } = this.#stopping;
    try {
      const namespace = await this.#components.client.get(namespaces, { name }, { signal });
      await this.#scanPods(optedIn(namespace), name);
    } catch (error) {
      // The operator's Roles are in the namespace, so they are gone with it.
      const isGone = error instanceof ApiError && error.code === "NOT_FOUND";
      if (!isGone) throw error;
    }
  }

  /** @param namespace undefined for all namespaces. */
  async #scanPods(namespaceOptedIn: boolean, namespace?: string): Promise<void> {
    const { operatorNamespace } = this.#options;
    const optIn = namespaceOptedIn ? `${labels.inject}!=false` : `${labels.inject}=true`;
    const labelSelector = `${withoutSidecar},${optIn}`;
    for await (const pod of this.#each(pods, {
      namespace,
      labelSelector,
      fieldSelector: notTerminated,
    })) {
      if (lacksSidecar(pod, { namespaceOptedIn, operatorNamespace })) this.#record(pod);
    }
  }

  #record({ metadata }: SomePod): void {
    const { uid = "", namespace = "", name, ownerReferences = [] } = metadata;
    const hasController = ownerReferences.some(({ controller }) => controller === true);
    const { recorder, dependencies } = this.#components;
    const pod = { uid, namespace, name, hasController };
    const event = this.#missing.record(pod, dependencies.clock.nowMs());
    if (event === undefined) return;
    const regarding = { apiVersion: "v1", kind: "Pod", namespace, name, uid };
    recorder.record({ regarding, action: "LookForSidecar", ...event });
  }

  #each<T extends ApiObject>(type: ResourceType<T>, selection: Selection): AsyncGenerator<T> {
    const { signal } = this.#stopping;
    return listInPages(this.#components.client, type, { ...selection, signal });
  }
}
