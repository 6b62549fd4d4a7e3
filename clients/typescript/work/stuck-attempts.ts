/**
 * Watches the attempts whose `signal` has aborted while their function continues. Nothing can stop
 * a function, so it holds its slot, and the retries of one job that hangs can take all slots.
 */
import type { WarningListener } from "../warning.ts";

/** A function has this long to notice its signal. */
const warnAfterMs = 5_000;

/** An attempt, as far as a warning names it. */
type Named = { readonly job: { readonly id: string } };

/** The aborted attempts of one Capability that still run. */
export class StuckAttempts {
  readonly #name: string;
  readonly #warn: WarningListener;
  readonly #exitAfterMs: number | undefined;
  /** Each attempt has the timer of its warning. */
  readonly #attempts = new Map<Named, NodeJS.Timeout>();
  #exit: NodeJS.Timeout | undefined;

  constructor(name: string, warn: WarningListener, exitAfterMs: number | undefined) {
    this.#name = name;
    this.#warn = warn;
    this.#exitAfterMs = exitAfterMs;
  }

  /** The signal of a running attempt has aborted. */
  add(attempt: Named, slots: number): void {
    if (this.#attempts.has(attempt)) return;
    this.#attempts.set(
      attempt,
      setTimeout(() => this.#warnOf(attempt, slots), warnAfterMs).unref(),
    );
    if (this.#exitAfterMs === undefined || this.#attempts.size < slots) return;
    this.#exit = setTimeout(() => this.#exitProcess(), this.#exitAfterMs).unref();
  }

  /** The function of an attempt has returned. */
  delete(attempt: Named): void {
    clearTimeout(this.#attempts.get(attempt));
    if (this.#attempts.delete(attempt)) clearTimeout(this.#exit);
  }

  /** A Capability that closes needs no slots. */
  clear(): void {
    for (const attempt of this.#attempts.keys()) this.delete(attempt);
  }

  #warnOf({ job }: Named, slots: number): void {
    const message =
      `The function of the Capability ${this.#name} still works on job ${job.id}, although its ` +
      `signal aborted ${warnAfterMs / 1_000} s ago. Such attempts hold ${this.#attempts.size} of ` +
      `${slots} slots. Pass the signal on, or give its calls a timeout.`;
    this.#warn({ code: "ATTEMPT_STUCK", message });
  }

  #exitProcess(): void {
    const message =
      `Aborted attempts have held all slots of the Capability ${this.#name} for ` +
      `${this.#exitAfterMs} ms. The process exits, as exitWhenStuckMs asks.`;
    this.#warn({ code: "ATTEMPT_STUCK", message });
    // Node prints a warning in the next tick.
    setImmediate(() => process.exit(1));
  }
}
