/**
 * A pump that drives an engine in batches. engine-pump.ts explains engines, pumps and their
 * invariants.
 *
 * One chunk from a peer can hold a hundred messages, and their consequences are best computed once.
 * So `later` collects the inputs of one tick of the event loop. A batch then calls `begin` once,
 * `take` for each input and `finish` once, and performs the effects. `handle` and `flush` run the
 * pending inputs at once, and a deadline runs a batch even without inputs.
 *
 * **Latency.** A batch has at most `maxInputs` inputs. Output is flushed between batches, so that
 * the peer can work on one batch while this side computes the next.
 *
 * **Fairness.** A run that was started by `later` or by a deadline yields to the event loop after
 * `maxBlockMs`, and a timer continues it. A run that was started by `handle` or `flush` does not
 * yield, so the caller's input has been handled when the call returns, unless the call came from an
 * effect.
 *
 * **Failures.** An exception from the engine or from an effect is a bug. It is reported to
 * `onFailure`, with the input if there is one, and the pump continues with the next input or
 * effect.
 */
import type { Clock } from "../pure/ports.ts";
import type { Timers } from "../clock.ts";
import { Scheduler } from "./scheduler.ts";

/** The pump yields to the event loop after this time, once the current input is handled. */
export const maxBlockMs = 50;

/** An engine that handles its inputs in batches. */
export interface BatchEngine<Input, Effect> {
  /** Starts a batch, and does the work that is due. */
  begin(nowMs: number): void;
  /** Handles one input. @param nowMs is the same for the whole batch. */
  take(input: Input, nowMs: number): void;
  /** Completes the batch. @returns its effects, in order. */
  finish(nowMs: number): readonly Effect[];
  /** When an empty batch is due, on the clock that `begin` is given. Infinity if idle. */
  nextDeadlineMs(): number;
}

export interface BatchPumpComponents<Input, Effect> {
  readonly clock: Clock;
  readonly timers: Timers;
  /** The maximum size of a batch. */
  readonly maxInputs: number;
  /** Runs the callback at the end of the current tick of the event loop. */
  readonly afterTick: (callback: () => void) => void;
  /** Performs an effect. Its consequences come back as new inputs. */
  readonly perform: (effect: Effect) => void;
  /**
   * Called with true when inputs start to wait for a later batch, and with false when none is left.
   */
  readonly onWaiting: (isWaiting: boolean) => void;
  /** Called after the engine has run and its effects have been performed. */
  readonly onRan?: () => void;
  /** Called between two batches, to send the output of the first. */
  readonly flush: () => void;
  /**
   * Reports a bug: the engine threw while handling `input`, or something else threw (`input` is
   * undefined). The pump continues.
   */
  readonly onFailure: (error: unknown, input: Input | undefined) => void;
}

/** Drives one engine in batches. */
export class BatchPump<Input, Effect> {
  readonly #engine: BatchEngine<Input, Effect>;
  readonly #components: BatchPumpComponents<Input, Effect>;
  readonly #scheduler: Scheduler;
  #pending: Input[] = [];
  /** The index of the next pending input. `shift` would copy the rest of the array each time. */
  #next = 0;
  #running = false;
  #scheduled = false;
  /** The last value passed to `onWaiting`. */
  #reportedWaiting = false;
  #closed = false;

