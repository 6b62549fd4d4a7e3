import { ChurnMap } from "../../../runtime/pure/collections/churn-map.ts";
import { IndexedHeap } from "../../../runtime/pure/collections/indexed-heap.ts";

/** A pull that waits for its first job. */
export interface WaitingPull {
  readonly call: number;
  readonly max: number;
  untilMs: number;
  /** While jobs are on their way, it may wait until this time, even beyond `untilMs`. */
  readonly graceUntilMs: number;
  readonly presence: string | undefined;
  timerIndex: number;
}

/** A FIFO queue of waiting pulls, with their timeouts. */
export class WaitingPulls {
  readonly #pulls = new ChurnMap<number, WaitingPull>();
  readonly #timers = new IndexedHeap<WaitingPull>({
    before: (left, right) => left.untilMs < right.untilMs,
    indexOf: (pull) => pull.timerIndex,
    setIndex: (pull, index) => {
      pull.timerIndex = index;
    },
  });
  readonly #extended = new Set<WaitingPull>();
  #wanted = 0;

  get size(): number {
    return this.#pulls.size;
  }

  /** The total number of jobs that the waiting pulls ask for. */
  get wanted(): number {
    return this.#wanted;
  }

  /** The pulls whose own wait is over. */
  get extended(): ReadonlySet<WaitingPull> {
    return this.#extended;
  }

  extend(pull: WaitingPull): void {
    pull.untilMs = pull.graceUntilMs;
    this.#timers.put(pull);
    this.#extended.add(pull);
  }

  enqueue(pull: WaitingPull): void {
    this.#pulls.set(pull.call, pull);
    this.#timers.put(pull);
    this.#wanted += pull.max;
  }

  remove(call: number): WaitingPull | undefined {
    const pull = this.#pulls.get(call);
    if (pull === undefined) return undefined;
    this.#pulls.delete(call);
    this.#timers.remove(pull);
    this.#extended.delete(pull);
    this.#wanted -= pull.max;
    return pull;
  }

  first(): WaitingPull | undefined {
    return this.#pulls.values().next().value;
  }

  /** A pull that has timed out, if there is one. */
  due(nowMs: number): WaitingPull | undefined {
    const pull = this.#timers.peek();
    return pull !== undefined && pull.untilMs <= nowMs ? pull : undefined;
  }

  ofPresence(presence: string): WaitingPull[] {
    return [...this.#pulls.values()].filter((pull) => pull.presence === presence);
  }

  nextDeadlineMs(): number {
    return this.#timers.peek()?.untilMs ?? Infinity;
  }
}
