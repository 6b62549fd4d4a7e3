import {
  type ChangeHandler,
  ResourceCache,
  type ResourceCacheComponents,
  type ResourceCacheOptions,
} from "./resource-cache.ts";
import { type ApiObject, splitKey } from "./resource-type.ts";

export interface ScopedCacheOptions<T extends ApiObject>
  extends Omit<ResourceCacheOptions<T>, "namespace"> {
  /**
   * The namespaces to watch, without duplicates. An empty list means all. In metrics and logs, the
   * namespace is appended to the cache's name, as in `pods/shop`.
   */
  readonly namespaces: readonly string[];
}

/**
 * An informer cache for some namespaces or for all, with the interface of `ResourceCache`. Given a
 * list of namespaces, it watches each separately, so Roles in them are enough.
 */
export class ScopedCache<T extends ApiObject> {
  /** The key "" holds the cache of all namespaces. */
  readonly #byNamespace: ReadonlyMap<string, ResourceCache<T>>;
  readonly #all: readonly ResourceCache<T>[];

  /** @throws {RangeError} if an option is out of range. */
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

  get size(): number {
    return this.#all.reduce((sum, { size }) => sum + size, 0);
  }

  /** Whether the initial list of every namespace has completed. */
  get hasSynced(): boolean {
    return this.unsynced.length === 0;
  }

  /** The names of the caches whose initial list has not completed, such as `pods/shop`. */
  get unsynced(): readonly string[] {
    return this.#all.flatMap(({ hasSynced, name }) => (hasSynced ? [] : [name]));
  }

  /**
   * Waits for the initial lists.
   * @throws {ApiError} `ABORTED` if the cache is stopped first.
   */
  async synced(): Promise<void> {
    await Promise.all(this.#all.map((cache) => cache.synced()));
  }

  /** As `ResourceCache.reload`. */
  async reload(namespace: string): Promise<boolean> {
    const cache = this.#byNamespace.get("") ?? this.#byNamespace.get(namespace);
    return (await cache?.reload(namespace)) ?? true;
  }

  /** Looks up `namespace/name`. Do not modify the result. */
  get(key: string): T | undefined {
    const { namespace = "" } = splitKey(key);
    return (this.#byNamespace.get("") ?? this.#byNamespace.get(namespace))?.get(key);
  }

  /** All objects, in no particular order. Do not modify them. */
  list(): T[] {
    return this.#all.flatMap((cache) => cache.list());
  }

  /**
   * The objects with a value in an index, in no particular order. Do not modify them.
   * @throws {RangeError} for an index that was not declared.
   */
  byIndex(name: string, value: string): T[] {
    const [first, ...others] = this.#all;
    const found = first?.byIndex(name, value) ?? [];
    for (const cache of others) found.push(...cache.byIndex(name, value));
    return found;
  }

  /** Adds a handler, and calls it at once for every object that is already cached. */
  onChange(handler: ChangeHandler<T>): void {
    for (const cache of this.#all) cache.onChange(handler);
  }

  /** Starts to list and watch. Idempotent. */
  start(): void {
    for (const cache of this.#all) cache.start();
  }

  /** Aborts the requests for good. No handler is called after this call. */
  async stop(): Promise<void> {
    await Promise.all(this.#all.map((cache) => cache.stop()));
  }
}
