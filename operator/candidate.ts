/**
 * One candidate of the leader election, with all that it would lead with: its connections to the
 * API server, caches, loops and control plane. It watches the cluster and listens for sidecars from
 * the start, but acts only as the leader. It leads at most once: `operator.ts` explains why.
 */
import { createMetrics, type Logger, type RootLogger, Shutdown } from "../runtime/index.ts";
import type { MetricsSource } from "../runtime/observe/cached-metrics.ts";
import { memoryLimitBytes } from "../runtime/process/memory-limit.ts";
import { wildcardAddress, controlAddressOf, type OperatorConfig } from "./config.ts";
import { CertificateAuthority, ControlPlane } from "./control/index.ts";
import {
  caSecret,
  DiscoveryAgents,
  InjectionSettingsCache,
  OperatorLoops,
  ControlPlaneSidecars,
  tokenReviews,
} from "./controller/index.ts";
import { Injection } from "./injection.ts";
import type { InjectionWebhook } from "./injection-webhook.ts";
import { annotations, ownObjects } from "./manifests/index.ts";
import {
  ApiClient,
  ApiError,
  type Credentials,
  EventRecorder,
  LeaderElection,
  RuntimeMetrics,
  type RuntimeDependencies,
} from "./kubernetes/index.ts";

export interface CandidateComponents {
  readonly credentials: Credentials;
  /** The uid of the operator's ServiceAccount, if its token names one. */
  readonly accountUid: string | undefined;
  readonly dependencies: RuntimeDependencies;
  readonly logger: RootLogger;
  /** Gets its settings and its certificate from this candidate. Undefined if there is none. */
  readonly webhook: InjectionWebhook | undefined;
  /** Called if the Lease is lost involuntarily. The caller must `abort` this candidate. */
  readonly onLeaseLost: () => void;
  /** Called after a fatal error. */
  readonly onFailed: (error: unknown) => void;
}

/** How often to try to load the CA while it does not exist. */
const caRetryMs = 1_000;
/** Only every nth attempt is logged. A new installation has its CA after a few seconds. */
const logEveryAttempts = 15;
/** The first attempt that is logged. On a first start, the leader creates the CA before that. */
const firstLoggedAttempt = 3;

/** Timeouts of the shutdown steps. With those of `operator.ts`, they fit into 30 s. */
const shutdownTimeoutsMs = {
  loops: 12_000,
  events: 2_000,
  control: 4_000,
  lease: 5_000,
  other: 1_000,
} as const;

/** It runs from `start` until `end` or `abort`. */
export class Candidate {
  /** Its metrics. Those of the next candidate begin at zero, as after a restart. */
  readonly metrics: readonly MetricsSource[];
  readonly #config: OperatorConfig;
  readonly #components: CandidateComponents;
  readonly #logger: Logger;
  readonly #dependencies: RuntimeDependencies;
  readonly #client: ApiClient;
  /** Writes only while this process leads. */
  readonly #guarded: ApiClient;
  readonly #election: LeaderElection;
  readonly #sidecars = new ControlPlaneSidecars();
  /** Spillway's own metrics. `operator/kubernetes` has a separate registry. */
  readonly #metrics = createMetrics();
  readonly #settings: InjectionSettingsCache;
  readonly #loops: OperatorLoops;
  readonly #injection: Injection;
  /** Undefined if the installation has no discovery agents. */
  readonly #agents: DiscoveryAgents | undefined;
  readonly #shutdown: Shutdown;
  #control: { readonly plane: ControlPlane; readonly authority: CertificateAuthority } | undefined;
  /** Why `#control` is still undefined. */
  #controlNotReadyReason = "its listener is not open yet";
  /** Resolves when `#control` is set, or never will be. */
  #opening: Promise<void> | undefined;
  #isLeading = false;
  #isShuttingDown = false;

