import type { Logger, Metrics } from "../runtime/index.ts";
import { wildcardAddress, type OperatorConfig } from "./config.ts";
import type { CertificateAuthority, ControlPlane } from "./control/index.ts";
import type { InjectionSettingsCache } from "./controller/index.ts";
import { ownObjects } from "./manifests/index.ts";
import type { RuntimeDependencies } from "./kubernetes/index.ts";
import {
  type EvictionRequest,
  type EvictionReviewer,
  type PodRequest,
  decideAdmission,
  forwardReview,
  WebhookServer,
} from "./injection/webhook/index.ts";

export interface InjectionWebhookComponents {
  readonly dependencies: RuntimeDependencies;
  readonly metrics: Metrics;
  readonly log: Logger;
}

/** The inputs of an operator replica for reviewing evictions. */
export interface EvictionSource {
  readonly authority: Pick<CertificateAuthority, "bundlePem" | "evictionPath">;
  /** The control address of the leader, if that is another replica. */
  readonly otherLeader: () => string | undefined;
  readonly review: (eviction: EvictionRequest) => string | undefined;
}

type Settings = Pick<InjectionSettingsCache, "settings" | "hasSynced">;

/** How long the webhook still responds during shutdown, until the API server stops calling it. */
const lingerMs = 3_000;

/** The admission webhook for new pods and evictions. Every replica serves it, leader or not. */
export class InjectionWebhook {
  readonly #config: OperatorConfig;
  readonly #server: WebhookServer;
  #cache: Settings = { settings: undefined, hasSynced: false };
  /** What applies until `#cache` has synced. */
  #previous = this.#cache;
  readonly #log: Logger;
  #evictions: EvictionReviewer | undefined;
  #isOpen = false;
  #drained: Promise<void> | undefined;

  constructor(config: OperatorConfig, components: InjectionWebhookComponents) {
    this.#config = config;
    const { dependencies, metrics, log } = components;
    const { clock, timers } = dependencies;
    this.#log = log;
    const admission = {
      decide: (pod: PodRequest) => decideAdmission(pod, this.#settings.settings),
      evictions: () => this.#evictions,
    };
    const name = `${ownObjects.webhookService}.${config.namespace}.svc`;
    this.#server = new WebhookServer({ ...admission, clock, timers, log, metrics }, [name]);
  }

  /** Why it cannot serve requests yet. Undefined if it can. */
  get notReadyReason(): string | undefined {
    if (!this.#isOpen) return "its listener is not open yet";
    return this.#settings.hasSynced ? undefined : "the settings of injection are not read yet";
  }

  /** Takes the settings from this cache as soon as it has synced. */
  useSettings(cache: Settings): void {
    // This is a copy, because the listeners of the old cache would retain all of its candidate.
    const { settings, hasSynced } = this.#settings;
    this.#previous = { settings, hasSynced };
    this.#cache = cache;
  }

  /** Lets this candidate review evictions from now on. */
  useEvictions({ authority, otherLeader, review }: EvictionSource): void {
    const askLeader = async (body: Uint8Array): Promise<string | undefined> => {
      const host = otherLeader()?.replaceAll(/^\[|\]?:\d+$/g, "");
      if (host === undefined) return undefined;
      const { evictionPath: path, bundlePem: ca } = authority;
      const [servername = ""] = this.#server.dnsNames;
      try {
        return await forwardReview(body, {
          host,
          port: this.#config.webhookPort,
          path,
          servername,
          ca,
        });
      } catch (err) {
        this.#log.warn({ err }, "the leader has not reviewed an eviction. Deciding without it");
        return undefined;
      }
    };
    this.#evictions = {
      get path() {
        return authority.evictionPath;
      },
      askLeader,
      review,
    };
  }

  /**
   * Gets a certificate from the control plane's CA, and opens the listener unless it is open.
   * @throws {WebhookError} `LISTEN_FAILED`.
   */
  async open(plane: ControlPlane): Promise<void> {
    await plane.certify(this.#server);
    if (this.#isOpen) return;
    await this.#server.listen({
      host: wildcardAddress(this.#config),
      port: this.#config.webhookPort,
    });
    this.#isOpen = true;
  }

  /** Begins the shutdown. Requests are still served, but clients move to another replica. */
  drain(): void {
    this.#drained ??= this.#server.drain(lingerMs);
  }

  /** Closes the listener, 3 to 4 s after `drain`. */
  async close(): Promise<void> {
    this.drain();
    await this.#drained;
    await this.#server.close();
  }

  get #settings(): Settings {
    return this.#cache.hasSynced ? this.#cache : this.#previous;
  }
}
