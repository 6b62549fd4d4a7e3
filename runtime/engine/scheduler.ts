import type { Clock } from "../pure/ports.ts";
import type { Timers } from "../clock.ts";

export interface SchedulerOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  /**
   * The engine's next deadline on `clock`, or Infinity. Called after every input: keep it cheap.
   */
  readonly nextDeadlineMs: () => number;
  /** Called at the deadline. It should run `advance(nowMs)` and perform the effects. */
  readonly onDeadline: (nowMs: number) => void;
}

/** Keeps one timer armed for the next deadline of an engine (see engine-pump.ts). */
export class Scheduler {
  readonly #options: SchedulerOptions;
  #armedForMs = Infinity;
  #cancel: (() => void) | undefined;
  #closed = false;

  constructor(options: SchedulerOptions) {
    this.#options = options;
  }

  /**
   * Call this after every `handle` and `advance`. Extra calls are harmless. Most inputs postpone
   * the deadline, so a timer that is now too early is left alone and re-armed when it fires. That
   * case takes one comparison.
   */
  arm(): void {
    if (this.#closed) return;
    const deadlineMs = this.#options.nextDeadlineMs();
    if (deadlineMs === Infinity) {
      this.#disarm();
      return;
    }
    if (deadlineMs >= this.#armedForMs) return;
    this.#disarm();
    this.#armedForMs = deadlineMs;
    // Round up. Node truncates fractions, and waking 0.4 ms early would spin until the deadline.
    const delayMs = Math.max(0, Math.ceil(deadlineMs - this.#options.clock.nowMs()));
    this.#cancel = this.#options.timers.after(delayMs, () => {
      this.#wake();
    });
  }

  /** Stops the scheduler permanently. No callback runs afterwards. */
  close(): void {
    this.#closed = true;
    this.#disarm();
  }

  #wake(): void {
    this.#disarm();
    if (this.#closed) return;
    const nowMs = this.#options.clock.nowMs();
    // If the deadline was postponed, or is beyond Node's longest timer, only re-arm.
    if (nowMs >= this.#options.nextDeadlineMs()) this.#options.onDeadline(nowMs);
    this.arm();
  }

  #disarm(): void {
    if (this.#cancel === undefined) return;
    this.#cancel();
    this.#cancel = undefined;
    this.#armedForMs = Infinity;
  }
}
