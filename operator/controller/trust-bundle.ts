/**
 * Publishes the trust bundle where injection reads it, while this process is the leader. It checks
 * these objects periodically, and reverts changes by others.
 */
import { JitteredBackoff } from "../../runtime/pure/backoff.ts";
import type { Surroundings } from "../kubernetes/index.ts";

/** An object in which the bundle is published. */
export interface TrustPlace {
  /** For the log. */
  readonly name: string;
  /** Writes the bundle, unless the object already has it. */
  keep(bundlePem: string): Promise<void>;
}

export interface TrustBundleComponents {
  readonly surroundings: Surroundings;
  readonly places: readonly TrustPlace[];
  /** Returns the current CA certificates as PEM. */
  readonly bundlePem: () => string;
}

const lookAgainMs = 60_000;
/** The backoff after failures. */
const retries = { initialMs: 1_000, maxMs: lookAgainMs };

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
    this.#backoff = new JitteredBackoff(retries, components.surroundings.random);
  }

  /** Starts with a sync. Idempotent. */
  start(): void {
    if (this.#isOpen) return;
    this.#isOpen = true;
    this.#look();
  }

  /** Call this when the bundle has changed. It has no effect before `start`. */
  changed(): void {
    this.#isChanged = true;
    this.#look();
  }

  /** Stops for good, and waits for writes in flight. */
  async stop(): Promise<void> {
    this.#isOpen = false;
    this.#cancel?.();
    await this.#running;
  }

  #look(): void {
    if (!this.#isOpen || this.#running !== undefined) return;
    this.#cancel?.();
    this.#isChanged = false;
    this.#running = this.#tend().then((afterMs) => {
      this.#running = undefined;
      if (this.#isChanged) return this.#look();
      if (!this.#isOpen) return;
      this.#cancel = this.#components.surroundings.timers.after(afterMs, () => {
        this.#look();
      });
    });
  }

  /**
   * Never rejects. A target that fails does not delay the others.
   * @returns the delay until the next sync.
   */
  async #tend(): Promise<number> {
    const { places, surroundings, bundlePem } = this.#components;
    const pem = bundlePem();
    const failures: { readonly place: string; readonly error: unknown }[] = [];
    await Promise.all(
      places.map((place) =>
        place.keep(pem).catch((error: unknown) => {
          failures.push({ place: place.name, error });
        }),
      ),
    );
    if (failures.length === 0) {
      this.#backoff.reset();
      return lookAgainMs;
    }
    const afterMs = this.#backoff.nextMs();
    for (const failure of failures) {
      const sentence = "cannot write the trust bundle into the settings of the sidecars";
      surroundings.log.error({ ...failure, afterMs }, sentence);
    }
    return afterMs;
  }
}
