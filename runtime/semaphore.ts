import type { Timers } from "./clock.ts";

/** The limits of a semaphore. */
export interface SemaphoreOptions {
  /** How many tasks run at once, 1 or more. */
  readonly permits: number;
  /** How many tasks may wait for a permit. @default no limit */
  readonly maxWaiting?: number;
  /** How long a task may wait for a permit, and the timers that measure it. @default no limit */
  readonly deadline?: {
    /** The longest wait. */
    readonly maxWaitMs: number;
    /** Real timers, or those of a test. */
    readonly timers: Timers;
  };
}

/** A task's return value, or the reason why it was never started. */
export type SemaphoreResult<T> =
  | { readonly type: "done"; readonly value: T }
  | { readonly type: "queueFull" | "timedOut" | "aborted" };

type Admission = "granted" | "queueFull" | "timedOut" | "aborted";

/** Runs a few tasks at once. The others wait in a bounded queue, first come, first served. */
export class Semaphore {
  readonly #options: SemaphoreOptions;
  readonly #waiters = new Set<(admission: Admission) => void>();
  #running = 0;

  constructor(options: SemaphoreOptions) {
    this.#options = options;
  }

  /**
   * Runs a task when a permit is free; if one is free now, before this call returns.
   * @param signal ends the wait. It does not stop a task that has started.
   * @throws whatever the task throws.
   */
  async run<T>(task: () => Promise<T>, signal?: AbortSignal): Promise<SemaphoreResult<T>> {
    if (signal?.aborted === true) return { type: "aborted" };
    if (this.#running < this.#options.permits) this.#running += 1;
    else {
      const admission = await this.#wait(signal);
      if (admission !== "granted") return { type: admission };
    }
    try {
      return { type: "done", value: await task() };
    } finally {
      // The permit goes straight to the next waiter, so that no newcomer can overtake it.
      const next = this.#waiters.values().next().value;
      if (next === undefined) this.#running -= 1;
      else next("granted");
    }
  }

  #wait(signal: AbortSignal | undefined): Promise<Admission> {
    const { maxWaiting = Infinity, deadline } = this.#options;
    if (this.#waiters.size >= maxWaiting) return Promise.resolve("queueFull");
    return new Promise((resolve) => {
      const settle = (admission: Admission): void => {
        this.#waiters.delete(settle);
        signal?.removeEventListener("abort", abort);
        cancelTimer?.();
        resolve(admission);
      };
      const abort = (): void => {
        settle("aborted");
      };
      const cancelTimer = deadline?.timers.after(deadline.maxWaitMs, () => {
        settle("timedOut");
      });
      signal?.addEventListener("abort", abort);
      this.#waiters.add(settle);
    });
  }
}
