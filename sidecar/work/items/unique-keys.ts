/**
 * Unique keys merge adds that have not run yet. The open items of a key stand in a line, of which
 * only the first can be granted. An add replaces the request of the last one, if no worker has ever
 * seen that item, and otherwise stands behind it. So a line has at most two items, unless the
 * queues of several pods were merged.
 *
 * An item that waits for a retry is not replaced. A late result of its old request would complete
 * it, and the new request would never run.
 */
import { ChurnMap } from "../../../runtime/pure/collections/churn-map.ts";
import type { Item } from "../core/item.ts";

/** However often an item is replaced, it is ready after this many delays. */
const maxDelays = 10;

/** The memory of an item's place in a line, besides its key. */
const entryOverheadBytes = 128;

export class UniqueKeys {
  /** No line is empty. */
  readonly #lines = new ChurnMap<string, readonly Item[]>();
  #sizeBytes = 0;

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** The open item of the key that runs first. */
  first(key: string | undefined): Item | undefined {
    return key === undefined ? undefined : this.#lines.get(key)?.[0];
  }

  /** The item whose request an add with this key replaces. */
  replaceable(key: string | undefined): Item | undefined {
    const last = key === undefined ? undefined : this.#lines.get(key)?.at(-1);
    return last?.acquired === 0 && last.run === 1 ? last : undefined;
  }

  join(item: Item): void {
    const key = item.uniqueKey;
    if (key === undefined) return;
    this.#lines.set(key, (this.#lines.get(key) ?? []).concat(item));
    this.#sizeBytes += entryOverheadBytes + 2 * key.length;
  }

  leave(item: Item): void {
    const key = item.uniqueKey;
    if (key === undefined) return;
    this.#sizeBytes -= entryOverheadBytes + 2 * key.length;
    const rest = this.#lines.get(key)?.filter((it) => it !== item) ?? [];
    if (rest.length === 0) this.#lines.delete(key);
    else this.#lines.set(key, rest);
  }
}

/** When an item is ready after an add with this delay has replaced its request. */
export function debouncedUntilMs(item: Item, delayMs: number, addedAtMs: number): number {
  return Math.min(addedAtMs + delayMs, item.createdAtMs + maxDelays * delayMs);
}
