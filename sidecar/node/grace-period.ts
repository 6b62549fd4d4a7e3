import type { Timers } from "../../runtime/index.ts";
import type { Clock } from "../../runtime/pure/ports.ts";

interface Components {
  readonly clock: Clock;
  readonly timers: Timers;
}

/**
 * The time that a node has for draining. In a pod it begins with the preStop hook, and the
 * sidecar's own SIGTERM follows only when the application has ended.
 */
export class GracePeriod {
  readonly #lengthMs: number;
  readonly #components: Components;
  #beganAtMs: number | undefined;
  #isDraining = false;

  constructor(lengthMs: number, components: Components) {
    this.#lengthMs = lengthMs;
    this.#components = components;
  }

  get isDraining(): boolean {
    return this.#isDraining;
  }

  /**
   * Until this is called, each wait may take the whole period.
   * @param elapsedMs the part of the period that has passed already.
   */
  begin(elapsedMs: number): void {
    this.#beganAtMs ??= this.#components.clock.nowMs() - elapsedMs;
  }

  /** Resolves when the node has drained, or the period is over. */
  async waitFor(drained: Promise<unknown>): Promise<void> {
    const { clock, timers } = this.#components;
    this.#isDraining = true;
    const nowMs = clock.nowMs();
    const leftMs = Math.max(0, (this.#beganAtMs ?? nowMs) + this.#lengthMs - nowMs);
    const { promise: isOver, resolve } = Promise.withResolvers<void>();
    const cancel = timers.after(leftMs, resolve);
    await Promise.race([drained, isOver]);
    cancel();
  }
}
