import { hash } from "node:crypto";
import {
  type FollowedSpec,
  type InjectionSettings,
  type InterimOptions,
  interimOptionsOf,
  relayDeployment,
  relayDeploymentName,
  relayPolicies,
  reliefObjects,
  reliefSetName,
} from "../../injection/index.ts";
import { annotations, fieldManagers, labels, type Manifest } from "../../manifests/index.ts";
import { nextRing, recordedPlaces, type ReliefPod, type Ring } from "../../reconcile/index.ts";
import {
  type ApiClient,
  ApiError,
  type ApiObject,
  type ObjectMeta,
  type ReconcileResult,
  resourceType,
  type ResourceType,
  type ScopedCache,
} from "../../kubernetes/index.ts";
import type { StoredMetadata } from "../../../resources/index.ts";
import type { CachedTier, ReliefSummary } from "./cached-resource.ts";
import type { NamespaceQuota } from "../quota/namespace-quota.ts";
import { slimMetadata } from "./slim-metadata.ts";

const statefulSets: ResourceType = resourceType({
  group: "apps",
  version: "v1",
  plural: "statefulsets",
  kind: "StatefulSet",
  namespaced: true,
});

export const deployments: ResourceType = resourceType({
  group: "apps",
  version: "v1",
  plural: "deployments",
  kind: "Deployment",
  namespaced: true,
});

const networkPolicies: ResourceType = resourceType({
  group: "networking.k8s.io",
  version: "v1",
  plural: "networkpolicies",
  kind: "NetworkPolicy",
  namespaced: true,
});

const budgets: ResourceType = resourceType({
  group: "policy",
  version: "v1",
  plural: "poddisruptionbudgets",
  kind: "PodDisruptionBudget",
  namespaced: true,
});

/** The fields of a relief StatefulSet that are cached. */
export interface CachedReliefSet extends ApiObject {
  /** Undefined if its annotation is missing or invalid. */
  readonly ring?: Ring | undefined;
}

/** Creates the informer cache of relief StatefulSets. */
export function reliefSetCache(
  quota: NamespaceQuota,
  namespaces: readonly string[],
): ScopedCache<CachedReliefSet> {
  const options = {
    resource: statefulSets,
    namespaces,
    labelSelector: labels.relief,
    transform: ({ metadata }: ApiObject): CachedReliefSet => {
      const ring = parseRing(metadata.annotations?.[annotations.ring] ?? "");
      return { metadata: slimWithLabel(metadata, labels.relief), ring };
    },
  };
  return quota.cache<CachedReliefSet>(options);
}

/** Creates the informer cache of relay Deployments. Only their metadata is read. */
export function relayDeploymentCache(
  quota: NamespaceQuota,
  namespaces: readonly string[],
): ScopedCache<ApiObject> {
  return quota.cache<ApiObject>({
    resource: deployments,
    namespaces,
    labelSelector: labels.relay,
    transform: ({ metadata }) => ({ metadata: slimWithLabel(metadata, labels.relay) }),
  });
}

/** The fields of the Deployment of interim pods that are cached. */
export interface CachedInterimDeployment extends ApiObject {
  readonly spec?: { readonly template?: { readonly spec?: FollowedSpec } };
  readonly options?: InterimOptions;
  /** The uids of the Demands that own it. */
  readonly owners?: readonly string[];
}

export function interimDeploymentCache(
  quota: NamespaceQuota,
  namespaces: readonly string[],
): ScopedCache<CachedInterimDeployment> {
  return quota.cache<CachedInterimDeployment>({
    resource: deployments,
    namespaces,
    name: "interim-deployments",
    labelSelector: labels.interim,
    transform: ({ metadata, spec }) => ({
      metadata: slimMetadata(metadata),
      options: interimOptionsOf(spec?.template?.spec),
      owners: metadata.ownerReferences?.map(({ uid }) => uid) ?? [],
    }),
  });
}

