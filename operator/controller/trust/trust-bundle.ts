/**
 * Publishes the trust bundle where injection reads it, while this process is the leader. It checks
 * these objects periodically, and reverts changes by others.
 */
import { JitteredBackoff } from "../../../runtime/pure/backoff.ts";
import type { RuntimeDependencies } from "../../kubernetes/index.ts";

/** An object in which the bundle is published. */
export interface TrustTarget {
  /** For the log. */
  readonly name: string;
  /** Writes the bundle, unless the object already has it. */
  publish(bundlePem: string): Promise<void>;
}

export interface TrustBundleComponents {
  readonly dependencies: RuntimeDependencies;
  readonly targets: readonly TrustTarget[];
  /** Returns the current CA certificates as PEM. */
  readonly bundlePem: () => string;
}

const resyncMs = 60_000;
/** The backoff after failures. */
const retries = { initialMs: 1_000, maxMs: resyncMs };

/** Keeps the targets up to date between `start` and `stop`. It writes only what differs. */
export class TrustBundle {
  readonly #components: TrustBundleComponents;
  readonly #backoff: JitteredBackoff;
  #isOpen = false;
  #isChanged = false;
  #running: Promise<void> | undefined;
  #cancel: (() => void) | undefined;

  constructor(components: TrustBundleComponents) {
    this.#components = components;
    this.#backoff = new JitteredBackoff(retries, components.dependencies.random);
  }

  /** Starts with a sync. Idempotent. */
  start(): void {
    if (this.#isOpen) return;
    this.#isOpen = true;
    this.#sync();
  }

  /** Call this when the bundle has changed. It has no effect before `start`. */
  changed(): void {
    this.#isChanged = true;
    this.#sync();
  }

  /** Stops for good, and waits for writes in flight. */
  async stop(): Promise<void> {
    this.#isOpen = false;
    this.#cancel?.();
    await this.#running;
  }

  #sync(): void {
    if (!this.#isOpen || this.#running !== undefined) return;
    this.#cancel?.();
    this.#isChanged = false;
    this.#running = this.#publishAll().then((afterMs) => {
      this.#running = undefined;
      if (this.#isChanged) return this.#sync();
      if (!this.#isOpen) return;
      this.#cancel = this.#components.dependencies.timers.after(afterMs, () => {
        this.#sync();
      });
    });
  }

  /**
   * Never rejects. A target that fails does not delay the others.
   * @returns the delay until the next sync.
   */
  async #publishAll(): Promise<number> {
    const { targets, dependencies, bundlePem } = this.#components;
    const pem = bundlePem();
    const failures: { readonly place: string; readonly error: unknown }[] = [];
    await Promise.all(
      targets.map((target) =>
        target.publish(pem).catch((error: unknown) => {
          failures.push({ place: target.name, error });
        }),
      ),
    );
    if (failures.length === 0) {
      this.#backoff.reset();
      return resyncMs;
    }
    const afterMs = this.#backoff.nextMs();
    for (const failure of failures) {
      const message = "cannot write the trust bundle into the settings of the sidecars";
      dependencies.log.error({ ...failure, afterMs }, message);
    }
    return afterMs;
  }
}
