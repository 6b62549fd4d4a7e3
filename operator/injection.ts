import type { Metrics } from "../runtime/index.ts";
import { packageVersion } from "../runtime/process/package-version.ts";
import type { OperatorConfig } from "./config.ts";
import {
  discoveryAgentTarget,
  evictionTarget,
  injectionTarget,
  isTrustPublished,
  MissingSidecarsLoop,
  ReplicaSetLoop,
  TrustBundle,
  webhookTarget,
} from "./controller/index.ts";
import type { ApiClient, EventRecorder, RuntimeDependencies } from "./kubernetes/index.ts";

export interface InjectionComponents {
  /** For reads, which every replica makes. */
  readonly client: ApiClient;
  /** Writes only while this process leads. */
  readonly guarded: ApiClient;
  readonly dependencies: RuntimeDependencies;
  readonly metrics: Metrics;
  /** Writes with `guarded`. */
  readonly recorder: EventRecorder;
  /** Returns the current CA certificates as PEM. */
  readonly bundlePem: () => string;
  /** Returns the path at which the webhook reviews evictions. */
  readonly evictionPath: () => string;
}

/** How often to check whether the trust bundle has been published, until it has. */
const pollMs = 500;

/**
 * The leader's part in sidecar injection. It publishes the trust bundle, makes ReplicaSets retry
 * the pods that the webhook has refused, and warns about pods that opted in but have no sidecar.
 */
export class Injection {
  readonly #components: InjectionComponents;
  /** The operator's own namespace. */
  readonly #namespace: string;
  readonly #trustBundle: TrustBundle;
  readonly #missing: MissingSidecarsLoop;
  /** Undefined if only `spillway inject` adds sidecars. */
  readonly #replicaSets: ReplicaSetLoop | undefined;
  /** The trust bundle was found where injection reads it, so opted-in pods can be created. */
  #isTrustPublished = false;
  #isStopped = false;

  constructor(config: OperatorConfig, components: InjectionComponents) {
    this.#components = components;
    this.#namespace = config.namespace;
    const {
      namespace,
      injection,
      watchNamespaces,
      discoveryAgentNamespace: agentNamespace,
    } = config;
    const { client, guarded, dependencies, metrics, recorder } = components;
    const hasWebhook = injection === "webhook";
    this.#trustBundle = new TrustBundle({
      dependencies,
      targets: [
        injectionTarget(guarded, { namespace, operatorVersion: packageVersion() }),
        ...(hasWebhook
          ? [webhookTarget(guarded), evictionTarget(guarded, components.evictionPath)]
          : []),
        ...(agentNamespace === undefined ? [] : [discoveryAgentTarget(guarded, agentNamespace)]),
      ],
      bundlePem: components.bundlePem,
    });
    this.#missing = new MissingSidecarsLoop(
      { operatorNamespace: namespace, watchNamespaces, injects: hasWebhook },
      { client, dependencies, metrics, recorder },
    );
    this.#replicaSets = hasWebhook
      ? new ReplicaSetLoop({ client: guarded, dependencies, watchNamespaces })
      : undefined;
  }

  /** Why opted-in pods cannot be created yet. Undefined if they can. */
  get notReadyReason(): string | undefined {
    return this.#isTrustPublished
      ? undefined
      : "pods that opted in cannot be made: the leading operator has not written the trust bundle yet";
  }

  /** Starts to wait for the trust bundle. */
  watch(): void {
    void this.#awaitTrust();
  }

  /** Call this when the process is the leader and has checked its CA. */
  lead(): void {
    if (this.#isStopped) return;
    this.#trustBundle.start();
    void this.#replicaSets?.start();
    this.#missing.start();
  }

  /** Call this when a CA was added to the trust bundle or removed from it. */
  bundleChanged(): void {
    this.#trustBundle.changed();
  }

  /** Stops the leader's loops for good. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([this.#trustBundle.stop(), this.#replicaSets?.stop(), this.#missing.stop()]);
  }

  /** Never rejects. One success is enough, because the leader reverts changes by others. */
  async #awaitTrust(): Promise<void> {
    const { client, dependencies } = this.#components;
    while (!this.#isStopped) {
      this.#isTrustPublished = await isTrustPublished(client, this.#namespace).catch(() => false);
      if (this.#isTrustPublished) return;
      await new Promise<void>((resolve) => {
        dependencies.timers.after(pollMs, resolve);
      });
    }
  }
}
