/**
 * Aggregates errors that affect many objects alike into one log line a minute, with a count. A
 * missing permission is one problem, and should not cause 10,000 lines.
 */
import type { Log, RuntimeDependencies } from "../kubernetes/index.ts";

/** The minimum time between two lines for the same kind and code. */
export const errorLogIntervalMs = 60_000;

/** An error that concerns one object. */
export interface ObjectError {
  readonly level: keyof Pick<Log, "error" | "warn">;
  /** The object's kind. */
  readonly kind: string;
  /** The error's code. There must be few different ones, because each gets its own line. */
  readonly code: string;
  /** The object and the error. A line shows these for only one of the objects. */
  readonly fields: Readonly<Record<string, unknown>>;
  /** The log message. */
  readonly message: string;
}

/** The errors since the last line. */
interface Batch {
  count: number;
  latest: ObjectError;
  cancel: () => void;
}

/** Logs the first error of each kind and code at once, and the rest at the end of each minute. */
export class ErrorLog {
  readonly #dependencies: Pick<RuntimeDependencies, "log" | "timers">;
  readonly #batches = new Map<string, Batch>();

  constructor(dependencies: Pick<RuntimeDependencies, "log" | "timers">) {
    this.#dependencies = dependencies;
  }

  /** Logs an error, now or within a minute. */
  report(error: ObjectError): void {
    const { level, kind, code, message } = error;
    const key = [level, kind, code, message].join("|");
    const batch = this.#batches.get(key);
    if (batch === undefined) {
      this.#log(error, 1);
      this.#batches.set(key, { count: 0, latest: error, cancel: this.#scheduleFlush(key) });
      return;
    }
    batch.count += 1;
    batch.latest = error;
  }

  /** Logs what is pending and cancels the timers. A later `report` would start a new one. */
  flush(): void {
    for (const { count, latest, cancel } of this.#batches.values()) {
      cancel();
      if (count > 0) this.#log(latest, count);
    }
    this.#batches.clear();
  }

  #scheduleFlush(key: string): () => void {
    return this.#dependencies.timers.after(errorLogIntervalMs, () => {
      const batch = this.#batches.get(key);
      if (batch === undefined) return;
      if (batch.count === 0) {
        this.#batches.delete(key);
        return;
      }
      this.#log(batch.latest, batch.count);
      batch.count = 0;
      batch.cancel = this.#scheduleFlush(key);
    });
  }

  #log({ level, kind, code, fields, message }: ObjectError, count: number): void {
    this.#dependencies.log[level]({ kind, code, count, ...fields }, message);
  }
}
