import type { Logger, Metrics } from "../runtime/index.ts";
import { wildcardAddress, type OperatorConfig } from "./config.ts";
import type { ControlPlane } from "./control/index.ts";
import type { InjectionSettingsCache } from "./controller/index.ts";
import { ownObjects } from "./manifests/index.ts";
import type { RuntimeDependencies } from "./kubernetes/index.ts";
import { type PodRequest, decideAdmission, WebhookServer } from "./injection/webhook/index.ts";

export interface InjectionWebhookComponents {
  readonly dependencies: RuntimeDependencies;
  readonly metrics: Metrics;
  readonly log: Logger;
}

type Settings = Pick<InjectionSettingsCache, "settings" | "hasSynced">;

/** How long the webhook still responds during shutdown, until the API server stops calling it. */
const lingerMs = 3_000;

/** The admission webhook that injects sidecars. Every replica serves it, leader or not. */
export class InjectionWebhook {
  readonly #config: OperatorConfig;
  readonly #server: WebhookServer;
  #cache: Settings = { settings: undefined, hasSynced: false };
  /** What applies until `#cache` has synced. */
  #previous = this.#cache;
  #isOpen = false;
  #drained: Promise<void> | undefined;

  constructor(config: OperatorConfig, components: InjectionWebhookComponents) {
    this.#config = config;
    const { dependencies, metrics, log } = components;
    const { clock, timers } = dependencies;
    const admission = {
      decide: (pod: PodRequest) => decideAdmission(pod, this.#settings.settings),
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
