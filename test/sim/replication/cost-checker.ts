/** Gives jobs costs and urgent floods, and checks the Demand's rate and the pauses of workers. */
import type { Rate } from "../../../runtime/pure/token-bucket.ts";
import { Violation } from "../work/observed.ts";

interface Grant {
  readonly sentAtMs: number;
  readonly cost: number;
  /** The last term that its worker had learned. */
  readonly term: number;
}

const costs = [undefined, 0, 0.5, 3, undefined, 0, 2];

export class CostChecker {
  /** Whether the jobs of this run name costs, and its workers correct them and ask for pauses. */
  hasCosts = false;
  readonly #grants: Grant[] = [];
  readonly #returns: { readonly atMs: number; cost: number }[] = [];
  readonly #lastGrants = new Map<string, Grant>();
  #pauses: { readonly fromMs: number; readonly untilMs: number }[] = [];

  /** Of every forty jobs, twelve in a row are urgent. */
  optionsOf(number: number): { readonly cost?: number | undefined; readonly priority?: number } {
    if (!this.hasCosts) return {};
    return { cost: costs[number % costs.length], ...(number % 40 < 12 && { priority: 10 }) };
  }

  /** A worker has received a grant. A stalled connection bunches them, so their sending counts. */
  granted(id: string, grant: Grant): void {
    this.#grants.push(grant);
    this.#lastGrants.set(id, grant);
  }

  /** Such a job returns its cost. */
  returnedUnstarted(atMs: number, cost: number): void {
    this.#returns.push({ atMs, cost });
  }

  /** The queue has confirmed a pause by `fromMs`. */
  paused(fromMs: number, untilMs: number): void {
    this.#pauses.push({ fromMs, untilMs });
  }

  queueLost(): void {
    this.#pauses = [];
  }

  /** A deposed primary may still send a grant, so a grant counts only if its job runs. */
  runBegan(id: string): void {
    const { sentAtMs = 0, cost = 0 } = this.#lastGrants.get(id) ?? {};
    if (cost > 0 && this.#pauses.some((it) => it.fromMs < sentAtMs && sentAtMs < it.untilMs)) {
      throw new Violation("demand-pause", `a job was granted at ${sentAtMs.toFixed(0)} ms`);
    }
  }

  /** Workers only raise costs, which leaves fewer tokens than are counted here. */
  checkRate({ burst, perSecond }: Rate = { burst: Infinity, perSecond: 1 }): void {
    let tokens = burst;
    let last = { sentAtMs: 0, term: 0 };
    // The grants of one moment go to several workers, so their order is not known.
    const byTime = (one: Grant, other: Grant) =>
      one.sentAtMs - other.sentAtMs || one.cost - other.cost;
    for (const grant of this.#grants.toSorted(byTime)) {
      const { sentAtMs, cost, term } = grant;
      if (cost === 0) continue;
      // A new primary forgets the debt.
      if (term !== last.term) tokens = Math.max(0, tokens);
      tokens = Math.min(burst, tokens + ((sentAtMs - last.sentAtMs) * perSecond) / 1_000);
      last = grant;
      while (tokens < 1 - 1e-6 && (this.#returns[0]?.atMs ?? Infinity) <= sentAtMs) {
        tokens += this.#returns.shift()?.cost ?? 0;
      }
      if (tokens < 1 - 1e-6) {
        throw new Violation("rate", `too many grants at ${sentAtMs.toFixed(0)} ms`);
      }
      tokens -= cost;
    }
  }
}
