/**
 * Our resources in the caches: read once, when they come, and kept as text, since
 * thousands of them are seldom looked at. What is asked of all of them at once stands beside it.
 */
import { createHash } from "node:crypto";
import type { SharedMemory } from "../injection/index.ts";
import { routeOf } from "../reconcile/index.ts";
import {
  type ApiObject,
  type ObjectMeta,
  type ResourceType,
  resourceType,
} from "../kubernetes/index.ts";
import {
  apiGroup,
  apiVersion,
  type Capability,
  type CapabilityStatus,
  type Contract,
  type Demand,
  type DemandStatus,
  type FieldRefusal,
  type ReadStored,
  type ReliefPodOptions,
  type Selector,
  type SessionTier,
  type SessionTierStatus,
  type Stored,
  type StoredCapability,
  type StoredDemand,
  type StoredKind,
  storedKinds,
  type StoredMetadata,
} from "../../resources/index.ts";
import { targetOf, type TargetPlace } from "./scale-client.ts";
import { Serialized, StringPool } from "./serialized.ts";
import { slimMetadata } from "./slim-metadata.ts";

/** Metadata of a stored resource, as both rooms know them. */
export type CachedMetadata = ObjectMeta &
  Omit<StoredMetadata, "creationTimestamp" | "deletionTimestamp">;

/** A resource of ours; what it was read from is dropped. */
export interface CachedResource<
  Kind extends string,
  Resource extends { readonly spec: unknown },
  Status,
> extends ApiObject {
  readonly kind: Kind;
  readonly metadata: CachedMetadata;
  /** Absent only before the cache took it in. */
  readonly kept?: KeptSpec<Resource["spec"]>;
  /** The status that it showed. */
  readonly shown?: Serialized<Status> | undefined;
}

/** A Demand in the cache. */
export type CachedDemand = CachedResource<"Demand", Demand, DemandStatus>;

/** A Capability in the cache. */
export type CachedCapability = CachedResource<"Capability", Capability, CapabilityStatus>;

/** A SessionTier in the cache. */
export type CachedTier = CachedResource<"SessionTier", SessionTier, SessionTierStatus>;

/** A resource of ours, as far as nobody asks of which kind. */
export interface CachedAny {
  readonly metadata: CachedMetadata;
  readonly kept?: Pick<KeptSpec<unknown>, "facts">;
}

/** A spec, or what is wrong with it. */
type Judged<Spec> =
  | { readonly ok: true; readonly spec: Spec }
  | { readonly ok: false; readonly refusals: readonly FieldRefusal[] };

/**
 * A spec, shared by the versions of an object that have the same. Of descriptors that stand in it,
 * `contract.schema.descriptorSet` is the SHA-256 in hex: they are read when they are needed.
 */
export interface KeptSpec<Spec> {
  readonly judged: Serialized<Judged<Spec>>;
  /** Undefined: it cannot be read. */
  readonly facts: SpecFacts | undefined;
}

/** Who keeps the sessions of a SessionTier; `hashSeed` as its author wrote it. */
interface ReliefFacts extends SharedMemory {
  readonly hashSeed: string | undefined;
  readonly minReplicas: number;
  readonly maxReplicas: number;
  readonly podOptions: ReliefPodOptions | undefined;
}

/** What is asked of many specs at once. */
export interface SpecFacts {
  readonly selector: Selector;
  /** Of what has a contract. */
  readonly route?: string;
  /** `namespace/name` of the ConfigMap that the contract refers to. */
  readonly contractMap?: string | undefined;
  /** `namespace/kind/name` of what is scaled. */
  readonly scaleTarget?: string | undefined;
  /** Of a Demand. */
  readonly desiredProviders?: number;
  /** Of a Demand: the providers that one queue admits. */
  readonly maxProviders?: number;
  /** Of a Demand: what one queue may hold. */
  readonly maxItems?: number;
  /** Of a SessionTier whose pods share their sessions. */
  readonly relief?: ReliefFacts;
}

const ours = { group: apiGroup, version: "v1alpha1", namespaced: true } as const;

/** Where Demands live. */
export const demands: ResourceType<CachedDemand> = resourceType<CachedDemand>({
  ...ours,
  plural: "demands",
  kind: "Demand",
});

/** Where Capabilities live. */
export const capabilities: ResourceType<CachedCapability> = resourceType<CachedCapability>({
  ...ours,
  plural: "capabilities",
  kind: "Capability",
});

/** Where SessionTiers live. */
export const sessionTiers: ResourceType<CachedTier> = resourceType<CachedTier>({
  ...ours,
  plural: "sessiontiers",
  kind: "SessionTier",
});

const noWords: CachedMetadata["labels"] = {};

/** Namespaces, routes and ConfigMaps. */
const strings = new StringPool();

/** Metadata with the texts of the version before, where they are the same by their nature. */
class KeptMetadata implements CachedMetadata {
  readonly name: string;
  readonly namespace: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly generation: number;
  readonly labels = noWords;
  readonly annotations: CachedMetadata["annotations"];
  readonly creationTimestamp?: string;
  readonly deletionTimestamp?: string;

  constructor(metadata: StoredMetadata, known: CachedMetadata | undefined) {
    const same = known?.uid === metadata.uid ? known : undefined;
    const { annotations, creationTimestamp, deletionTimestamp } = metadata;
    this.name = same?.name ?? metadata.name;
    this.namespace = same?.namespace ?? strings.intern(metadata.namespace);
    this.uid = same?.uid ?? metadata.uid;
    this.resourceVersion = metadata.resourceVersion;
    this.generation = metadata.generation;
    this.annotations = Object.keys(annotations).length === 0 ? noWords : annotations;
    const madeAt = same?.creationTimestamp ?? creationTimestamp;
    if (madeAt !== undefined) this.creationTimestamp = madeAt;
    if (deletionTimestamp !== undefined) this.deletionTimestamp = deletionTimestamp;
  }
}

