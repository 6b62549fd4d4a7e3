import type { NodeId } from "../../../runtime/pure/ports.ts";

/** Beyond this many workers, the one with the oldest Hello is evicted. */
const maxMismatches = 100;

/** A worker is no longer reported after three of its retry intervals without a Hello. */
const reportedForMs = 90_000;

/** A worker with an incompatible contract. */
export interface Mismatch {
  readonly nodeId: NodeId;
  readonly capability: string;
  /** Describes how the contracts differ. */
  readonly reason: string;
}

/**
 * The workers that were refused because of their contract, ordered by their last Hello. Such a
 * worker disconnects at once and retries every 30 s, so explanations could not mention it without
 * this list.
 */
export class Mismatches {
  readonly #entries = new Map<
    string,
    { readonly mismatch: Mismatch; readonly refusedAtMs: number }
  >();

  /**
   * Records a refusal.
   * @returns false if the worker's previous refusal had the same reason.
   */
  record(mismatch: Mismatch, nowMs: number): boolean {
    const key = keyOf(mismatch);
    const before = this.#entries.get(key)?.mismatch.reason;
    this.#entries.delete(key);
    this.#entries.set(key, { mismatch, refusedAtMs: nowMs });
    const [oldest] = this.#entries.keys();
    if (this.#entries.size > maxMismatches && oldest !== undefined) this.#entries.delete(oldest);
    return mismatch.reason !== before;
  }

  /** Called when the worker returns with a compatible contract. */
  forget(worker: Pick<Mismatch, "nodeId" | "capability">): void {
    this.#entries.delete(keyOf(worker));
  }

  /** Called when the demand's own contract changes. */
  clear(): void {
    this.#entries.clear();
  }

  /** The workers that were refused recently. */
  recent(nowMs: number): Mismatch[] {
    return [...this.#entries.values()]
      .filter(({ refusedAtMs }) => nowMs - refusedAtMs < reportedForMs)
      .map(({ mismatch }) => mismatch);
  }
}

function keyOf({ nodeId, capability }: Pick<Mismatch, "nodeId" | "capability">): string {
  return `${nodeId}/${capability}`;
}
