/**
 * Aggregates errors that affect many objects alike into one log line a minute, with a count. A
 * missing permission is one problem, and should not cause 10,000 lines.
 */
import type { Log, Surroundings } from "../kubernetes/index.ts";

/** The minimum time between two lines for the same kind and code. */
export const refusalLogMs = 60_000;

/** An error that concerns one object. */
export interface Refusal {
  readonly level: keyof Pick<Log, "error" | "warn">;
  /** The object's kind. */
  readonly kind: string;
  /** The error's code. There must be few different ones, because each gets its own line. */
  readonly code: string;
  /** The object and the error. A line shows these for only one of the objects. */
  readonly fields: Readonly<Record<string, unknown>>;
  /** The log message. */
  readonly sentence: string;
}

/** The errors since the last line. */
interface Minute {
  count: number;
  latest: Refusal;
  cancel: () => void;
}

/** Logs the first error of each kind and code at once, and the rest at the end of each minute. */
export class RefusalLog {
  readonly #surroundings: Pick<Surroundings, "log" | "timers">;
  readonly #minutes = new Map<string, Minute>();

  constructor(surroundings: Pick<Surroundings, "log" | "timers">) {
    this.#surroundings = surroundings;
  }

  /** Logs an error, now or within a minute. */
  note(refusal: Refusal): void {
    const { level, kind, code, sentence } = refusal;
    const key = [level, kind, code, sentence].join("|");
    const minute = this.#minutes.get(key);
    if (minute === undefined) {
      this.#say(refusal, 1);
      this.#minutes.set(key, { count: 0, latest: refusal, cancel: this.#later(key) });
      return;
    }
    minute.count += 1;
    minute.latest = refusal;
  }

  /** Logs what is pending and cancels the timers. A later `report` would start a new one. */
  end(): void {
    for (const { count, latest, cancel } of this.#minutes.values()) {
      cancel();
      if (count > 0) this.#say(latest, count);
    }
    this.#minutes.clear();
  }

  #later(key: string): () => void {
    return this.#surroundings.timers.after(refusalLogMs, () => {
      const minute = this.#minutes.get(key);
      if (minute === undefined) return;
      if (minute.count === 0) {
        this.#minutes.delete(key);
        return;
      }
      this.#say(minute.latest, minute.count);
      minute.count = 0;
      minute.cancel = this.#later(key);
    });
  }

  #say({ level, kind, code, fields, sentence }: Refusal, count: number): void {
    this.#surroundings.log[level]({ kind, code, count, ...fields }, sentence);
  }
}