function slimWithLabel(metadata: ObjectMeta, label: string): ObjectMeta {
  return { ...slimMetadata(metadata), labels: { [label]: metadata.labels?.[label] ?? "" } };
}

/**
 * The annotation has the ring's fields in their order, such as `8 3 4 4 ,, a/w,b/x,c/y,a/z`. The
 * two lists of places are left out if none is known.
 */
function formatRing(ring: Ring): string {
  const { current, next } = recordedPlaces(ring);
  const lists = [...current, ...next].some((it) => it !== "") ? [current.join(), next.join()] : [];
  return [ring.epoch, ring.members, ring.next, ring.pods, ...lists].join(" ");
}

/** There are at most 15 places, each with a zone of 63 characters and a node's name of 253. */
const ringPattern =
  /^(\d{1,15}) (\d{1,2}) (\d{1,2}) (\d{1,2})(?: ([-\w.,/]{1,4800}) ([-\w.,/]{1,4800}))?$/;

function parseRing(text: string): Ring | undefined {
  const found = ringPattern.exec(text);
  if (found === null) return undefined;
  const [, epoch = 0, members = 0, next = 0, pods = 0] = found.map(Number);
  const places = found[5]?.split(",");
  const nextPlaces = found[6]?.split(",");
  return Math.min(members, next) === 0 || pods < Math.max(members, next)
    ? undefined
    : { epoch, members, next, pods, places, nextPlaces };
}

export interface WorkloadsComponents {
  /** A guarded client, so that only the leader writes. */
  readonly client: ApiClient;
  readonly cluster: {
    readonly reliefSets: ScopedCache<CachedReliefSet>;
    readonly relayDeployments: ScopedCache<ApiObject>;
    reliefPodsOf(tier: Pick<StoredMetadata, "namespace" | "name" | "uid">): ReliefPod[];
    nowMs(): number;
  };
  /** The settings for all sidecars. Undefined until they are loaded. */
  readonly settings: () => InjectionSettings | undefined;
}

/** The requeue delay while the settings are missing. */
const settingsRetryMs = 1_000;
/** The requeue delay after a conflict, so that the cache can catch up with the last write. */
const cacheRetryMs = 250;

/** The objects last applied for one workload. */
interface Written {
  /** A digest, because the objects have 4 KiB that the namespace's quota does not count. */
  readonly digest: string;
  readonly generation: number | undefined;
}

/** The `Written` key of a tier's relay pods. Its relief pods use the uid alone. */
const relayKey = (uid: string): string => `${uid}/relay`;

const applyOptions = { fieldManager: fieldManagers.relief, force: true } as const;

/**
 * Applies the objects of relief pods and relay pods when they differ.
 *
 * Pods that trust only a replaced CA cannot talk to their successors. A rollout would stop at its
 * first pod, and replacing all at once loses data, so that is left to a person
 * (docs/operations/upgrade.md). Until then a StatefulSet gets the new template with `OnDelete`. A
 * Deployment has no such strategy, and is not changed.
 */
export class Workloads {
  readonly #components: WorkloadsComponents;
  readonly #written = new Map<string, Written>();
  /** When each tier last grew, by its uid. */
  readonly #grownAtMs = new Map<string, number>();

  constructor(components: WorkloadsComponents) {
    this.#components = components;
  }

  /** @throws {ApiError} if a write fails. */
  async reconcileTier({ metadata, cachedSpec }: CachedTier): Promise<ReconcileResult> {
    const settings = this.#components.settings();
    if (settings === undefined || (settings["trustBundle"] ?? "") === "") {
      return { requeueAfterMs: settingsRetryMs };
    }
    const relief = cachedSpec?.summary?.relief;
    if (relief === undefined) return {};
    const result = await this.#reconcileRelief(metadata, relief, settings);
    await this.#reconcileRelays(metadata, relief, settings);
    return result;
  }