  constructor(config: OperatorConfig, components: CandidateComponents) {
    this.#config = config;
    this.#components = components;
    const { logger, dependencies } = components;
    this.#logger = logger.forComponent("operator:main");
    this.#dependencies = dependencies;
    const metrics = new RuntimeMetrics();
    this.metrics = [metrics, this.#metrics];
    const shared = { dependencies, metrics };
    this.#client = ApiClient.connect(components.credentials, shared);
    this.#election = this.#createElection(metrics, components.accountUid);
    this.#guarded = this.#client.guardedBy(this.#election.isLeader);
    const acting = { ...shared, client: this.#guarded };
    const bundlePem = (): string => this.#control?.authority.bundlePem ?? "";
    const recorder = new EventRecorder(
      { reportingController: "spillway.dev/operator", reportingInstance: config.podName },
      acting,
    );
    const { namespace } = config;
    const settings = new InjectionSettingsCache({ ...shared, client: this.#client, namespace });
    this.#settings = settings;
    this.#loops = new OperatorLoops({
      ...acting,
      settings,
      ownMetrics: this.#metrics,
      sidecars: this.#sidecars,
      recorder,
      bundlePem,
      operatorNamespace: config.namespace,
      watchNamespaces: config.watchNamespaces,
      namespaceQuotaBytes: (memoryLimitBytes() * config.namespaceQuotaPercent) / 100,
    });
    this.#injection = new Injection(config, {
      client: this.#client,
      guarded: this.#guarded,
      dependencies,
      metrics: this.#metrics,
      recorder,
      bundlePem,
      evictionPath: () => this.#control?.authority.evictionPath ?? "",
    });
    const { discoveryAgentNamespace } = config;
    this.#agents =
      discoveryAgentNamespace === undefined
        ? undefined
        : new DiscoveryAgents({
            ...shared,
            client: this.#client,
            sidecars: this.#sidecars,
            namespace: discoveryAgentNamespace,
          });
    this.#shutdown = new Shutdown({ timers: dependencies.timers, logger: this.#logger });
    this.#addShutdownSteps(recorder);
  }

