import { hash } from "node:crypto";
import { reliefObjects, type InjectionSettings, reliefSetName } from "../injection/index.ts";
import { annotations, fieldManagers, labels } from "../manifests/index.ts";
import { nextRing, type ReliefPod, type Ring } from "../reconcile/index.ts";
import {
  type ApiClient,
  ApiError,
  type ApiObject,
  type ReconcileResult,
  resourceType,
  type ResourceType,
  type ScopedCache,
} from "../kubernetes/index.ts";
import type { StoredMetadata } from "../../resources/index.ts";
import type { CachedTier } from "./cached-resource.ts";
import type { NamespaceQuota } from "./quota/namespace-quota.ts";
import { slimMetadata } from "./slim-metadata.ts";

const statefulSets: ResourceType = resourceType({
  group: "apps",
  version: "v1",
  plural: "statefulsets",
  kind: "StatefulSet",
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
      const reliefLabel = { [labels.relief]: metadata.labels?.[labels.relief] ?? "" };
      const ring = parseRing(metadata.annotations?.[annotations.ring] ?? "");
      return { metadata: { ...slimMetadata(metadata), labels: reliefLabel }, ring };
    },
  };
  return quota.cache<CachedReliefSet>(options);
}

/** The annotation has the ring's numbers in the order of its fields. */
function formatRing({ epoch, members, next, pods }: Ring): string {
  return [epoch, members, next, pods].join(" ");
}

function parseRing(text: string): Ring | undefined {
  const found = /^(\d{1,15}) (\d{1,2}) (\d{1,2}) (\d{1,2})$/.exec(text)?.map(Number);
  if (found === undefined) return undefined;
  const [, epoch = 0, members = 0, next = 0, pods = 0] = found;
  return Math.min(members, next) === 0 || pods < Math.max(members, next)
    ? undefined
    : { epoch, members, next, pods };
}

export interface ReliefSetsComponents {
  /** A guarded client, so that only the leader writes. */
  readonly client: ApiClient;
  readonly cluster: {
    readonly reliefSets: ScopedCache<CachedReliefSet>;
    reliefPodsOf(tier: StoredMetadata): ReliefPod[];
    nowMs(): number;
  };
  /** The settings for all sidecars. Undefined until they are loaded. */
  readonly settings: () => InjectionSettings | undefined;
}

/** The requeue delay while the settings are missing. */
const settingsRetryMs = 1_000;
/** The requeue delay after a conflict, so that the cache can catch up with the last write. */
const cacheRetryMs = 250;

/** What was last applied for a tier. */
interface Written {
  /** A digest, because the objects have 4 KiB that the namespace's quota does not count. */
  readonly digest: string;
  readonly generation: number | undefined;
}

/** Applies the StatefulSet and the PodDisruptionBudget of a tier's relief pods when they differ. */
export class ReliefSets {
  readonly #components: ReliefSetsComponents;
  /** By uid of the tier. */
  readonly #written = new Map<string, Written>();
  /** When each tier last grew, by its uid. */
  readonly #grownAtMs = new Map<string, number>();

  constructor(components: ReliefSetsComponents) {
    this.#components = components;
  }

  /** @throws {ApiError} if a write fails. */
  async reconcile({ metadata, cachedSpec }: CachedTier): Promise<ReconcileResult> {
    const { client, cluster } = this.#components;
    const settings = this.#components.settings();
    if ((settings?.["trustBundle"] ?? "") === "") return { requeueAfterMs: settingsRetryMs };
    const { namespace, name, uid } = metadata;
    const relief = cachedSpec?.summary?.relief;
    if (relief === undefined) return {};
    const existing = cluster.reliefSets.get(`${namespace}/${reliefSetName(metadata)}`);
    const reliefPods = cluster.reliefPodsOf(metadata);
    const nowMs = cluster.nowMs();
    const grownAtMs = this.#grownAtMs.get(uid) ?? -Infinity;
    const ring = nextRing(existing?.ring, { ...relief, reliefPods, nowMs, grownAtMs });
    if (ring.pods > (existing?.ring?.pods ?? Infinity)) this.#grownAtMs.set(uid, nowMs);
    const { memory, storage, isExternal, podOptions } = relief;
    const sizing = { memory, storage, isExternal, pods: ring.pods, ring: formatRing(ring) };
    const tier = { namespace, name, uid, podOptions, ...sizing };
    const [set, budget] = reliefObjects(tier, settings ?? {});
    const digest = hash("sha256", JSON.stringify([set, budget]), "base64");
    const written = this.#written.get(uid);
    const isUnchanged =
      existing !== undefined && existing.metadata.generation === written?.generation;
    if (written?.digest === digest && isUnchanged) return {};
    const applyOptions = { fieldManager: fieldManagers.relief, force: true };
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

  /** Forgets a deleted tier. Kubernetes garbage-collects the objects that it owns. */
  forget({ uid }: StoredMetadata): void {
    this.#written.delete(uid);
    this.#grownAtMs.delete(uid);
  }
}
