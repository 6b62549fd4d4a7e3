/**
 * Descriptor sets that resources of one kind are served with. They are kept for as long as that, so
 * that one namespace must not fill the operator with them.
 */
import type { DescriptorSetBytes } from "../../control/index.ts";
import type { NamespaceQuota } from "./namespace-quota.ts";

/** Different descriptor sets of the resources of one kind and namespace, together. */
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
  hasRoomFor(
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

  /** A resource is served with a set. @returns the copy that all resources of the set share. */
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

  /** A resource is not served with a set any more. */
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