  /** Why it is not ready yet, for each part. A part that is ready has no reason. */
  get notReadyReasons(): Readonly<Record<"caches" | "control" | "injection", string | undefined>> {
    return {
      caches: unsyncedReason(this.#loops.unsynced),
      control: this.#control === undefined ? this.#controlNotReadyReason : undefined,
      injection: this.#components.webhook?.notReadyReason ?? this.#injection.notReadyReason,
    };
  }

  /** Starts to watch the cluster, and joins the election. */
  start(): void {
    this.#loops.watch();
    this.#agents?.watch();
    this.#settings.start();
    this.#components.webhook?.useSettings(this.#settings);
    this.#injection.watch();
    this.#election.start();
    this.#opening = this.#openControl();
  }

  /**
   * Shuts down gracefully: stops the loops, disconnects the sidecars, and releases the Lease.
   * @returns whether every step succeeded in time.
   */
  end(): Promise<boolean> {
    this.#isShuttingDown = true;
    return this.#shutdown.run();
  }

  /**
   * Stops without a graceful shutdown: it aborts its requests and disconnects the sidecars first,
   * because another replica may lead by now. Its control port is free afterwards.
   */
  async abort(): Promise<void> {
    await Promise.all([this.#client.close(), this.#control?.plane.close(), this.end()]);
    // A control plane that was still opening has missed the shutdown.
    await this.#opening;
    await this.#control?.plane.close();
  }

  #createElection(metrics: RuntimeMetrics, uid: string | undefined): LeaderElection {
    const { namespace, lease } = this.#config;
    const { account: annotation } = annotations;
    return new LeaderElection(
      {
        ...lease,
        namespace,
        identity: controlAddressOf(this.#config),
        // Uninstalling removes the permissions before the leader can release its Lease.
        ...(uid === undefined ? {} : { account: { uid, annotation } }),
        onElected: () => {
          this.#isLeading = true;
          this.#lead();
        },
        onLost: (why) => {
          this.#isLeading = false;
          // The guard of a request may have noticed the loss, so let that request fail first.
          if (why !== "released") queueMicrotask(this.#components.onLeaseLost);
        },
        onLeaderChanged: () => {
          this.#follow();
        },
      },
      { client: this.#client, dependencies: this.#dependencies, metrics },
    );
  }

  /** The steps run in reverse order. */
  #addShutdownSteps(recorder: EventRecorder): void {
    const step = (name: string, timeoutMs: number, end: () => Promise<void> | void): void => {
      this.#shutdown.add({ name, timeoutMs, end });
    };
    step("connections to the API server", shutdownTimeoutsMs.other, () => this.#client.close());
    step("settings", shutdownTimeoutsMs.other, () => this.#settings.stop());
    step("lease", shutdownTimeoutsMs.lease, () => this.#election.release());
    step("control stream", shutdownTimeoutsMs.control, () => this.#control?.plane.close());
    step("events", shutdownTimeoutsMs.events, () => recorder.stop());
    step("loops", shutdownTimeoutsMs.loops, async () => {
      await Promise.all([this.#loops.stop(), this.#agents?.stop(), this.#injection.stop()]);
    });
  }

  /** The first leader creates the CA, and the other replicas wait for it. Never rejects. */
  async #openControl(): Promise<void> {
    try {
      const authority = await this.#openCa();
      if (authority === undefined) return;
      const plane = await this.#startControlPlane(authority);
      this.#components.webhook?.useEvictions({
        authority,
        otherLeader: () => (this.#isLeading ? undefined : this.#election.holder || undefined),
        review: (eviction) => this.#loops.reviewEviction(eviction),
      });
      await this.#components.webhook?.open(plane);
      this.#control = { plane, authority };
      this.#sidecars.connect(plane);
      this.#follow();
      this.#lead();
    } catch (error) {
      this.#components.onFailed(error);
    }
  }

  async #openCa(): Promise<CertificateAuthority | undefined> {
    const { wallClock, timers } = this.#dependencies;
    const { clusterId, namespace } = this.#config;
    const secrets = caSecret(this.#guarded, namespace);
    for (let attempt = 1; !this.#isShuttingDown; attempt += 1) {
      try {
        return await CertificateAuthority.open({ secrets, wallClock }, { clusterId });
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        // Only the leader may create it, and only while the API server is available.
        this.#controlNotReadyReason =
          `the Secret ${namespace}/${ownObjects.caSecret} is missing (${error.code}). The leading ` +
          "operator writes it within 2 minutes";
        if (attempt % logEveryAttempts === firstLoggedAttempt) {
          this.#logger.warn({ err: error, attempt }, this.#controlNotReadyReason);
        }
        await new Promise<void>((resolve) => {
          timers.after(caRetryMs, resolve);
        });
      }
    }
    return undefined;
  }

  async #startControlPlane(ca: CertificateAuthority): Promise<ControlPlane> {
    const { clock, wallClock, timers } = this.#dependencies;
    const { controlPort } = this.#config;
    return await ControlPlane.start(
      {
        ca,
        reviews: tokenReviews(this.#client),
        clock,
        wallClock,
        timers,
        log: this.#components.logger.forComponent("operator:control"),
        metrics: this.#metrics,
        onSidecarChange: (podUid) => {
          this.#sidecars.changed(podUid);
        },
        onBundleChange: () => {
          this.#injection.bundleChanged();
        },
      },
      { listen: { host: wildcardAddress(this.#config), port: controlPort } },
    );
  }

  /** Starts to act when this process is the leader and its control plane is open. */
  #lead(): void {
    if (!this.#isLeading || this.#control === undefined || this.#isShuttingDown) return;
    const { plane } = this.#control;
    plane.lead();
    this.#agents?.lead();
    void plane
      .maintainCa()
      .catch((error: unknown) => {
        this.#logger.warn(
          { err: error },
          "cannot check the certificate authority. Trying again later",
        );
      })
      .then(() => {
        this.#injection.lead();
      });
    this.#loops.lead().catch((error: unknown) => {
      if (!this.#isShuttingDown) this.#components.onFailed(error);
    });
  }

  /** Redirects sidecars that connect to this replica to the leader. */
  #follow(): void {
    if (this.#isLeading) return;
    const { holder } = this.#election;
    this.#control?.plane.follow(holder === "" ? undefined : holder);
  }
}

function unsyncedReason(caches: readonly string[]): string | undefined {
  return caches.length === 0 ? undefined : `still loading: ${caches.join(", ")}`;
}
