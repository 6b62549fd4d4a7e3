import type { Logger, Metrics } from "../runtime/index.ts";
import { anyAddressOf, type OperatorConfig } from "./config.ts";
import type { ControlPlane } from "./control/index.ts";
import type { InjectionSettingsCache } from "./controller/index.ts";
import { ownObjects } from "./manifests/index.ts";
import type { Surroundings } from "./kubernetes/index.ts";
import { type PodRequest, decideAdmission, WebhookServer } from "./injection/webhook/index.ts";

export interface InjectionWebhookComponents {
  readonly settings: Pick<InjectionSettingsCache, "settings" | "hasSynced">;
  readonly surroundings: Surroundings;
  readonly metrics: Metrics;
  readonly log: Logger;
}

/** How long the webhook still responds during shutdown, until the API server stops calling it. */
const lingerMs = 3_000;

/** The admission webhook that injects sidecars. Every replica serves it, leader or not. */
export class InjectionWebhook {
  readonly #config: OperatorConfig;
  readonly #settings: InjectionWebhookComponents["settings"];
  readonly #server: WebhookServer;
  #isOpen = false;
  #left: Promise<void> | undefined;

  constructor(config: OperatorConfig, components: InjectionWebhookComponents) {
    this.#config = config;
    const { settings, surroundings, metrics, log } = components;
    this.#settings = settings;
    const { clock, timers } = surroundings;
    const judging = {
      decide: (asked: PodRequest) => decideAdmission(asked, this.#settings.settings),
    };
    const name = `${ownObjects.webhookService}.${config.namespace}.svc`;
    this.#server = new WebhookServer({ ...judging, clock, timers, log, metrics }, [name]);
  }

  /** Why it cannot serve requests yet. Undefined if it can. */
  get trouble(): string | undefined {
    if (!this.#isOpen) return "its listener is not open yet";
    return this.#settings.hasSynced ? undefined : "the settings of injection are not read yet";
  }

  /**
   * Opens the listener, with a certificate from the control plane's CA.
   * @throws {WebhookError} `LISTEN_FAILED`.
   */
  async open(plane: ControlPlane): Promise<void> {
    await plane.certify(this.#server);
    await this.#server.listen({
      host: anyAddressOf(this.#config),
      port: this.#config.webhookPort,
    });
    this.#isOpen = true;
  }

  /** Begins the shutdown. Requests are still served, but clients move to another replica. */
  leave(): void {
    this.#left ??= this.#server.drain(lingerMs);
  }

  /** Closes the listener, 3 to 4 s after `drain`. */
  async close(): Promise<void> {
    this.leave();
    await this.#left;
    await this.#server.close();
  }
}
