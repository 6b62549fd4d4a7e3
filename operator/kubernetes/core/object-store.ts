/**
 * The objects of a cache, by key and by index. A relist is applied object by object, and the
 * objects that it did not contain are removed at its end. So the collection is never in memory
 * twice.
 */
import { keyOf, type ApiObject } from "../resource-type.ts";

/** For each index, a function that returns the values under which an object is found. */
export type Indexes<T> = Readonly<Record<string, (object: T) => readonly string[]>>;

export type StoreChange<T> =
  | { readonly type: "upserted"; readonly object: T; readonly previous: T | undefined }
  | { readonly type: "removed"; readonly object: T };

interface Stored<T> {
  readonly object: T;
  /** The replacement during or after which it was last upserted. */
  readonly round: number;
}

export class ObjectStore<T extends ApiObject> {
  readonly #objects = new Map<string, Stored<T>>();
  readonly #indexes: Indexes<T>;
  readonly #byIndex = new Map<string, Map<string, Set<string>>>();
  #round = 0;

  constructor(indexes: Indexes<T> = {}) {
    this.#indexes = indexes;
    for (const name of Object.keys(indexes)) this.#byIndex.set(name, new Map());
  }

  get size(): number {
    return this.#objects.size;
  }

  get(key: string): T | undefined {
    return this.#objects.get(key)?.object;
  }

  /** All objects, in no particular order. */
  *values(): IterableIterator<T> {
    for (const { object } of this.#objects.values()) yield object;
  }

  /**
   * The objects with a value in an index.
   * @throws {RangeError} for an index that was not declared.
   */
  byIndex(name: string, value: string): T[] {
    const index = this.#byIndex.get(name);
    if (index === undefined) {
      throw new RangeError(`no index ${name}; there is: ${[...this.#byIndex.keys()].join(", ")}`);
    }
    const found: T[] = [];
    for (const key of index.get(value) ?? []) {
      const object = this.get(key);
      if (object !== undefined) found.push(object);
    }
    return found;
  }

  /** Every object of the collection must be upserted between this call and `endReplace`. */
  beginReplace(): void {
    this.#round += 1;
  }

  /** Removes the objects that were not upserted since `beginReplace`, and returns these changes. */
  endReplace(): StoreChange<T>[] {
    const changes: StoreChange<T>[] = [];
    for (const [key, { object, round }] of [...this.#objects]) {
      if (round === this.#round) continue;
      this.#delete(key, object);
      changes.push({ type: "removed", object });
    }
    return changes;
  }

  /** Returns the change, or undefined if the store already has this version or a newer one. */
  upsert(object: T): StoreChange<T> | undefined {
    const key = keyOf(object);
    const previous = this.#objects.get(key)?.object;
    const known = previous?.metadata.resourceVersion;
    // A new uid means another object under the old name, whatever its version.
    const same = previous !== undefined && previous.metadata.uid === object.metadata.uid;
    if (same && isNotNewer(object.metadata.resourceVersion, known)) {
      this.#objects.set(key, { object: previous, round: this.#round });
      return undefined;
    }
    this.#objects.set(key, { object, round: this.#round });
    this.#reindex(key, previous, object);
    return { type: "upserted", object, previous };
  }

  /** Returns the removal with the object's last state, or undefined if nothing was removed. */
  remove(object: T): StoreChange<T> | undefined {
    const key = keyOf(object);
    const known = this.#objects.get(key)?.object;
    if (known === undefined) return undefined;
    // Ignore a late removal if a new object has taken the name since.
    const other = known.metadata.uid !== object.metadata.uid;
    if (other && isNotNewer(object.metadata.resourceVersion, known.metadata.resourceVersion)) {
      return undefined;
    }
    this.#delete(key, known);
    return { type: "removed", object };
  }

  #delete(key: string, object: T): void {
    this.#objects.delete(key);
    this.#reindex(key, object, undefined);
  }

  /** Updates the indexes. Most changes do not affect the indexed values. */
  #reindex(key: string, before: T | undefined, after: T | undefined): void {
    for (const [name, valuesOf] of Object.entries(this.#indexes)) {
      const old = before === undefined ? [] : valuesOf(before);
      const values = after === undefined ? [] : valuesOf(after);
      if (old.length === values.length && old.every((value, at) => value === values[at])) continue;
      const index = this.#byIndex.get(name);
      if (index === undefined) continue;
      for (const value of old) removeFrom(index, value, key);
      for (const value of values) addTo(index, value, key);
    }
  }
}

function addTo(index: Map<string, Set<string>>, value: string, key: string): void {
  const keys = index.get(value);
  if (keys === undefined) index.set(value, new Set([key]));
  else keys.add(key);
}

function removeFrom(index: Map<string, Set<string>>, value: string, key: string): void {
  const keys = index.get(value);
  keys?.delete(key);
  if (keys?.size === 0) index.delete(value);
}

/** Without leading zeros, numbers of any size can be compared by length and then as strings. */
const number = /^[1-9]\d*$/;

/**
 * Whether a version is certainly not newer than another, because it is equal or a smaller number.
 * False if one is missing, or if they differ and are not numbers.
 */
export function isNotNewer(version: string | undefined, than: string | undefined): boolean {
  if (version === undefined || than === undefined || version === "" || than === "") return false;
  if (version === than) return true;
  if (!number.test(version) || !number.test(than)) return false;
  return version.length === than.length ? version < than : version.length < than.length;
}
