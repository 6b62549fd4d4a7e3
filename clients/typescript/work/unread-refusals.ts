/** Warns when `addWorkItem` refuses a job and the program does not read the error. */
import type { WarningListener } from "../warning.ts";
import type { SystemError } from "./outcome.ts";

/** After a warning, further refusals with its code are only counted for this long. */
const quietMs = 10_000;

interface Tally {
  readonly demand: string;
  last: SystemError;
  count: number;
}

/** Counts the refusals of each Demand and code, and reports the counts. */
export class UnreadRefusals {
  readonly #warn: WarningListener;
  /** It has an entry from a warning until a quiet time without a refusal. */
  readonly #tallies = new Map<string, Tally>();

  constructor(warn: WarningListener) {
    this.#warn = warn;
  }

  add(demand: string, refusal: SystemError): void {
    const key = `${demand}/${refusal.code}`;
    const known = this.#tallies.get(key);
    if (known !== undefined) {
      known.last = refusal;
      known.count += 1;
      return;
    }
    const tally = { demand, last: refusal, count: 1 };
    if (this.#tallies.size === 0) process.on("beforeExit", this.flush);
    this.#tallies.set(key, tally);
    this.#report(tally);
    const timer = setInterval(() => {
      if (tally.count > 0) return this.#report(tally);
      clearInterval(timer);
      this.#tallies.delete(key);
      if (this.#tallies.size === 0) process.off("beforeExit", this.flush);
    }, quietMs).unref();
  }

  /** Reports the counts now, because the program may end. */
  readonly flush = (): void => {
    for (const tally of this.#tallies.values()) if (tally.count > 0) this.#report(tally);
  };

  #report(tally: Tally): void {
    const { demand, last, count } = tally;
    tally.count = 0;
    const message =
      `The Demand ${demand} has refused ${count === 1 ? "1 job" : `${count} jobs`} with ` +
      `${last.code}, and the program has not read that. ${last.message} Use \`await ` +
      "demand.add(…)`, which rejects if a job is refused.";
    this.#warn({ code: "JOBS_REFUSED", message });
  }
}
