/**
 * Our resources in the informer caches. Each is validated once when it arrives, and is then stored
 * as JSON, because there are thousands and most are seldom read. The few fields that indexes and
 * selectors need are stored beside it as plain values.
 */
import { createHash } from "node:crypto";
import type { ReliefStorage } from "../../injection/index.ts";
import { routeOf } from "../../reconcile/index.ts";
import {
  type ApiObject,
  type ObjectMeta,
  type ResourceType,
  resourceType,
} from "../../kubernetes/index.ts";
import {
  apiGroup,
  apiVersion,
  type Capability,
  type CapabilityStatus,
  type Contract,
  type Demand,
  type DemandStatus,
  type FieldRefusal,
  hasStandbys,
  type ReadStored,
  readStoredTerm,
  type ReliefPodOptions,
  type Selector,
  type SessionTier,
  type SessionTierStatus,
  impliedSharing,
  type Stored,
  type StoredCapability,
  type StoredDemand,
  type StoredKind,
  storedKinds,
  type StoredMetadata,
  type StoredTerm,
} from "../../../resources/index.ts";
import { targetOf, type TargetRef } from "./scale-client.ts";
import { Serialized, StringPool } from "./serialized.ts";
import { slimMetadata } from "./slim-metadata.ts";

export type AnyResource = Demand | Capability | SessionTier;

/** Metadata that satisfies the types of both `operator/kubernetes` and `resources`. */
export type CachedMetadata = ObjectMeta &
  Omit<StoredMetadata, "creationTimestamp" | "deletionTimestamp">;

/** One of our resources in a cache. The original object is not retained. */
export interface CachedResource<
  Kind extends string,
  Resource extends { readonly spec: unknown },
  Status,
> extends ApiObject {
  readonly kind: Kind;
  readonly metadata: CachedMetadata;
  /** Absent only before the cache's transform has run. */
  readonly cachedSpec?: CachedSpec<Resource["spec"]>;
  /** The status in the API server. */
  readonly cachedStatus?: Serialized<Status> | undefined;
}

export interface CachedDemand extends CachedResource<"Demand", Demand, DemandStatus> {
  /** `status.term`. It is never in `cachedStatus`, so no ordinary status write can contain it. */
  readonly term?: StoredTerm;
}

export type CachedCapability = CachedResource<"Capability", Capability, CapabilityStatus>;

export interface CachedTier extends CachedResource<"SessionTier", SessionTier, SessionTierStatus> {
  /** Whether it is shared, although the stored spec has no `relief`. */
  readonly lacksRelief?: true;
}

/** A cached resource of any kind. */
export interface CachedAny {
  readonly metadata: CachedMetadata;
  readonly cachedSpec?: Pick<CachedSpec<unknown>, "summary">;
  /** Only a Demand has one. */
  readonly term?: StoredTerm;
}

/** A valid spec, or why it is invalid. */
type Validated<Spec> =
  | { readonly ok: true; readonly spec: Spec }
  | { readonly ok: false; readonly refusals: readonly FieldRefusal[] };

/**
 * A spec, shared by all versions of an object in which it is equal. An inline
 * `contract.schema.descriptorSet` is replaced by its SHA-256 in hex, and is fetched again when it
 * is needed.
 */
export interface CachedSpec<Spec> {
  readonly validated: Serialized<Validated<Spec>>;
  /** Undefined if the spec is invalid. */
  readonly summary: SpecSummary | undefined;
}

/** The relief settings of a SessionTier. `hashSeed` is as its author wrote it. */
export interface ReliefSummary extends ReliefStorage {
  readonly hashSeed: string | undefined;
  readonly minReplicas: number;
  readonly maxReplicas: number;
  readonly podOptions: ReliefPodOptions | undefined;
  /** Undefined if the tier has no `relay`. */
  readonly relayReplicas: number | undefined;
}

