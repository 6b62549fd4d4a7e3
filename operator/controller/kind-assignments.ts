import type { DescriptorSetBytes, ResolvedResource, UnresolvedResource } from "../control/index.ts";
import type { StoredMetadata } from "../../resources/index.ts";
import type { KeptSpec } from "./cached-resource.ts";
import type { CachedPod } from "./cluster-objects.ts";
import { doesSelect } from "./pod-view.ts";
import type { Specified } from "./resource-loop.ts";
import type { NamespaceQuota } from "./quota/namespace-quota.ts";
import { ServedSets } from "./quota/served-sets.ts";

/** A reconciled resource. Its message for sidecars is built when the first pod needs it. */
interface Decided<Resource extends Specified, Desired> {
  readonly names: Pick<StoredMetadata, "uid" | "namespace" | "name" | "generation">;
  readonly spec: KeptSpec<Resource["spec"]>;
  /** Undefined if sidecars should retain what they have. */
  readonly set: DescriptorSetBytes | undefined;
  made: Desired | undefined;
}

/** Builds the message for a resource that is served, or that sidecars should retain as it is. */
export interface Making<Resource extends Specified, Desired> {
  readonly told: (resource: ResolvedResource<Resource>) => Desired;
  readonly kept: (resource: UnresolvedResource<Resource>) => Desired;
}

/** Anything with a uid. */
interface Named {
  readonly metadata: { readonly uid: string };
}

/** What is served to pods of the resources of one kind. */
export class KindAssignments<Resource extends Specified, Desired> {
  readonly #making: Making<Resource, Desired>;
  /** By uid. `invalid` means that this leader has never seen a valid spec of it. */
  readonly #all = new Map<string, Decided<Resource, Desired> | "unread">();

  /** The descriptor sets that its resources are served with. */
  readonly served: ServedSets;

  constructor(making: Making<Resource, Desired>, quota: Pick<NamespaceQuota, "charge">) {
    this.#making = making;
    this.served = new ServedSets(quota);
  }

  /** Whether this process has served a resource. */
  serves(uid: string): boolean {
    const decided = this.#all.get(uid);
    return decided !== undefined && decided !== "unread" && decided.set !== undefined;
  }

  /**
   * Serves a resource with these descriptors. If `set` is undefined, it is served as before, even
   * by sidecars that got it from an earlier leader. An invalid spec changes nothing.
   * @returns whether its pods need a new assignment.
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
   * Records a resource with an invalid spec, which is served as before.
   * @returns whether all pods of its namespace need a new assignment, since any may have it.
   */
  decideUnread(uid: string): boolean {
    if (this.#all.has(uid)) return false;
    this.#all.set(uid, "unread");
    return true;
  }

  /** Forgets a deleted resource. */
  forget(uid: string): void {
    const known = this.#all.get(uid);
    if (known !== undefined && known !== "unread" && known.set !== undefined) {
      this.served.remove(known.names.namespace, known.set);
    }
    this.#all.delete(uid);
  }

  /**
   * The resources of this kind for a pod's assignment. One that has become invalid still selects
   * the pods that its last valid spec selected.
   * @param resources.selecting the resources that select the pod.
   * @param resources.invalid the invalid resources of its namespace.
   * @returns undefined until all of them have been reconciled.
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
