/**
 * A Map with a maximum size, which evicts the entry that was set longest ago. Unlike `lru-cache`,
 * it allocates nothing in advance, reads do not change the order, and it may store undefined.
 */
export class RecentMap<K, V> extends Map<K, V> {
  readonly #maxSize: number;

  /** @param maxSize 1 or more. */
  constructor(maxSize: number) {
    super();
    this.#maxSize = maxSize;
  }

  /** Setting an existing key makes its entry the newest. */
  override set(key: K, value: V): this {
    this.delete(key);
    super.set(key, value);
    const [oldest] = this.keys();
    if (this.size > this.#maxSize && oldest !== undefined) this.delete(oldest);
    return this;
  }
}
