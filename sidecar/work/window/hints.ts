/**
 * Hints shorten the pickup latency of an add in the application's own transaction. No sidecar sees
 * such an add, so without a hint it waits for the next poll.
 *
 * After its insert, a client sends `expect` to its sidecar, which passes it on to the primary. The
 * commit is yet to come, and most drivers cannot report it. So the primary scans with exponential
 * backoff, until it has loaded as many rows as there were hints. A hint also ends the Demand's idle
 * time, so a transaction that outlasts these scans meets the short period of the poll.
 *
 * **Nothing depends on a hint.** It has no response and is never repeated. The poll finds a row
 * whose hint was lost, or whose scans were ended by another row.
 *
 * **Floods.** A hint causes at most seven scans, and the rest after a slow scan still applies
 * (scans.ts). During a flood, clients send no hints and the primary follows none
 * (runtime/pure/hint-rate.ts).
 */
import { HintRate } from "../../../runtime/pure/hint-rate.ts";

const scanAfterMs = [0, 2, 4, 8, 16, 32, 64] as const;

/** The scans that hints have asked for. */
export class Hints {
  readonly #rate = new HintRate();
  #expectedRows = 0;
  #scansAtMs: number[] = [];

  get dueAtMs(): number {
    return this.#scansAtMs[0] ?? Infinity;
  }

  expect(nowMs: number): void {
    if (!this.#rate.admits(nowMs)) return;
    // The rows of hints whose scans are over may have been rolled back.
    this.#expectedRows = this.#scansAtMs.length === 0 ? 1 : this.#expectedRows + 1;
    this.#scansAtMs = scanAfterMs.map((it) => nowMs + it);
  }

  /** Any scan stands for all that are due. */
  scanStarted(nowMs: number): void {
    this.#scansAtMs = this.#scansAtMs.filter((it) => it > nowMs);
  }

  loaded(rows: number): void {
    this.#expectedRows -= rows;
    if (this.#expectedRows <= 0) this.#scansAtMs = [];
  }
}
