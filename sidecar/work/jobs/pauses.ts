/** Tracks why and since when a queue is paused. Each cause is a record, and survives failover. */
import type { DemandReport } from "../../reports/demand-report.ts";
import type { Calendar } from "../core/ports.ts";
import type { RecordOf, RestoredRecord, StateRecords } from "./state-records.ts";

const causes = ["manifest", "call"] as const;
type Cause = (typeof causes)[number];

export class Pauses {
  readonly #records: StateRecords;
  readonly #calendar: Calendar | undefined;
  readonly #byCause = new Map<Cause, { readonly sinceEpochMs: number; sequence: number }>();

  constructor(records: StateRecords, calendar: Calendar | undefined) {
    this.#records = records;
    this.#calendar = calendar;
  }

  has(cause: Cause): boolean {
    return this.#byCause.has(cause);
  }

  /** @returns whether anything has changed. */
  set(cause: Cause, isPaused: boolean): boolean {
    if (isPaused === this.has(cause)) return false;
    if (isPaused) this.#put(cause, this.#calendar?.nowEpochMs() ?? 0);
    else {
      this.#records.remove(this.#byCause.get(cause)?.sequence);
      this.#byCause.delete(cause);
    }
    return true;
  }

  restore({ record, sequence }: RestoredRecord<RecordOf<"pause">>): void {
    const cause = causes.find((it) => it === record.cause);
    if (cause === undefined) return;
    this.set(cause, false);
    this.#put(cause, record.sinceEpochMs, sequence);
  }

  report(): DemandReport["pauses"] {
    return [...this.#byCause].map(([by, { sinceEpochMs }]) => ({
      by,
      since: new Date(sinceEpochMs).toISOString(),
    }));
  }

  #put(cause: Cause, sinceEpochMs: number, restored?: number): void {
    const value = { $typeName: "spillway.queues.v1.PauseRecord", cause, sinceEpochMs } as const;
    const sequence = this.#records.put({ record: () => ({ case: "pause", value }) }, restored);
    this.#byCause.set(cause, { sinceEpochMs, sequence });
  }
}
