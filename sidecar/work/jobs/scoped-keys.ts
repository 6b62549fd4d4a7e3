/**
 * The indexes of keys. Every key belongs to its tenant, so two tenants that both number their
 * invoices from 1 never meet. Idempotency keys and unique keys are also scoped to a job kind, so a
 * receipt job and a shipping job with the same order number are not duplicates. Having no tenant
 * counts as one tenant, and having no kind as one kind.
 *
 * One map of joined strings would store every key twice, and could not find a key in all scopes.
 * Kinds are few, so each has a map of its own. Tenants may be as many as keys, so only a key that
 * several of them use has a map of its tenants.
 */
import { ChurnMap } from "../../../runtime/pure/collections/churn-map.ts";

/** The memory of a small map and of a kind's name. A test compares it with the heap. */
const mapOverheadBytes = 384;

/** A job, or the options of an add. */
export interface KeyScope {
  readonly tenant?: string | undefined;
  readonly kind?: string | undefined;
}

type TenantOf<V> = (value: V) => string | undefined;

/** The values of a key that two or more tenants use. */
class SharedKey<V> extends ChurnMap<string, V> {}

export class KeysByTenant<V> {
  readonly #keys = new ChurnMap<string, V | SharedKey<V>>();
  readonly #tenantOf: TenantOf<V>;
  #sharedKeys = 0;

  /** @param tenantOf must give the same result for as long as the index has the value. */
  constructor(tenantOf: TenantOf<V>) {
    this.#tenantOf = tenantOf;
  }

  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }

  /** The memory of the maps of tenants. */
  get overheadBytes(): number {
    return this.#sharedKeys * mapOverheadBytes;
  }

  get(tenant: string | undefined, key: string): V | undefined {
    const found = this.#keys.get(key);
    if (found instanceof SharedKey) return found.get(tenant ?? "");
    return found !== undefined && this.#nameOf(found) === (tenant ?? "") ? found : undefined;
  }

  /** The values that a filter selects. Without a tenant, it looks in all. */
  select({ tenant }: KeyScope, key: string): V[] {
    const found = tenant === undefined ? this.#keys.get(key) : this.get(tenant, key);
    if (found instanceof SharedKey) return [...found.values()];
    return found === undefined ? [] : [found];
  }

  set(key: string, value: V): void {
    const tenant = this.#nameOf(value);
    const found = this.#keys.get(key);
    if (found instanceof SharedKey) found.set(tenant, value);
    else if (found === undefined || this.#nameOf(found) === tenant) this.#keys.set(key, value);
    else {
      const shared = new SharedKey<V>();
      shared.set(this.#nameOf(found), found);
      shared.set(tenant, value);
      this.#keys.set(key, shared);
      this.#sharedKeys += 1;
    }
  }

  delete(tenant: string | undefined, key: string): void {
    const found = this.#keys.get(key);
    if (!(found instanceof SharedKey)) {
      if (found !== undefined && this.#nameOf(found) === (tenant ?? "")) this.#keys.delete(key);
      return;
    }
    found.delete(tenant ?? "");
    if (found.size > 1) return;
    for (const last of found.values()) this.#keys.set(key, last);
    this.#sharedKeys -= 1;
  }

  #nameOf(value: V): string {
    return this.#tenantOf(value) ?? "";
  }
}

/** Its methods do nothing without a key. */
export class KeysByTenantAndKind<V> {
  /** No inner index is empty. */
  readonly #kinds = new ChurnMap<string | undefined, KeysByTenant<V>>();
  readonly #tenantOf: TenantOf<V>;
  #innerOverheadBytes = 0;

  constructor(tenantOf: TenantOf<V>) {
    this.#tenantOf = tenantOf;
  }

  /** The memory that further kinds and shared keys cost. A program may make up ever new ones. */
  get overheadBytes(): number {
    return Math.max(0, this.#kinds.size - 1) * mapOverheadBytes + this.#innerOverheadBytes;
  }

  get({ tenant, kind }: KeyScope, key: string | undefined): V | undefined {
    return key === undefined ? undefined : this.#kinds.get(kind)?.get(tenant, key);
  }

  /** The values of a key in all kinds. Without a tenant, it looks in all of them too. */
  select(filter: KeyScope, key: string): V[] {
    return [...this.#kinds.values()].flatMap((it) => it.select(filter, key));
  }

  set({ kind }: KeyScope, key: string | undefined, value: V): void {
    if (key === undefined) return;
    const keys = this.#kinds.get(kind) ?? new KeysByTenant(this.#tenantOf);
    if (keys.isEmpty) this.#kinds.set(kind, keys);
    this.#innerOverheadBytes -= keys.overheadBytes;
    keys.set(key, value);
    this.#innerOverheadBytes += keys.overheadBytes;
  }

  delete({ tenant, kind }: KeyScope, key: string | undefined): void {
    if (key === undefined) return;
    const keys = this.#kinds.get(kind);
    if (keys === undefined) return;
    this.#innerOverheadBytes -= keys.overheadBytes;
    keys.delete(tenant, key);
    this.#innerOverheadBytes += keys.overheadBytes;
    if (keys.isEmpty) this.#kinds.delete(kind);
  }
}
