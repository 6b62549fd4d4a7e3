/**
 * An index of idempotency keys or unique keys. Both are scoped to a job kind, so a receipt job and
 * a shipping job with the same order number as their key are not duplicates. Having no kind counts
 * as one kind.
 *
 * Each kind has a map of its own. One map of joined strings would store every key twice, and could
 * not find a key in all kinds.
 */
import { ChurnMap } from "../../../runtime/pure/collections/churn-map.ts";

/** The memory of a small map and of its kind's name. A test compares it with the heap. */
const kindOverheadBytes = 384;

export class KeysByKind<V> {
  /** No inner map is empty. */
  readonly #kinds = new ChurnMap<string | undefined, ChurnMap<string, V>>();

  /** The memory that further kinds cost. It matters if a program makes up ever new ones. */
  get overheadBytes(): number {
    return Math.max(0, this.#kinds.size - 1) * kindOverheadBytes;
  }

  get(kind: string | undefined, key: string | undefined): V | undefined {
    return key === undefined ? undefined : this.#kinds.get(kind)?.get(key);
  }

  /** The values of a key, one for each kind that has it. */
  inAllKinds(key: string): V[] {
    return Array.from(this.#kinds.values(), (it) => it.get(key)).filter((it) => it !== undefined);
  }

  /** Does nothing without a key. */
  set(kind: string | undefined, key: string | undefined, value: V): void {
    if (key === undefined) return;
    const keys = this.#kinds.get(kind) ?? new ChurnMap<string, V>();
    if (keys.size === 0) this.#kinds.set(kind, keys);
    keys.set(key, value);
  }

  delete(kind: string | undefined, key: string | undefined): void {
    if (key === undefined) return;
    const keys = this.#kinds.get(kind);
    if (keys?.delete(key) === true && keys.size === 0) this.#kinds.delete(kind);
  }
}