  constructor(engine: BatchEngine<Input, Effect>, components: BatchPumpComponents<Input, Effect>) {
    this.#engine = engine;
    this.#components = components;
    this.#scheduler = new Scheduler({
      clock: components.clock,
      timers: components.timers,
      nextDeadlineMs: () => engine.nextDeadlineMs(),
      onDeadline: (nowMs) => {
        this.#runBatches(nowMs, maxBlockMs);
      },
    });
  }

  /**
   * Runs the pending inputs and then this one. If effects are being performed, the input is queued
   * until they are done.
   */
  handle(input: Input): void {
    if (this.#closed) return;
    this.#pending.push(input);
    if (!this.#running) this.#run();
  }

  /**
   * Queues an input for the batch at the end of this tick. Messages from other pods use this
   * method, because it yields to the event loop when they take long.
   */
  later(input: Input): void {
    if (this.#closed) return;
    this.#pending.push(input);
    if (this.#running || this.#scheduled) return;
    this.#scheduled = true;
    this.#reportWaiting(true);
    this.#components.afterTick(this.#onTickEnd);
  }

  /** Runs the pending inputs now. */
  flush(): void {
    if (!this.#running && this.#hasPending) this.#run();
  }

  /** Stops the pump permanently. No effect is performed afterwards. */
  close(): void {
    this.#closed = true;
    this.#clear();
    this.#reportWaiting(false);
    this.#scheduler.close();
  }

  readonly #onTickEnd = (): void => {
    this.#scheduled = false;
    if (!this.#running && this.#hasPending) this.#run(maxBlockMs);
  };

  get #hasPending(): boolean {
    return this.#next < this.#pending.length;
  }

  #run(blockMs = Infinity): void {
    this.#runBatches(this.#components.clock.nowMs(), blockMs);
    this.#scheduler.arm();
  }

  /** @param blockMs inputs that are still pending after this time wait for a later tick. */
  #runBatches(nowMs: number, blockMs: number): void {
    const untilMs = nowMs + blockMs;
    this.#running = true;
    try {
      this.#runBatch(nowMs, untilMs);
      while (this.#hasPending) {
        this.#flush();
        const batchMs = this.#components.clock.nowMs();
        if (batchMs >= untilMs) break;
        this.#runBatch(batchMs, untilMs);
      }
    } finally {
      this.#running = false;
      this.#scheduleRemaining();
      this.#reportWaiting(this.#hasPending);
    }
    this.#components.onRan?.();
  }

  #reportWaiting(isWaiting: boolean): void {
    if (isWaiting === this.#reportedWaiting) return;
    this.#reportedWaiting = isWaiting;
    this.#components.onWaiting(isWaiting);
  }

  #scheduleRemaining(): void {
    if (!this.#hasPending || this.#scheduled) return;
    this.#scheduled = true;
    this.#components.timers.after(0, this.#onTickEnd);
  }

  #runBatch(nowMs: number, untilMs: number): void {
    this.#begin(nowMs);
    const inputs = this.#takeNext(nowMs, untilMs);
    for (const effect of this.#finish(inputs, nowMs)) this.#perform(effect);
  }

  /** @returns the inputs that the engine was given. */
  #takeNext(nowMs: number, untilMs: number): readonly Input[] {
    const first = this.#next;
    const inputs = this.#pending.slice(first, first + this.#components.maxInputs);
    for (const input of inputs) {
      this.#next += 1;
      this.#take(input, nowMs);
      if (this.#components.clock.nowMs() >= untilMs) break;
    }
    const taken = this.#next - first;
    if (!this.#hasPending) this.#clear();
    return inputs.slice(0, taken);
  }

  #clear(): void {
    this.#pending = [];
    this.#next = 0;
  }

  #begin(nowMs: number): void {
    try {
      this.#engine.begin(nowMs);
    } catch (error) {
      this.#components.onFailure(error, undefined);
    }
  }

  #take(input: Input, nowMs: number): void {
    try {
      this.#engine.take(input, nowMs);
    } catch (error) {
      this.#components.onFailure(error, input);
    }
  }

  /**
   * If `finish` throws, the results of the batch are unknown, so all its inputs count as failed.
   */
  #finish(inputs: readonly Input[], nowMs: number): readonly Effect[] {
    try {
      return this.#engine.finish(nowMs);
    } catch (error) {
      for (const input of inputs) this.#components.onFailure(error, input);
      if (inputs.length === 0) this.#components.onFailure(error, undefined);
      return [];
    }
  }

  #flush(): void {
    try {
      this.#components.flush();
    } catch (error) {
      this.#components.onFailure(error, undefined);
    }
  }

  #perform(effect: Effect): void {
    if (this.#closed) return;
    try {
      this.#components.perform(effect);
    } catch (error) {
      this.#components.onFailure(error, undefined);
    }
  }
}
