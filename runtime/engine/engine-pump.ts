/**
 * Pumps connect engines to the real world.
 *
 * An *engine* is a sans-IO state machine: it takes an input and the time, and returns *effects*,
 * such as "send this message". It has no clock, timers or sockets, so a simulation can run it
 * deterministically. A pump supplies what the engine lacks. It reads the clock, passes inputs in,
 * performs the effects, and keeps one timer armed for the engine's next deadline (scheduler.ts). It
 * makes no decisions itself.
 *
 * There are two pumps. `EnginePump` handles each input at once, and suits engines with little
 * traffic. `BatchPump` (batch-pump.ts) collects inputs into batches, and suits the hot paths.
 *
 * **Invariants** of both:
 * - The engine is never re-entered. Performing an effect may produce a new input synchronously.
 *   That input is queued until the effects of the current one have been performed.
 * - Inputs are handled in the order of their arrival, and effects are performed in the order in
 *   which the engine returned them.
 * - After `close`, no effect is performed and the timer is cancelled.
 *
 * **Failures.** `EnginePump` does not catch: an exception from the engine or from `perform` reaches
 * the caller of `handle`, or the timer's callback.
 *
 * Source: the methods of quinn-proto (`handle_event`, `poll_timeout`, `handle_timeout`).
 */
import type { Clock } from "../pure/ports.ts";
import type { Timers } from "../clock.ts";
import { Scheduler } from "./scheduler.ts";

/** A sans-IO state machine. */
export interface Engine<Input, Effect> {
  handle(input: Input, nowMs: number): readonly Effect[];
  /**
   * When to call `advance`, on the clock that `handle` is given. Infinity if the engine is idle.
   */
  nextDeadlineMs(): number;
  /** Does the work that is due. Early or extra calls are harmless. */
  advance(nowMs: number): readonly Effect[];
}

export interface EnginePumpComponents<Effect> {
  readonly clock: Clock;
  readonly timers: Timers;
  /** Performs an effect. Its consequences come back as new inputs. */
  readonly perform: (effect: Effect) => void;
}

/** Drives one engine, one input at a time. */
export class EnginePump<Input, Effect> {
  readonly #engine: Engine<Input, Effect>;
  readonly #components: EnginePumpComponents<Effect>;
  readonly #scheduler: Scheduler;
  readonly #pending: Input[] = [];
  #running = false;
  #closed = false;

  constructor(engine: Engine<Input, Effect>, components: EnginePumpComponents<Effect>) {
    this.#engine = engine;
    this.#components = components;
    this.#scheduler = new Scheduler({
      clock: components.clock,
      timers: components.timers,
      nextDeadlineMs: () => engine.nextDeadlineMs(),
      onDeadline: (nowMs) => {
        this.#advance(nowMs);
      },
    });
  }

  /** Passes an input to the engine, or queues it if effects are being performed. */
  handle(input: Input): void {
    if (this.#closed) {
      return;
    }
    if (this.#running) {
      this.#pending.push(input);
      return;
    }
    this.#running = true;
    try {
      this.#perform(this.#engine.handle(input, this.#components.clock.nowMs()));
      if (this.#pending.length > 0) this.#handlePending();
    } finally {
      this.#running = false;
    }
    this.#scheduler.arm();
  }

  /** Stops the pump permanently. No effect is performed afterwards. */
  close(): void {
    this.#closed = true;
    this.#pending.length = 0;
    this.#scheduler.close();
  }

  #advance(nowMs: number): void {
    this.#running = true;
    try {
      this.#perform(this.#engine.advance(nowMs));
      this.#handlePending();
    } finally {
      this.#running = false;
    }
  }

  #handlePending(): void {
    for (let input = this.#pending.shift(); input !== undefined; input = this.#pending.shift()) {
      this.#perform(this.#engine.handle(input, this.#components.clock.nowMs()));
    }
  }

  #perform(effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (!this.#closed) this.#components.perform(effect);
    }
  }
}
