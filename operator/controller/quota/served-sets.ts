/**
 * The descriptor sets sent to sidecars with the resources of one kind. They stay in memory for as
 * long as they are served, so each namespace has a limit.
 */
import type { DescriptorSetBytes } from "../../control/index.ts";
import type { NamespaceQuota } from "./namespace-quota.ts";

/** The total size of the distinct descriptor sets of one kind in one namespace. */
export const maxServedBytes = 16 * 1_024 * 1_024;

interface NamespaceSets {
  /** By hash. */
  readonly all: Map<string, { readonly set: DescriptorSetBytes; users: number }>;
  bytes: number;
}

/** Shares equal descriptor sets within a namespace, and charges each to its quota once. */
export class ServedSets {
  readonly #namespaces = new Map<string, NamespaceSets>();
  readonly #quota: Pick<NamespaceQuota, "charge">;

  constructor(quota: Pick<NamespaceQuota, "charge">) {
    this.#quota = quota;
  }

  /** Whether one more resource may be served with a set. */
  hasCapacityFor(
    namespace: string,
    { hash, sizeBytes }: { readonly hash: string; readonly sizeBytes: number },
  ): boolean {
    const { all, bytes } = this.#setsOf(namespace);
    return all.has(hash) || bytes + sizeBytes <= maxServedBytes;
  }

  /** The set of this hash, if a resource of the namespace is served with it. */
  setOf(namespace: string, hash: string): DescriptorSetBytes | undefined {
    return this.#setsOf(namespace).all.get(hash)?.set;
  }

  /** Adds a reference to a set, and returns the instance that all its resources share. */
  add(namespace: string, set: DescriptorSetBytes): DescriptorSetBytes {
    const sets = this.#setsOf(namespace);
    const known = sets.all.get(set.hash);
    if (known !== undefined) {
      known.users += 1;
      return known.set;
    }
    sets.all.set(set.hash, { set, users: 1 });
    sets.bytes += set.content.length;
    this.#namespaces.set(namespace, sets);
    this.#quota.charge(namespace, set.content.length);
    return set;
  }

  /** Removes a reference to a set. */
  remove(namespace: string, { hash, content }: DescriptorSetBytes): void {
    const sets = this.#setsOf(namespace);
    const known = sets.all.get(hash);
    if (known === undefined) return;
    known.users -= 1;
    if (known.users > 0) return;
    sets.all.delete(hash);
    sets.bytes -= content.length;
    this.#quota.charge(namespace, -content.length);
    if (sets.all.size === 0) this.#namespaces.delete(namespace);
  }

  #setsOf(namespace: string): NamespaceSets {
    return this.#namespaces.get(namespace) ?? { all: new Map(), bytes: 0 };
  }
}
