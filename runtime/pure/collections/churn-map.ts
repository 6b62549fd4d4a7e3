/**
 * A Map for entries that come and go quickly. After many deletions, V8 moves a Map's entries to a
 * new backing store, and the old one retains both its entries and a pointer to the new one. Once
 * one such store is in the old generation, all its successors survive every minor collection, with
 * everything that has passed through the Map. Replacing the Map from time to time cuts that chain.
 * Source: V8, src/objects/ordered-hash-table.cc (`SetNextTable`).
 */

/** The Map is replaced after this many deletions plus twice its size, which amortizes the copy. */
const minDeletions = 1_024;

/** A subset of Map with the same order and complexity. Do not call `set` while iterating. */
export class ChurnMap<K, V> {
  #map = new Map<K, V>();
  #deletions = 0;

  get size(): number {
    return this.#map.size;
  }

  get(key: K): V | undefined {
    return this.#map.get(key);
  }

  has(key: K): boolean {
    return this.#map.has(key);
  }

  set(key: K, value: V): void {
    if (this.#deletions > minDeletions + 2 * this.#map.size) {
      this.#map = new Map(this.#map);
      this.#deletions = 0;
    }
    this.#map.set(key, value);
  }

  /** @returns false if the key was absent. */
  delete(key: K): boolean {
    const deleted = this.#map.delete(key);
    if (deleted) this.#deletions += 1;
    return deleted;
  }

  keys(): MapIterator<K> {
    return this.#map.keys();
  }

  values(): MapIterator<V> {
    return this.#map.values();
  }
}
