import type { Timers } from "../../runtime/clock.ts";

export interface RequestDeadlineOptions {
  readonly timers: Timers;
  /** The time that the request may take. */
  readonly timeoutMs: number;
  /** The caller's signal, which can abort the request earlier. */
  readonly signal: AbortSignal | undefined;
  /** Called when the request times out or the caller aborts it. */
  readonly onAbort: () => void;
}

/** Combines a request's timeout with its caller's abort signal. Always call `dispose`. */
export class RequestDeadline {
  readonly #caller: AbortSignal | undefined;
  readonly #onAbort: () => void;
  readonly #cancel: () => void;
  #expired = false;

  /** `onAbort` is not called for a signal that is already aborted, so check `aborted`. */
  constructor({ timers, timeoutMs, signal, onAbort }: RequestDeadlineOptions) {
    this.#caller = signal;
    this.#onAbort = onAbort;
    this.#cancel = timers.after(timeoutMs, () => {
      this.#expired = true;
      this.#abort();
    });
    // `AbortSignal.any` is avoided, because it leaks into a caller's long-lived signal.
    signal?.addEventListener("abort", this.#abort, { once: true });
  }

  /** Whether the timeout has passed. */
  get expired(): boolean {
    return this.#expired;
  }

  /** Whether the caller has aborted the request. */
  get aborted(): boolean {
    return this.#caller?.aborted === true;
  }

  /** Call this when a stream has begun. From then on, only the caller can abort it. */
  stopTimer(): void {
    this.#cancel();
  }

  /** Releases the timer and the listener. Idempotent. */
  dispose(): void {
    this.#cancel();
    this.#caller?.removeEventListener("abort", this.#abort);
  }

  readonly #abort = (): void => {
    this.#onAbort();
  };
}