/** A resource as the API server gave it. */
type Incoming<Cached> = Cached & { readonly status?: unknown };

/**
 * Makes what keeps of the resources of a kind what is read of them. It is given an object and the
 * version that is kept by now.
 * @param factsOf what is asked of a spec that can be read.
 * @param slimSpec keeps of a spec what is read of it.
 */
function keeper<Kind extends string, Resource extends { readonly spec: unknown }, Status>(
  { kind, read, readStatus }: StoredKind<Kind, Resource, Status>,
  factsOf: (resource: Stored<Resource, Status> & { readonly kind: Kind }) => SpecFacts,
  slimSpec: (spec: Resource["spec"]) => Resource["spec"],
) {
  type Cached = CachedResource<Kind, Resource, Status>;
  return (object: Incoming<Cached>, known?: Cached): Cached => {
    const metadata = slimMetadata(object.metadata);
    if (known?.kept !== undefined && isSameSpec(metadata, known)) {
      const shown = serializedStatus(readStatus(object.status), known?.shown);
      return { kind, metadata: nextMetadata(metadata, known), kept: known.kept, shown };
    }
    const found = read({ ...object, apiVersion, kind, metadata });
    const facts = found.ok ? factsOf(found.resource) : undefined;
    const judged: Judged<Resource["spec"]> = found.ok
      ? { ok: true, spec: slimSpec(found.resource.spec) }
      : { ok: false, refusals: found.refusals };
    const spec = Serialized.of(judged, known?.kept?.judged);
    const kept = known?.kept?.judged === spec ? known.kept : { judged: spec, facts };
    const shown = serializedStatus(found.resource.status, known?.shown);
    const keptMetadata = new KeptMetadata(found.resource.metadata, known?.metadata);
    return { kind, metadata: keptMetadata, kept, shown };
  };
}

/** Keeps a Demand. */
export const keepDemand = keeper(
  storedKinds.Demand,
  (resource) => ({
    ...contractFacts(resource),
    desiredProviders: resource.spec.desiredProviders,
    maxProviders: resource.spec.maxProviders,
    maxItems: resource.spec.queue.maxItems,
  }),
  (spec) => ({ ...spec, contract: slimContract(spec.contract) }),
);

/** Keeps a Capability. */
export const keepCapability = keeper(
  storedKinds.Capability,
  (resource) => {
    const target = targetOf(resource);
    const scaleTarget = target && strings.intern(scaleTargetOf(target));
    return { ...contractFacts(resource), scaleTarget };
  },
  (spec) => ({ ...spec, contract: slimContract(spec.contract) }),
);

/** Keeps a SessionTier. */
export const keepTier = keeper(
  storedKinds.SessionTier,
  ({ spec }) => ({
    selector: spec.front.selector,
    ...(spec.relief === undefined
      ? {}
      : {
          relief: {
            hashSeed: spec.table.hashSeed,
            ...spec.relief.expansion,
            storage: spec.relief.aging?.storage,
            isElsewhere: spec.relief.valkey !== undefined,
            podOptions: spec.relief.pods,
          },
        }),
  }),
  (spec) => spec,
);

function slimContract(contract: Contract): Contract {
  if ("json" in contract) return contract;
  const { descriptorSet } = contract.schema;
  if (descriptorSet === undefined) return contract;
  const hash = createHash("sha256").update(Buffer.from(descriptorSet, "base64")).digest("hex");
  return { ...contract, schema: { descriptorSet: hash } };
}

/** A generation has one spec: a version of the one that is kept is not read again. */
function isSameSpec(
  { uid, generation }: ObjectMeta,
  known: { readonly metadata: CachedMetadata },
): boolean {
  return known.metadata.uid === uid && known.metadata.generation === generation;
}

function nextMetadata(metadata: ObjectMeta, known: { readonly metadata: CachedMetadata }) {
  const { resourceVersion = "", annotations = noWords } = metadata;
  // What does not change is taken of the version before; an end that is set once stays set.
  const next = { ...known.metadata, ...metadata, resourceVersion, annotations };
  return new KeptMetadata(next, known.metadata);
}

function serializedStatus<Status>(
  status: Status | undefined,
  previous: Serialized<Status> | undefined,
): Serialized<Status> | undefined {
  return status === undefined ? undefined : Serialized.of(status, previous);
}

function contractFacts(
  resource: Pick<StoredDemand | StoredCapability, "metadata" | "spec">,
): SpecFacts {
  const { metadata, spec } = resource;
  const configMapRef = "json" in spec.contract ? undefined : spec.contract.schema.configMapRef;
  return {
    selector: spec.selector,
    route: strings.intern(routeOf(resource)),
    contractMap: configMapRef && strings.intern(`${metadata.namespace}/${configMapRef.name}`),
  };
}

/** A resource as it was read when it came, made anew with each call. */
export function readOf<Kind extends string, Resource extends { readonly spec: unknown }, Status>({
  kind,
  metadata,
  kept,
  shown,
}: CachedResource<Kind, Resource, Status>): ReadStored<
  Stored<Resource, Status> & { readonly kind: Kind }
> {
  if (kept === undefined) throw new Error(`${metadata.name} was not read`);
  const around = { kind, metadata, status: shown?.read() };
  const judged = kept.judged.read();
  return judged.ok
    ? { ok: true, resource: { ...around, spec: judged.spec } }
    : { ok: false, resource: around, refusals: judged.refusals };
}

/** The index value of a target. */
export function scaleTargetOf({ namespace, kind, name }: TargetPlace): string {
  return `${namespace}/${kind}/${name}`;
}