/** The fields that are needed of many specs at once. */
export interface SpecSummary {
  readonly selector: Selector;
  /** Only for kinds that have a contract. */
  readonly route?: string;
  /** `namespace/name` of the ConfigMap that the contract refers to. */
  readonly contractMap?: string | undefined;
  /** `namespace/kind/name` of the scale target. */
  readonly scaleTarget?: string | undefined;
  /** Only for a Demand. */
  readonly desiredProviders?: number;
  /** For a Demand, the limit of workers of one queue. */
  readonly maxProviders?: number;
  /** For a Demand, the limit of jobs in one queue. */
  readonly maxJobs?: number;
  /** For a Demand, whether its queue is in PostgreSQL. */
  readonly isInDatabase?: boolean;
  /** Only for a Demand whose workers may keep its queue. */
  readonly hasStandbys?: boolean;
  /** Only for a Demand with schedules. */
  readonly hasSchedules?: boolean;
  /** Only for a SessionTier whose pods share their sessions. */
  readonly relief?: ReliefSummary;
}

const ownApi = { group: apiGroup, version: "v1alpha1", namespaced: true } as const;

export const demands: ResourceType<CachedDemand> = resourceType<CachedDemand>({
  ...ownApi,
  plural: "demands",
  kind: "Demand",
});

export const capabilities: ResourceType<CachedCapability> = resourceType<CachedCapability>({
  ...ownApi,
  plural: "capabilities",
  kind: "Capability",
});

export const sessionTiers: ResourceType<CachedTier> = resourceType<CachedTier>({
  ...ownApi,
  plural: "sessiontiers",
  kind: "SessionTier",
});

const emptyRecord: CachedMetadata["labels"] = {};

/** Namespaces, routes and ConfigMaps. */
const strings = new StringPool();

/** Metadata that reuses the previous version's strings for the immutable fields. */
class CompactMetadata implements CachedMetadata {
  readonly name: string;
  readonly namespace: string;
  readonly uid: string;
  readonly resourceVersion: string;
  readonly generation: number;
  readonly labels = emptyRecord;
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
    this.annotations = Object.keys(annotations).length === 0 ? emptyRecord : annotations;
    const createdAt = same?.creationTimestamp ?? creationTimestamp;
    if (createdAt !== undefined) this.creationTimestamp = createdAt;
    if (deletionTimestamp !== undefined) this.deletionTimestamp = deletionTimestamp;
  }
}

/** A resource as the API server sends it. */
type Incoming<Cached> = Cached & { readonly status?: unknown };

/**
 * Creates the cache transform of a kind. It takes an object and its cached previous version.
 * @param summarize extracts the summary of a valid spec.
 * @param slimSpec drops the parts of a spec that need not be cached.
 */
function createTransform<Kind extends string, Resource extends { readonly spec: unknown }, Status>(
  { kind, read, readStatus }: StoredKind<Kind, Resource, Status>,
  summarize: (resource: Stored<Resource, Status> & { readonly kind: Kind }) => SpecSummary,
  slimSpec: (spec: Resource["spec"]) => Resource["spec"],
) {
  type Cached = CachedResource<Kind, Resource, Status>;
  return (object: Incoming<Cached>, known?: Cached): Cached => {
    const metadata = slimMetadata(object.metadata);
    if (known?.cachedSpec !== undefined && isSameSpec(metadata, known)) {
      const cachedStatus = serializedStatus(readStatus(object.status), known?.cachedStatus);
      return {
        kind,
        metadata: nextMetadata(metadata, known),
        cachedSpec: known.cachedSpec,
        cachedStatus,
      };
    }
    const found = read({ ...object, apiVersion, kind, metadata });
    const summary = found.ok ? summarize(found.resource) : undefined;
    const validated: Validated<Resource["spec"]> = found.ok
      ? { ok: true, spec: slimSpec(found.resource.spec) }
      : { ok: false, refusals: found.refusals };
    const spec = Serialized.of(validated, known?.cachedSpec?.validated);
    const cachedSpec =
      known?.cachedSpec?.validated === spec ? known.cachedSpec : { validated: spec, summary };
    const cachedStatus = serializedStatus(found.resource.status, known?.cachedStatus);
    const compactMetadata = new CompactMetadata(found.resource.metadata, known?.metadata);
    return { kind, metadata: compactMetadata, cachedSpec, cachedStatus };
  };
}

