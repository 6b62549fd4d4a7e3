/**
 * Unique keys merge adds that have not run yet. They promise that one item of a key has a lease at
 * a time, that no request is granted after a newer one, and that the newest one is not lost.
 * A key holds within a kind, so the same string in two kinds is two keys.
 *
 * The open items of a key form a FIFO list, of which only the first can be granted. An add replaces
 * the request of the last one, unless that is leased, has a checkpoint or was redriven, and
 * otherwise stands behind it. So a list has at most two items.
 * - **Retries.** A replaced item starts afresh: its attempts and errors were those of another
 *   request. A lapsed lease is withdrawn, or its late result would complete the new request.
 * - **Two in a list.** Once the first has failed and the second is ready, the first ends as
 *   SUPERSEDED. It is retried until then, so a job that has added its next run loses no retry.
 * - **Redrive.** A grant marks the key's dead item as superseded. The mark is in the dead item's
 *   record, so it outlives the newer item. If that is cancelled before a grant, there is no mark.
 * - **Debounce.** Each add moves the start to the end of its own delay. Ten delays after the first
 *   of several adds with one delay, it moves no further. Adds whose delays keep changing end at ten
 *   times the longest. A limit from the shortest would start an item that was postponed too early.
 */
import { checkpointBytes, type Debounce, hasFailedAndWaits, type Item } from "../core/item.ts";
import { KeysByKind } from "./keys-by-kind.ts";

/** However often an item is replaced, it is ready after this many delays. */
const maxDelays = 10;

/** The memory of an item's place in a list, besides its key. */
const entryOverheadBytes = 128;

/** An item, or the options of an add. */
interface Keyed {
  readonly kind?: string | undefined;
  readonly uniqueKey?: string | undefined;
}

export class UniqueKeys {
  /** No list is empty. */
  readonly #lists = new KeysByKind<readonly Item[]>();
  /** The dead item of each key that is not superseded. */
  readonly #dead = new KeysByKind<Item>();
  /** The keys whose first item may have been overtaken since the last `takeOvertaken`. */
  readonly #changed: Keyed[] = [];
  #sizeBytes = 0;

  get sizeBytes(): number {
    return this.#sizeBytes + this.#lists.overheadBytes + this.#dead.overheadBytes;
  }

  /** The open items that have this key, of whatever kind. */
  inAllKinds(key: string): Item[] {
    return this.#lists.inAllKinds(key).flat();
  }

  /** The open item of the key that runs first. */
  first({ kind, uniqueKey }: Keyed): Item | undefined {
    return this.#lists.get(kind, uniqueKey)?.[0];
  }

  /** The open item of the key that has the newest request. */
  last({ kind, uniqueKey }: Keyed): Item | undefined {
    return this.#lists.get(kind, uniqueKey)?.at(-1);
  }

  /** The item whose request an add with this key replaces. */
  replaceable(key: Keyed): Item | undefined {
    const last = this.last(key);
    return last?.run === 1 && last.state !== "leased" && checkpointBytes(last) === 0
      ? last
      : undefined;
  }

  /** Notes that the item has begun to wait, or has become ready. */
  review(item: Item): void {
    if ((this.#lists.get(item.kind, item.uniqueKey)?.length ?? 0) > 1) this.#changed.push(item);
  }

  /** @returns an item that has failed and holds up a ready one. The caller must end it. */
  takeOvertaken(): Item | undefined {
    for (let key = this.#changed.pop(); key !== undefined; key = this.#changed.pop()) {
      const [first, second] = this.#lists.get(key.kind, key.uniqueKey) ?? [];
      if (first !== undefined && second?.state === "ready" && hasFailedAndWaits(first))
        return first;
    }
    return undefined;
  }

  /** Whether a newer request of the dead item's key has been granted, or is open. */
  hasNewer(dead: Item): boolean {
    return dead.isSuperseded || this.first(dead) !== undefined;
  }

  addDead(item: Item): void {
    if (!item.isSuperseded) this.#dead.set(item.kind, item.uniqueKey, item);
  }

  removeDead({ kind, uniqueKey, isSuperseded }: Item): void {
    if (!isSuperseded) this.#dead.delete(kind, uniqueKey);
  }

  /** Marks the dead item of a key that is being granted. @returns that item, if there is one. */
  supersedeDead({ kind, uniqueKey }: Item): Item | undefined {
    const dead = this.#dead.get(kind, uniqueKey);
    if (dead === undefined) return undefined;
    this.removeDead(dead);
    dead.isSuperseded = true;
    return dead;
  }

  join(item: Item): void {
    const key = item.uniqueKey;
    if (key === undefined) return;
    this.#lists.set(item.kind, key, (this.#lists.get(item.kind, key) ?? []).concat(item));
    this.#sizeBytes += entryOverheadBytes + 2 * key.length;
  }

  leave(item: Item): void {
    const key = item.uniqueKey;
    if (key === undefined) return;
    this.#sizeBytes -= entryOverheadBytes + 2 * key.length;
    const rest = this.#lists.get(item.kind, key)?.filter((it) => it !== item) ?? [];
    if (rest.length === 0) this.#lists.delete(item.kind, key);
    else this.#lists.set(item.kind, key, rest);
  }
}

/**
 * The delays and the start of an item after an add with a unique key. `runAt` names a time and
 * debounces nothing, so no limit applies to it.
 */
export function startAfter(
  add: { readonly addedAtMs: number; readonly delayMs: number; readonly hasRunAt: boolean },
  replaced?: Item,
): { readonly debounce: Debounce | undefined; readonly readyAtMs: number } {
  const { addedAtMs, delayMs, hasRunAt } = add;
  const before = replaced?.acquired === 0 ? replaced.debounce : undefined;
  const debounce = hasRunAt ? undefined : debounceAfter(before, delayMs, addedAtMs);
  return { debounce, readyAtMs: Math.min(addedAtMs + delayMs, latestStartMs(debounce)) };
}

/** The delays of an item after an add with this one. Undefined until an add has a delay. */
function debounceAfter(
  before: Debounce | undefined,
  delayMs: number,
  addedAtMs: number,
): Debounce | undefined {
  if (delayMs === (before?.delayMs ?? 0)) return before;
  const { longestMs = 0, firstAtMs = addedAtMs } = before ?? {};
  return { longestMs: Math.max(longestMs, delayMs), firstAtMs, delayMs, changedAtMs: addedAtMs };
}

/** The time beyond which no add postpones the item. */
function latestStartMs(debounce: Debounce | undefined): number {
  if (debounce === undefined) return Infinity;
  const { longestMs, firstAtMs, delayMs, changedAtMs } = debounce;
  return Math.min(changedAtMs + maxDelays * delayMs, firstAtMs + maxDelays * longestMs);
}
