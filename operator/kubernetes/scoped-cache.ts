/**
 * A copy of a collection in some namespaces or in every one: a watch for each namespace, or one for
 * all of them, behind the same questions. Roles in a few namespaces allow no more.
 */
import {
  type ChangeHandler,
  ResourceCache,
  type ResourceCacheComponents,
  type ResourceCacheOptions,
} from "./resource-cache.ts";
import { type ApiObject, splitKey } from "./resource-type.ts";

/** Settings of a scoped cache. */
export interface ScopedCacheOptions<T extends ApiObject>
  extends Omit<ResourceCacheOptions<T>, "namespace"> {
  /**
   * Namespaces that are followed, each once; an empty list is every one. In metrics and lines each
   * has the name of the cache and its own, such as `pods/shop`.
   */
  readonly namespaces: readonly string[];
}

/** See the head of the file. */
export class ScopedCache<T extends ApiObject> {
  /** By namespace; by "" the one of all of them. */
  readonly #byNamespace: ReadonlyMap<string, ResourceCache<T>>;
  readonly #all: readonly ResourceCache<T>[];

  /** @throws {RangeError} for options outside their bounds. */
  constructor(
    { namespaces, ...options }: ScopedCacheOptions<T>,
    components: ResourceCacheComponents,
  ) {
    const { name = options.resource.plural } = options;
    this.#byNamespace = new Map(
      namespaces.length === 0
        ? [["", new ResourceCache({ ...options, name }, components)]]
        : namespaces.map((namespace) => {
            const own = { ...options, name: `${name}/${namespace}`, namespace };
            return [namespace, new ResourceCache(own, components)];
          }),
    );
    this.#all = [...this.#byNamespace.values()];
  }

  /** Objects in it. */
  get size(): number {
    return this.#all.reduce((sum, { size }) => sum + size, 0);
  }

  /** Whether it was whole once, in each namespace. */
  get hasSynced(): boolean {
    return this.unsynced.length === 0;
  }

  /** Names of what was never whole, such as `pods/shop`. */
  get unsynced(): readonly string[] {
    return this.#all.flatMap(({ hasSynced, name }) => (hasSynced ? [] : [name]));
  }

  /**
   * Waits until it is whole.
   * @throws {ApiError} `ABORTED` when it is stopped before.
   */
  async synced(): Promise<void> {
    await Promise.all(this.#all.map((cache) => cache.synced()));
  }

  /** As `ResourceCache.reload`. */
  async reload(namespace: string): Promise<boolean> {
    const cache = this.#byNamespace.get("") ?? this.#byNamespace.get(namespace);
    return (await cache?.reload(namespace)) ?? true;
  }

  /** @returns the object of a key (`namespace/name`). Not to be changed. */
  get(key: string): T | undefined {
    const { namespace = "" } = splitKey(key);
    return (this.#byNamespace.get("") ?? this.#byNamespace.get(namespace))?.get(key);
  }

  /** @returns every object, in no order. Not to be changed. */
  list(): T[] {
    return this.#all.flatMap((cache) => cache.list());
  }

  /**
   * @returns the objects with a value in an index, in no order. Not to be changed.
   * @throws {RangeError} for an index that was not declared.
   */
  byIndex(name: string, value: string): T[] {
    const [first, ...others] = this.#all;
    const found = first?.byIndex(name, value) ?? [];
    for (const cache of others) found.push(...cache.byIndex(name, value));
    return found;
  }

  /** Adds a handler; it is told of every object that is there already, as if it had just come. */
  onChange(handler: ChangeHandler<T>): void {
    for (const cache of this.#all) cache.onChange(handler);
  }

  /** Begins to list and watch. Extra calls are harmless. */
  start(): void {
    for (const cache of this.#all) cache.start();
  }

  /** Ends its requests; no handler is called once it was called. Final. */
  async stop(): Promise<void> {
    await Promise.all(this.#all.map((cache) => cache.stop()));
  }
}
