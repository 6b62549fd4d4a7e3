/**
 * The rate of a whole queue, and the pause that a worker asks for when a provider refuses it. Both
 * hold back every job whose cost is above 0.
 *
 * **Debt** is at most a minute of the rate, so that one absurd cost cannot hold everybody for
 * hours. So an attempt may take less than its cost, and a correction returns no more than it has
 * taken.
 *
 * **A pause** is a record, and so survives a failover. The bucket is empty at its end, or a whole
 * burst would meet a provider that has only just recovered.
 */
import type { Rate } from "../../../../runtime/pure/token-bucket.ts";
import type { SharedRate, Usage } from "../../core/fairness.ts";
import { maxDurationMs } from "../../core/limits.ts";
import type { QueueRecord, RecordOf, RestoredRecord, StateRecords } from "../state-records.ts";
import { fillTimeMs, intervalMs, sameRate, startsOf, take, tokenAtMs } from "./rate-bucket.ts";

/** The `cause` in the record of the pause. */
export const workerCause = "worker";

const maxDebtMs = 60_000;

export interface WorkerPause {
  readonly reason: string;
  readonly untilMs: number;
}

export class DemandRate implements SharedRate {
  readonly usage: Usage = { running: 0, unsent: 0, fullAtMs: -Infinity };
  isScarce = false;
  readonly #records: StateRecords;
  #rate: Rate | undefined;
  #pause: (WorkerPause & { readonly sequence: number }) | undefined;
  #nowMs = -Infinity;

  constructor(records: StateRecords) {
    this.#records = records;
  }

  /** It may be over, until the next tick. */
  get pause(): WorkerPause | undefined {
    return this.#pause;
  }

  get tokenAtMs(): number {
    return tokenAtMs(this.usage, this.#rate);
  }

  get isClosed(): boolean {
    return this.#pause !== undefined || this.tokenAtMs > this.#nowMs;
  }

  get maxCharge(): number {
    const rate = this.#rate;
    return rate === undefined ? 1 : rate.burst + (rate.perSecond * maxDebtMs) / 1_000;
  }

  /** What an attempt of this cost counts for in the order of the tenants. */
  chargeOf(cost: number): number {
    return Math.min(cost, this.maxCharge);
  }

  /** How many jobs of this cost could start at this time. */
  startsOf(cost: number, nowMs: number): number {
    return this.#pause === undefined ? startsOf(this.usage, this.#rate, cost, nowMs) : 0;
  }

  configure(rate: Rate | undefined): void {
    if (sameRate(this.#rate, rate)) return;
    this.#rate = rate;
    this.empty(this.#nowMs);
  }

  empty(nowMs: number): void {
    this.#nowMs = nowMs;
    this.usage.fullAtMs = nowMs + fillTimeMs(this.#rate);
  }

  /** Begins a tick. */
  advance(nowMs: number): void {
    this.#nowMs = nowMs;
    if (this.#pause !== undefined && this.#pause.untilMs <= nowMs) this.resume();
  }

  /** Takes tokens, or with a negative number gives them back. @returns how many it has taken. */
  take(tokens: number, nowMs: number): number {
    const { usage } = this;
    const rate = this.#rate;
    if (rate === undefined) return 0;
    const roomMs = nowMs + fillTimeMs(rate) + maxDebtMs - Math.max(usage.fullAtMs, nowMs);
    const taken = Math.min(tokens, Math.max(0, roomMs) / intervalMs(rate));
    take(usage, rate, taken, nowMs);
    return taken;
  }

  /** Begins a pause, unless there is one that lasts as long. */
  extendPause(pause: WorkerPause, sequence = this.#pause?.sequence): void {
    if (this.#pause !== undefined && this.#pause.untilMs >= pause.untilMs) return;
    const recorded = { record: (nowMs: number) => recordOf(pause, nowMs) };
    this.#pause = { ...pause, sequence: this.#records.put(recorded, sequence) };
  }

  /** @returns whether there was a pause. */
  resume(): boolean {
    if (this.#pause === undefined) return false;
    const endMs = Math.min(this.#pause.untilMs, this.#nowMs);
    this.usage.fullAtMs = Math.max(this.usage.fullAtMs, endMs + fillTimeMs(this.#rate));
    this.#records.remove(this.#pause.sequence);
    this.#pause = undefined;
    return true;
  }

  /** Even a pause that is over waits for the next tick, whose changes delete it from the store. */
  restore({ record, recordedAtMs, sequence }: RestoredRecord<RecordOf<"pause">>): void {
    const { reason = "", remainingMs = 0 } = record;
    const untilMs = recordedAtMs + (Math.min(remainingMs, maxDurationMs) || 0);
    this.extendPause({ reason, untilMs }, sequence);
  }
}

function recordOf({ reason, untilMs }: WorkerPause, nowMs: number): QueueRecord {
  const pause = { cause: workerCause, sinceEpochMs: 0, remainingMs: untilMs - nowMs, reason };
  return { case: "pause", value: { $typeName: "spillway.queues.v1.PauseRecord", ...pause } };
}
