import type {
  DescriptorSetBytes,
  ResolvedResource,
  UnresolvedResource,
} from "../../control/index.ts";
import type { StoredMetadata } from "../../../resources/index.ts";
import type { AnyResource, CachedSpec } from "../cache/cached-resource.ts";
import type { CachedPod } from "../cache/cluster-objects.ts";
import { isGivenTo, type Selecting } from "../cache/selection.ts";
import type { NamespaceQuota } from "../quota/namespace-quota.ts";
import { ServedSets } from "../quota/served-sets.ts";

/** A reconciled resource. Its message for sidecars is built when the first pod needs it. */
interface Reconciled<Resource extends AnyResource, Desired> {
  readonly names: Pick<StoredMetadata, "uid" | "namespace" | "name" | "generation">;
  readonly spec: CachedSpec<Resource["spec"]>;
  /** Undefined if sidecars should retain what they have. */
  readonly set: DescriptorSetBytes | undefined;
  readonly invalidSchedules: readonly string[] | undefined;
  message: Desired | undefined;
}

/** Builds the message for a resource that is served, or that sidecars should retain as it is. */
export interface MessageBuilders<Resource extends AnyResource, Desired> {
  readonly served: (resource: ResolvedResource<Resource>) => Desired;
  readonly retained: (resource: UnresolvedResource<Resource>) => Desired;
}

/** Anything with a uid. */
interface Named extends Pick<Selecting, "term"> {
  readonly metadata: { readonly uid: string };
}

/** The resources of one kind, as they are served to pods. */
export class KindAssignments<Resource extends AnyResource, Desired> {
  readonly #builders: MessageBuilders<Resource, Desired>;
  /** By uid. `invalid` means that this leader has never seen a valid spec of it. */
  readonly #all = new Map<string, Reconciled<Resource, Desired> | "invalid">();
  readonly #withdrawn = new Set<string>();

  /** The descriptor sets that its resources are served with. */
  readonly served: ServedSets;

  constructor(builders: MessageBuilders<Resource, Desired>, quota: Pick<NamespaceQuota, "charge">) {
    this.#builders = builders;
    this.served = new ServedSets(quota);
  }

  /** Whether this process has served a resource. */
  serves(uid: string): boolean {
    const reconciled = this.#all.get(uid);
    return reconciled !== undefined && reconciled !== "invalid" && reconciled.set !== undefined;
  }

  /**
   * Serves a resource with these descriptors. If `set` is undefined, it is served as before, even
   * by sidecars that got it from an earlier leader. An invalid spec changes nothing.
   * @returns whether its pods need a new assignment.
   */
  update(
    {
      metadata,
      cachedSpec,
    }: { readonly metadata: StoredMetadata; readonly cachedSpec?: CachedSpec<Resource["spec"]> },
    set: DescriptorSetBytes | undefined,
    invalidSchedules?: readonly string[],
  ): boolean {
    if (cachedSpec?.summary === undefined) return false;
    const { uid, generation, namespace, name } = metadata;
    const known = this.#all.get(uid);
    const before = known === "invalid" ? undefined : known;
    if (set === undefined && before?.set !== undefined) return false;
    const same = before !== undefined && before.set?.hash === set?.hash;
    if (same && before.names.generation === generation) return false;
    const names = { uid, generation, namespace, name };
    const shared = set && this.served.add(namespace, set);
    if (before?.set !== undefined) this.served.remove(namespace, before.set);
    this.#all.set(uid, {
      names,
      spec: cachedSpec,
      set: shared,
      invalidSchedules,
      message: undefined,
    });
    return true;
  }

  /**
   * Records a resource with an invalid spec, which is served as before.
   * @returns whether all pods of its namespace need a new assignment, since any may have it.
   */
  updateInvalid(uid: string): boolean {
    if (this.#all.has(uid)) return false;
    this.#all.set(uid, "invalid");
    return true;
  }

  /** Takes a resource from its pods for good, because it is about to be deleted. */
  withdraw(uid: string): void {
    this.#withdrawn.add(uid);
  }

  /** Forgets a deleted resource. */
  forget(uid: string): void {
    this.#withdrawn.delete(uid);
    const known = this.#all.get(uid);
    if (known !== undefined && known !== "invalid" && known.set !== undefined) {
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
  forPod(
    pod: CachedPod,
    {
      selecting,
      invalid,
    }: { readonly selecting: readonly Named[]; readonly invalid: readonly Named[] },
  ) {
    const desired: Desired[] = [];
    const unreadUids: string[] = [];
    const selects = new Set(selecting);
    for (const it of [...selecting, ...invalid]) {
      const { metadata } = it;
      if (this.#withdrawn.has(metadata.uid)) continue;
      const reconciled = this.#all.get(metadata.uid);
      if (reconciled === undefined) return undefined;
      if (reconciled === "invalid") unreadUids.push(metadata.uid);
      else if (selects.has(it) || isGivenTo({ ...lastValid(reconciled), term: it.term }, pod)) {
        reconciled.message ??= this.#build(reconciled);
        desired.push(reconciled.message);
      }
    }
    return { desired, unreadUids };
  }

  #build({ names, spec, set, invalidSchedules }: Reconciled<Resource, Desired>): Desired {
    const validated = spec.validated.read();
    if (!validated.ok) throw new Error(`${names.name} was decided about and cannot be read`);
    const resource = { ...names, spec: validated.spec };
    return set === undefined
      ? this.#builders.retained(resource)
      : this.#builders.served({ ...resource, descriptorSet: set, invalidSchedules });
  }
}

function lastValid({ names, spec }: Pick<Reconciled<AnyResource, unknown>, "names" | "spec">) {
  return { metadata: names, cachedSpec: spec };
}
