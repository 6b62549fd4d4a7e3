/** What is told to pods of the resources of one kind. */
import type { DescriptorSetBytes, ResolvedResource, UnresolvedResource } from "../control/index.ts";
import type { StoredMetadata } from "../../resources/index.ts";
import type { KeptSpec } from "./cached-resource.ts";
import type { CachedPod } from "./cluster-objects.ts";
import { doesSelect } from "./pod-view.ts";
import type { Specified } from "./resource-loop.ts";
import type { NamespaceQuota } from "./quota/namespace-quota.ts";
import { ServedSets } from "./quota/served-sets.ts";

/** A resource was looked at. What its pods get is made when the first pod is to get it. */
interface Decided<Resource extends Specified, Desired> {
  readonly names: Pick<StoredMetadata, "uid" | "namespace" | "name" | "generation">;
  readonly spec: KeptSpec<Resource["spec"]>;
  /** Undefined: sidecars leave what they hold. */
  readonly set: DescriptorSetBytes | undefined;
  made: Desired | undefined;
}

/** How what pods get is made. */
export interface Making<Resource extends Specified, Desired> {
  readonly told: (resource: ResolvedResource<Resource>) => Desired;
  readonly kept: (resource: UnresolvedResource<Resource>) => Desired;
}

/** Anything with a uid. */
interface Named {
  readonly metadata: { readonly uid: string };
}

/** See the head of the file. */
export class KindAssignments<Resource extends Specified, Desired> {
  readonly #making: Making<Resource, Desired>;
  /** By uid; `unread`: it never could be read. */
  readonly #all = new Map<string, Decided<Resource, Desired> | "unread">();

  /** What its resources are served with. */
  readonly served: ServedSets;

  constructor(making: Making<Resource, Desired>, quota: Pick<NamespaceQuota, "charge">) {
    this.#making = making;
    this.served = new ServedSets(quota);
  }

  /** Whether this process has told a resource. */
  serves(uid: string): boolean {
    const decided = this.#all.get(uid);
    return decided !== undefined && decided !== "unread" && decided.set !== undefined;
  }

  /**
   * A resource is served with these descriptors; undefined: as before, also by sidecars that an
   * operator before this one told of it.
   * @returns whether its pods are to be told. What could not be read is told nothing.
   */
  decide(
    {
      metadata,
      kept,
    }: { readonly metadata: StoredMetadata; readonly kept?: KeptSpec<Resource["spec"]> },
    set: DescriptorSetBytes | undefined,
  ): boolean {
    if (kept?.facts === undefined) return false;
    const { uid, generation, namespace, name } = metadata;
    const known = this.#all.get(uid);
    const before = known === "unread" ? undefined : known;
    if (set === undefined && before?.set !== undefined) return false;
    const same = before !== undefined && before.set?.hash === set?.hash;
    if (same && before.names.generation === generation) return false;
    const names = { uid, generation, namespace, name };
    const shared = set && this.served.add(namespace, set);
    if (before?.set !== undefined) this.served.remove(namespace, before.set);
    this.#all.set(uid, { names, spec: kept, set: shared, made: undefined });
    return true;
  }

  /**
   * A resource whose spec cannot be read is served as before.
   * @returns whether the pods of its namespace are to be told: any of them may hold it.
   */
  decideUnread(uid: string): boolean {
    if (this.#all.has(uid)) return false;
    this.#all.set(uid, "unread");
    return true;
  }

  /** A resource is gone. */
  forget(uid: string): void {
    const known = this.#all.get(uid);
    if (known !== undefined && known !== "unread" && known.set !== undefined) {
      this.served.remove(known.names.namespace, known.set);
    }
    this.#all.delete(uid);
  }

  /**
   * What a pod is told. A resource that cannot be read any more selects whom it selected when it
   * could be.
   * @param of.selecting resources that select the pod.
   * @param of.unread those of its namespace that cannot be read.
   * @returns undefined while one of them was not looked at.
   */
  told(
    pod: CachedPod,
    {
      selecting,
      unread,
    }: { readonly selecting: readonly Named[]; readonly unread: readonly Named[] },
  ) {
    const desired: Desired[] = [];
    const unreadUids: string[] = [];
    const selects = new Set(selecting);
    for (const it of [...selecting, ...unread]) {
      const { metadata } = it;
      const decided = this.#all.get(metadata.uid);
      if (decided === undefined) return undefined;
      if (decided === "unread") unreadUids.push(metadata.uid);
      else if (selects.has(it) || doesSelect(asDecided(decided), pod)) {
        decided.made ??= this.#make(decided);
        desired.push(decided.made);
      }
    }
    return { desired, unreadUids };
  }

  #make({ names, spec, set }: Decided<Resource, Desired>): Desired {
    const judged = spec.judged.read();
    if (!judged.ok) throw new Error(`${names.name} was decided about and cannot be read`);
    const resource = { ...names, spec: judged.spec };
    return set === undefined
      ? this.#making.kept(resource)
      : this.#making.told({ ...resource, descriptorSet: set });
  }
}

function asDecided({ names, spec }: Pick<Decided<Specified, unknown>, "names" | "spec">) {
  return { metadata: names, kept: spec };
}