export function transformDemand(
  object: Incoming<CachedDemand>,
  known?: CachedDemand,
): CachedDemand {
  const { status } = object;
  if (typeof status !== "object" || status === null || !("term" in status)) {
    return transformWithoutTerm(object, known);
  }
  const { term: stored, ...rest } = status;
  const term = readStoredTerm(stored);
  return { ...transformWithoutTerm({ ...object, status: rest }, known), ...(term && { term }) };
}

const transformWithoutTerm = createTransform(
  storedKinds.Demand,
  (resource) => ({
    ...contractSummary(resource),
    desiredProviders: resource.spec.desiredProviders,
    maxProviders: resource.spec.maxProviders,
    maxJobs: resource.spec.queue.maxJobs,
    isInDatabase: resource.spec.store === "Postgres",
    ...(hasStandbys(resource.spec) && { hasStandbys: true }),
    ...((resource.spec.schedules?.length ?? 0) > 0 && { hasSchedules: true }),
  }),
  (spec) => ({ ...spec, contract: slimContract(spec.contract) }),
);

export const transformCapability = createTransform(
  storedKinds.Capability,
  (resource) => {
    const target = targetOf(resource);
    const scaleTarget = target && strings.intern(scaleTargetOf(target));
    return { ...contractSummary(resource), scaleTarget };
  },
  (spec) => ({ ...spec, contract: slimContract(spec.contract) }),
);

/** resources/tier/per-pod.ts explains a spec that does not say whether it is shared. */
export function transformTier(
  object: Incoming<CachedTier> & { readonly spec?: object },
  known?: CachedTier,
): CachedTier {
  const implied = impliedSharing(object);
  const spec = implied === "perPod" ? { ...object.spec, perPod: true } : object.spec;
  const stated = { ...object, spec };
  return {
    ...transformStatedTier(stated, known),
    ...(implied === "shared" && { lacksRelief: true }),
  };
}

const transformStatedTier = createTransform(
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
            isExternal: spec.relief.valkey !== undefined,
            podOptions: spec.relief.pods,
            relayReplicas: spec.relay?.replicas,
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

/** The spec is the same within a generation, so it need not be validated again. */
function isSameSpec(
  { uid, generation }: ObjectMeta,
  known: { readonly metadata: CachedMetadata },
): boolean {
  return known.metadata.uid === uid && known.metadata.generation === generation;
}

function nextMetadata(metadata: ObjectMeta, known: { readonly metadata: CachedMetadata }) {
  const { resourceVersion = "", annotations = emptyRecord } = metadata;
  // Immutable fields come from the previous version. A `deletionTimestamp` is never unset.
  const next = { ...known.metadata, ...metadata, resourceVersion, annotations };
  return new CompactMetadata(next, known.metadata);
}

function serializedStatus<Status>(
  status: Status | undefined,
  previous: Serialized<Status> | undefined,
): Serialized<Status> | undefined {
  return status === undefined ? undefined : Serialized.of(status, previous);
}

function contractSummary(
  resource: Pick<StoredDemand | StoredCapability, "metadata" | "spec">,
): SpecSummary {
  const { metadata, spec } = resource;
  const configMapRef = "json" in spec.contract ? undefined : spec.contract.schema.configMapRef;
  return {
    selector: spec.selector,
    route: strings.intern(routeOf(resource)),
    contractMap: configMapRef && strings.intern(`${metadata.namespace}/${configMapRef.name}`),
  };
}

/** Deserializes a cached resource. Each call creates new objects. */
export function readCached<
  Kind extends string,
  Resource extends { readonly spec: unknown },
  Status,
>({
  kind,
  metadata,
  cachedSpec,
  cachedStatus,
}: CachedResource<Kind, Resource, Status>): ReadStored<
  Stored<Resource, Status> & { readonly kind: Kind }
> {
  if (cachedSpec === undefined) throw new Error(`${metadata.name} was not read`);
  const common = { kind, metadata, status: cachedStatus?.read() };
  const validated = cachedSpec.validated.read();
  return validated.ok
    ? { ok: true, resource: { ...common, spec: validated.spec } }
    : { ok: false, resource: common, refusals: validated.refusals };
}

/** The value of a target in the index `scaleTarget`. */
export function scaleTargetOf({ namespace, kind, name }: TargetRef): string {
  return `${namespace}/${kind}/${name}`;
}
