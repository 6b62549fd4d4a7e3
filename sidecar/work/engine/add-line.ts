import type { AddItemOptions } from "./demand-events.ts";
import type { DemandOptions } from "./demand-options.ts";
import type { AddId } from "./receipts.ts";

/** An add that waits for room. */
export interface WaitingAdd {
  /** The calls that wait for its reply: the add itself, and its repeats. */
  calls: number[];
  readonly request: Uint8Array;
  readonly options: AddItemOptions;
  readonly contractTag: number;
  readonly askedAtMs: number;
}

/** Adds that wait for room, first come, first served; bounded by count and bytes. */
export class AddLine {
  readonly #waiting = new Set<WaitingAdd>();
  readonly #byCall = new Map<number, WaitingAdd>();
  #bytes = 0;

  get size(): number {
    return this.#waiting.size;
  }

  /** @returns false when the line itself is full. */
  join(add: WaitingAdd, bounds: DemandOptions["queue"]): boolean {
    if (this.#waiting.size >= bounds.maxWaiters) return false;
    if (this.#bytes + add.request.length > bounds.maxWaitingBytes) return false;
    this.#waiting.add(add);
    for (const call of add.calls) this.#byCall.set(call, add);
    this.#bytes += add.request.length;
    return true;
  }

  /**
   * Lets a repeat share the place and the reply of its first add. Cost: a walk of the line.
   * @returns false when that add does not wait.
   */
  joinFirst(call: number, { producerId, number }: AddId): boolean {
    for (const add of this.#waiting) {
      const { origin } = add.options;
      if (origin?.number !== number || origin.producerId !== producerId) continue;
      add.calls.push(call);
      this.#byCall.set(call, add);
      return true;
    }
    return false;
  }

  /** The add that came first. */
  first(): WaitingAdd | undefined {
    return this.#waiting.values().next().value;
  }

  /** A caller has gone. Its add leaves unless another call waits for it. */
  abandon(call: number): void {
    const add = this.#byCall.get(call);
    if (add === undefined) return;
    this.#byCall.delete(call);
    add.calls = add.calls.filter((it) => it !== call);
    if (add.calls.length === 0) this.leave(add);
  }

  /** Takes out an add that waits. */
  leave(add: WaitingAdd): void {
    this.#waiting.delete(add);
    for (const call of add.calls) this.#byCall.delete(call);
    this.#bytes -= add.request.length;
  }
}