  async #reconcileRelief(
    metadata: StoredMetadata,
    relief: ReliefSummary,
    settings: InjectionSettings,
  ): Promise<ReconcileResult> {
    const { client, cluster } = this.#components;
    const { namespace, name, uid } = metadata;
    const existing = cluster.reliefSets.get(`${namespace}/${reliefSetName(metadata)}`);
    const reliefPods = cluster.reliefPodsOf(metadata);
    const nowMs = cluster.nowMs();
    const grownAtMs = this.#grownAtMs.get(uid) ?? -Infinity;
    const ring = nextRing(existing?.ring, { ...relief, reliefPods, nowMs, grownAtMs });
    if (ring.pods > (existing?.ring?.pods ?? Infinity)) this.#grownAtMs.set(uid, nowMs);
    const { memory, storage, isExternal, podOptions } = relief;
    const sizing = { memory, storage, isExternal, pods: ring.pods, ring: formatRing(ring) };
    const isRolloutHeld = reliefPods.some(hasOldCa);
    const tier = { namespace, name, uid, podOptions, isRolloutHeld, ...sizing };
    const [set, budget] = reliefObjects(tier, settings);
    const digest = digestOf([set, budget]);
    if (this.#isApplied(uid, digest, existing)) return {};
    await client.apply(budgets, budget, applyOptions);
    // The write is conditional, so that an epoch from a stale cache cannot replace a newer one.
    const { resourceVersion } = existing?.metadata ?? {};
    const conditional = { ...set, metadata: { ...set.metadata, resourceVersion } };
    try {
      const applied = await client.apply(statefulSets, conditional, applyOptions);
      this.#written.set(uid, { digest, generation: applied.metadata.generation });
    } catch (error) {
      if (!(error instanceof ApiError) || error.code !== "CONFLICT") throw error;
      return { requeueAfterMs: cacheRetryMs };
    }
    return {};
  }

  async #reconcileRelays(
    { namespace, name, uid }: StoredMetadata,
    { relayReplicas: replicas, podOptions }: ReliefSummary,
    settings: InjectionSettings,
  ): Promise<void> {
    const { client, cluster } = this.#components;
    const locator = { namespace, name: relayDeploymentName({ name }) };
    const existing = cluster.relayDeployments.get(`${namespace}/${locator.name}`);
    if (replicas === undefined) {
      this.#written.delete(relayKey(uid));
      if (existing !== undefined && existing.metadata.deletionTimestamp === undefined) {
        await client.delete(deployments, locator, { uid: existing.metadata.uid });
      }
      return;
    }
    const tier = { namespace, name, uid, podOptions, replicas };
    if (existing !== undefined && cluster.reliefPodsOf(tier).some(hasOldCa)) return;
    const deployment = relayDeployment(tier, settings);
    const digest = digestOf([deployment]);
    if (this.#isApplied(relayKey(uid), digest, existing)) return;
    // Forget the last write first, so that a failure of the policies causes another attempt.
    this.#written.delete(relayKey(uid));
    const applied = await client.apply(deployments, deployment, applyOptions);
    const [budget, networkPolicy] = relayPolicies(tier, applied.metadata.uid ?? "", settings);
    await client.apply(budgets, budget, applyOptions);
    await client.apply(networkPolicies, networkPolicy, applyOptions);
    this.#written.set(relayKey(uid), { digest, generation: applied.metadata.generation });
  }

  /** Whether the same objects were applied last, and nobody has changed the workload since. */
  #isApplied(key: string, digest: string, existing: ApiObject | undefined): boolean {
    const written = this.#written.get(key);
    if (existing === undefined || written?.digest !== digest) return false;
    return existing.metadata.generation === written.generation;
  }

  /** Forgets a deleted tier. Kubernetes garbage-collects the objects that it owns. */
  forget({ uid }: StoredMetadata): void {
    this.#written.delete(uid);
    this.#written.delete(relayKey(uid));
    this.#grownAtMs.delete(uid);
  }
}

function hasOldCa({ restart }: ReliefPod): boolean {
  return restart !== undefined;
}

function digestOf(objects: readonly Manifest[]): string {
  return hash("sha256", JSON.stringify(objects), "base64");
}
