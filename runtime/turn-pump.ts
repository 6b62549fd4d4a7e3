/**
 * Drives a sans-IO engine that takes the inputs of one turn of the event loop together: a chunk
 * from a peer holds a hundred messages, and what follows from them is decided once. A turn of the
 * engine is short, though: with more inputs than `maxInputs` there are several, and what one said
 * goes out before the next, so that the other side works at the same time. Inputs that take long
 * leave the event loop to others in between. Nothing is decided here.
 */
import type { Clock } from "./pure/ports.ts";
import type { Timers } from "./clock.ts";
import { Scheduler } from "./scheduler.ts";

/** After this the event loop has its turn, once the input at hand is taken, ms. */
export const maxHoldMs = 50;

/** An engine whose turns have a beginning, inputs and an end. */
export interface TurnEngine<Input, Effect> {
  /** Does what is due. */
  begin(nowMs: number): void;
  /** Takes one input of the turn. @param nowMs the same for the whole turn. */
  take(input: Input, nowMs: number): void;
  /** Does what follows from the turn. @returns its effects, in order. */
  finish(nowMs: number): readonly Effect[];
  /** On the clock that `begin` is given; Infinity = idle. A turn without inputs is due then. */
  nextDeadlineMs(): number;
}

/** What a pump works with. */
export interface TurnPumpComponents<Input, Effect> {
  readonly clock: Clock;
  readonly timers: Timers;
  /** Inputs of one turn of the engine at most. */
  readonly maxInputs: number;
  /** Calls back once the running turn of the event loop is over. */
  readonly afterTurn: (callback: () => void) => void;
  /** Carries an effect out. What it causes in turn comes back as a further input. */
  readonly perform: (effect: Effect) => void;
  /** Inputs begin to wait for the end of the turn, or all of them were taken. */
  readonly onWaiting: (waits: boolean) => void;
  /** The engine has run, and its effects were carried out. @default nothing */
  readonly onRan?: () => void;
  /** A turn was carried out and more inputs wait: what it said should go out now. */
  readonly flush: () => void;
  /**
   * The engine failed to take an input, or (undefined) an effect could not be carried out: a bug.
   * The pump goes on with the next one.
   */
  readonly onFailure: (error: unknown, input: Input | undefined) => void;
}

/** One engine and its timer. */
export class TurnPump<Input, Effect> {
  readonly #engine: TurnEngine<Input, Effect>;
  readonly #components: TurnPumpComponents<Input, Effect>;
  readonly #scheduler: Scheduler;
  #waiting: Input[] = [];
  /** Of these, the next one: to take them out would copy all others each time. */
  #next = 0;
  #running = false;
  #scheduled = false;
  /** What `onWaiting` was told last. */
  #toldWaiting = false;
  #closed = false;

  constructor(engine: TurnEngine<Input, Effect>, components: TurnPumpComponents<Input, Effect>) {
    this.#engine = engine;
    this.#components = components;
    this.#scheduler = new Scheduler({
      clock: components.clock,
      timers: components.timers,
      nextDeadlineMs: () => engine.nextDeadlineMs(),
      onDeadline: (nowMs) => {
        this.#runTurns(nowMs, maxHoldMs);
      },
    });
  }

  /**
   * Gives the engine an input now, after those that wait for the end of the turn. One that arises
   * while effects are being carried out waits for them, so that the engine is never entered twice
   * and effects keep their order.
   */
  handle(input: Input): void {
    if (this.#closed) return;
    this.#waiting.push(input);
    if (!this.#running) this.#run();
  }

  /**
   * Gives the engine an input at the end of the turn, together with all others of the turn. When
   * they take long, the rest of the process runs in between: what other pods send comes this way.
   */
  later(input: Input): void {
    if (this.#closed) return;
    this.#waiting.push(input);
    if (this.#running || this.#scheduled) return;
    this.#scheduled = true;
    this.#tellWaiting(true);
    this.#components.afterTurn(this.#turnOver);
  }

  /** Gives the engine the inputs that wait for the end of the turn now. */
  flush(): void {
    if (!this.#running && this.#waits) this.#run();
  }

  /** Stops for good: no effect is carried out after it. */
  close(): void {
    this.#closed = true;
    this.#clear();
    this.#tellWaiting(false);
    this.#scheduler.close();
  }

  readonly #turnOver = (): void => {
    this.#scheduled = false;
    if (!this.#running && this.#waits) this.#run(maxHoldMs);
  };

  get #waits(): boolean {
    return this.#next < this.#waiting.length;
  }

  #run(holdMs = Infinity): void {
    this.#runTurns(this.#components.clock.nowMs(), holdMs);
    this.#scheduler.arm();
  }

  /** @param holdMs what waits after it is left for another turn of the event loop. */
  #runTurns(nowMs: number, holdMs: number): void {
    const untilMs = nowMs + holdMs;
    this.#running = true;
    try {
      this.#runTurn(nowMs, untilMs);
      while (this.#waits) {
        this.#flush();
        const turnMs = this.#components.clock.nowMs();
        if (turnMs >= untilMs) break;
        this.#runTurn(turnMs, untilMs);
      }
    } finally {
      this.#running = false;
      this.#leaveRest();
      this.#tellWaiting(this.#waits);
    }
    this.#components.onRan?.();
  }

  #tellWaiting(waits: boolean): void {
    if (waits === this.#toldWaiting) return;
    this.#toldWaiting = waits;
    this.#components.onWaiting(waits);
  }

  #leaveRest(): void {
    if (!this.#waits || this.#scheduled) return;
    this.#scheduled = true;
    this.#components.timers.after(0, this.#turnOver);
  }

  #runTurn(nowMs: number, untilMs: number): void {
    this.#begin(nowMs);
    const inputs = this.#takeNext(nowMs, untilMs);
    for (const effect of this.#finish(inputs, nowMs)) this.#perform(effect);
  }

  /** @returns the inputs that the engine was given. */
  #takeNext(nowMs: number, untilMs: number): readonly Input[] {
    const first = this.#next;
    const inputs = this.#waiting.slice(first, first + this.#components.maxInputs);
    for (const input of inputs) {
      this.#next += 1;
      this.#take(input, nowMs);
      if (this.#components.clock.nowMs() >= untilMs) break;
    }
    const taken = this.#next - first;
    if (!this.#waits) this.#clear();
    return inputs.slice(0, taken);
  }

  #clear(): void {
    this.#waiting = [];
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

  /** What inputs came to is not known when it fails: each of them has failed. */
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
