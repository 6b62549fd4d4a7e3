import type { Timers } from "../clock.ts";
import type { Logger } from "../observe/logger.ts";
import { RuntimeError } from "../runtime-error.ts";

/** One component to stop. */
export interface ShutdownStep {
  /** For the log: `api`, `peer listener`. */
  readonly name: string;
  /** After this time the next step runs regardless. */
  readonly timeoutMs: number;
  readonly end: () => Promise<void> | void;
}

export interface ShutdownComponents {
  readonly timers: Timers;
  readonly logger: Logger;
}

/**
 * Graceful shutdown. Steps are added as components start, and run once in reverse order. Each has a
 * timeout, so a step that hangs or fails does not prevent the others.
 */
export class Shutdown {
  readonly #components: ShutdownComponents;
  readonly #steps: ShutdownStep[] = [];
  #running: Promise<boolean> | undefined;

  constructor(components: ShutdownComponents) {
    this.#components = components;
  }

  /** True once `run` was called. */
  get hasStarted(): boolean {
    return this.#running !== undefined;
  }

  /**
   * Adds a step, which will run before those added earlier.
   * @throws {RuntimeError} `CLOSED` after `run` was called, because the step would never run.
   */
  add(step: ShutdownStep): void {
    if (this.hasStarted) {
      throw new RuntimeError("CLOSED", `${step.name} was started during the shutdown`);
    }
    this.#steps.push(step);
  }

  /**
   * Runs the steps. A second call waits for the first.
   * @returns true if every step succeeded in time.
   */
  run(): Promise<boolean> {
    this.#running ??= this.#runSteps();
    return this.#running;
  }

  async #runSteps(): Promise<boolean> {
    let clean = true;
    for (const step of [...this.#steps].reverse()) {
      try {
        await this.#runWithTimeout(step);
        this.#components.logger.debug({ step: step.name }, "ended");
      } catch (err) {
        clean = false;
        this.#components.logger.warn({ step: step.name, err }, "a shutdown step failed");
      }
    }
    return clean;
  }

  async #runWithTimeout(step: ShutdownStep): Promise<void> {
    const timeout = Promise.withResolvers<never>();
    const cancel = this.#components.timers.after(step.timeoutMs, () => {
      const message = `${step.name} took longer than ${String(step.timeoutMs)} ms`;
      timeout.reject(new RuntimeError("SHUTDOWN_STEP_TIMEOUT", message));
    });
    try {
      await Promise.race([Promise.resolve().then(step.end), timeout.promise]);
    } finally {
      cancel();
    }
  }
}
