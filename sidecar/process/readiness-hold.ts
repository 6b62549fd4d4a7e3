import type { Logger, Timers } from "../../runtime/index.ts";

/** A hold ends after this time, which is also the default progress deadline of a Deployment. */
export const maxHoldMs = 600_000;

/**
 * Keeps a new pod unready while the operator asks for that, so that a rollout waits for its queues
 * (operator/reconcile/demand/rollout.ts). Only the first configuration can begin a hold. A pod that
 * has been ready must never be taken out of its Service for the sake of a queue.
 */
export class ReadinessHold {
  readonly #components: { readonly timers: Timers; readonly logger: Logger };
  #cancelTimer: (() => void) | undefined;
  #isReleased = false;

  constructor(components: { readonly timers: Timers; readonly logger: Logger }) {
    this.#components = components;
  }

  get isReleased(): boolean {
    return this.#isReleased;
  }

  /** Call it with each configuration. */
  configured(isHeld: boolean): void {
    if (!isHeld) this.release();
    if (this.#isReleased) return;
    this.#cancelTimer ??= this.#components.timers.after(maxHoldMs, () => {
      const message = "the pod becomes ready, although its queues may not be safe for a rollout";
      this.#components.logger.warn({ waitedMs: maxHoldMs }, message);
      this.release();
    });
  }

  release(): void {
    this.#isReleased = true;
    this.#cancelTimer?.();
  }
}
