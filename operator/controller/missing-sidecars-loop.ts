/**
 * Scans for pods that opted in but have no sidecar, every minute while this process is the leader.
 * These pods are not cached, because memory must not grow with pods that are not ours. They are
 * listed in pages, and no page is retained.
 */
import type { Metrics } from "../../runtime/index.ts";
import { lacksSidecar, optedIn, type ObservedPod } from "../injection/index.ts";
import { labels } from "../manifests/index.ts";
import { MissingSidecars } from "../reconcile/index.ts";
import {
  type ApiClient,
  ApiError,
  type ApiObject,
  type EventRecorder,
  type ListQuery,
  maxPageBytes,
  type ResourceType,
  resourceType,
  type Surroundings,
} from "../kubernetes/index.ts";
import { type ControllerHandles, controllerMetrics } from "./metrics.ts";

export interface MissingSidecarsComponents {
  readonly client: ApiClient;
  readonly surroundings: Surroundings;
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
const namespaces = resourceType({
  ...core,
  plural: "namespaces",
  kind: "Namespace",
  namespaced: false,
});

/** The time from the end of one scan to the start of the next. */
const lookEveryMs = 60_000;
/** Objects in a page. A pod has about 10 KB. */
const pageSize = 250;

const withoutSidecar = `${labels.injected}!=true`;
const living = "status.phase!=Succeeded,status.phase!=Failed";

/** Runs between `start` and `stop`. */
export class MissingSidecarsLoop {
  readonly #options: MissingSidecarsOptions;
  readonly #components: MissingSidecarsComponents;
  readonly #missing: MissingSidecars;
  readonly #figures: ControllerHandles;
  readonly #stopping = new AbortController();
  #running: Promise<void> | undefined;
  #cancel: (() => void) | undefined;

  constructor(options: MissingSidecarsOptions, components: MissingSidecarsComponents) {
    this.#options = options;
    this.#components = components;
    this.#missing = new MissingSidecars(options.injects);
    this.#figures = components.metrics.register(controllerMetrics);
  }

  /** Starts with a scan. Idempotent. */
  start(): void {
    if (this.#running !== undefined || this.#stopping.signal.aborted) return;
    this.#running = this.#look().then(() => {
      this.#cancel = this.#components.surroundings.timers.after(lookEveryMs, () => {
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
  async #look(): Promise<void> {
    const { watchNamespaces } = this.#options;
    this.#missing.begin();
    try {
      if (watchNamespaces.length === 0) await this.#lookEverywhere();
      else for (const name of watchNamespaces) await this.#lookIntoOne(name);
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      const sentence = "cannot search for pods without a sidecar. Trying again in a minute";
      this.#components.surroundings.log.warn({ error }, sentence);
      return;
    }
    const { podsWithoutSidecar } = this.#figures;
    podsWithoutSidecar.reset();
    for (const [namespace, count] of this.#missing.end()) {
      podsWithoutSidecar.set({ namespace }, count);
    }
  }

  /** Scans the namespaces that opted in, and then the pods that opted in by themselves. */
  async #lookEverywhere(): Promise<void> {
    const labelSelector = `${labels.inject}=true`;
    for await (const namespace of this.#each(namespaces, { labelSelector })) {
      if (optedIn(namespace)) await this.#lookAtPods(true, namespace.metadata.name);
    }
    await this.#lookAtPods(false);
  }

  async #lookIntoOne(name: string): Promise<void> {
    const { signal } = this.#stopping;
    try {
      const namespace = await this.#components.client.get(namespaces, { name }, { signal });
      await this.#lookAtPods(optedIn(namespace), name);
    } catch (error) {
      // The operator's Roles are in the namespace, so they are gone with it.
      const isGone = error instanceof ApiError && error.code === "NOT_FOUND";
      if (!isGone) throw error;
    }
  }

  /** @param namespace undefined for all namespaces. */
  async #lookAtPods(namespaceOptedIn: boolean, namespace?: string): Promise<void> {
    const { operatorNamespace } = this.#options;
    const asked = namespaceOptedIn ? `${labels.inject}!=false` : `${labels.inject}=true`;
    const labelSelector = `${withoutSidecar},${asked}`;
    for await (const pod of this.#each(pods, { namespace, labelSelector, fieldSelector: living })) {
      if (lacksSidecar(pod, { namespaceOptedIn, operatorNamespace })) this.#see(pod);
    }
  }

  #see({ metadata }: SomePod): void {
    const { uid = "", namespace = "", name, ownerReferences = [] } = metadata;
    const hasController = ownerReferences.some(({ controller }) => controller === true);
    const { recorder, surroundings } = this.#components;
    const pod = { uid, namespace, name, hasController };
    const event = this.#missing.see(pod, surroundings.clock.nowMs());
    if (event === undefined) return;
    const regarding = { apiVersion: "v1", kind: "Pod", namespace, name, uid };
    recorder.record({ regarding, action: "LookForSidecar", ...event });
  }

  /** Lists the current objects of a collection, a page at a time. */
  async *#each<T extends ApiObject>(type: ResourceType<T>, query: ListQuery): AsyncGenerator<T> {
    let limit = pageSize;
    let continueToken: string | undefined;
    for (;;) {
      const page = await this.#page(type, { ...query, limit, continueToken });
      if (page === undefined) {
        limit = Math.ceil(limit / 8);
        continue;
      }
      yield* page.items;
      if (page.continueToken === undefined) return;
      ({ continueToken } = page);
      limit = Math.min(limit * 2, pageSize);
    }
  }

  /** Returns undefined if the page is too large. The caller should then request fewer objects. */
  async #page<T extends ApiObject>(type: ResourceType<T>, query: ListQuery) {
    const { signal } = this.#stopping;
    try {
      return await this.#components.client.list(type, query, { signal, maxPageBytes });
    } catch (error) {
      const isTooLarge = error instanceof ApiError && error.code === "ANSWER_TOO_LARGE";
      if (isTooLarge && query.limit !== 1) return undefined;
      throw error;
    }
  }
}
