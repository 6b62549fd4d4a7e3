/**
 * StatefulSets of the pods that keep sessions for a tier, with their budgets: written where they
 * are not as wanted.
 */
import { hash } from "node:crypto";
import { reliefObjects, type InjectionSettings, reliefSetName } from "../injection/index.ts";
import { annotations, fieldManagers, labels } from "../manifests/index.ts";
import { nextRing, type Ring } from "../reconcile/index.ts";
import {
  type ApiClient,
  ApiError,
  type ApiObject,
  type ReconcileAnswer,
  resourceType,
  type ResourceType,
  type ScopedCache,
} from "../kubernetes/index.ts";
import type { StoredMetadata } from "../../resources/index.ts";
import type { CachedTier } from "./cached-resource.ts";
import type { NamespaceQuota } from "./quota/namespace-quota.ts";
import { slimMetadata } from "./slim-metadata.ts";
import type { World } from "./world.ts";

const statefulSets: ResourceType = resourceType({
  ...{ group: "apps", version: "v1", plural: "statefulsets", kind: "StatefulSet" },
  namespaced: true,
});

const budgets: ResourceType = resourceType({
  ...{
    group: "policy",
    version: "v1",
    plural: "poddisruptionbudgets",
    kind: "PodDisruptionBudget",
  },
  namespaced: true,
});

/** One of them, as far as it is kept. */
export interface CachedReliefSet extends ApiObject {
  /** Undefined: it says none. */
  readonly ring?: Ring | undefined;
}

/** What of them is there. */
export function reliefSetsOf(
  quota: NamespaceQuota,
  namespaces: readonly string[],
): ScopedCache<CachedReliefSet> {
  const options = {
    resource: statefulSets,
    namespaces,
    labelSelector: labels.relief,
    transform: ({ metadata }: ApiObject): CachedReliefSet => {
      const marks = { [labels.relief]: metadata.labels?.[labels.relief] ?? "" };
      const ring = ringIn(metadata.annotations?.[annotations.ring] ?? "");
      return { metadata: { ...slimMetadata(metadata), labels: marks }, ring };
    },
  };
  return quota.cache<CachedReliefSet>(options);
}

/** The numbers of a ring in the order of its fields. */
function ringText({ epoch, members, next, pods }: Ring): string {
  return [epoch, members, next, pods].join(" ");
}

function ringIn(text: string): Ring | undefined {
  const found = /^(\d{1,15}) (\d{1,2}) (\d{1,2}) (\d{1,2})$/.exec(text)?.map(Number);
  if (found === undefined) return undefined;
  const [, epoch = 0, members = 0, next = 0, pods = 0] = found;
  return Math.min(members, next) === 0 || pods < Math.max(members, next)
    ? undefined
    : { epoch, members, next, pods };
}

/** What they work with. */
export interface ReliefSetsComponents {
  /** Guarded: who does not lead writes nothing. */
  readonly client: ApiClient;
  readonly world: Pick<World, "keepersOf" | "nowMs" | "reliefSets">;
  /** Of every sidecar; undefined: they are not read yet. */
  readonly settings: () => InjectionSettings | undefined;
}

/** Until the settings are there, they are looked for again after this. */
const settingsRetryMs = 1_000;
/** Until the cache has what was written last. */
const cacheRetryMs = 250;

/** What stands in the cluster since it was written. */
interface Written {
  /** Of the objects: their text has 4 KiB, which the quota of a namespace does not count. */
  readonly digest: string;
  readonly generation: number | undefined;
}

/** See the head of the file. */
export class ReliefSets {
  readonly #components: ReliefSetsComponents;
  /** By uid of the tier. */
  readonly #written = new Map<string, Written>();
  /** When a tier was to have more pods last; by its uid. */
  readonly #grownAtMs = new Map<string, number>();

  constructor(components: ReliefSetsComponents) {
    this.#components = components;
  }

  /** @throws {ApiError} when they could not be written. */
  async keep({ metadata, kept }: CachedTier): Promise<ReconcileAnswer> {
    const { client, world } = this.#components;
    const settings = this.#components.settings();
    if ((settings?.["trustBundle"] ?? "") === "") return { requeueAfterMs: settingsRetryMs };
    const { namespace, name, uid } = metadata;
    const relief = kept?.facts?.relief;
    if (relief === undefined) return {};
    const there = world.reliefSets.get(`${namespace}/${reliefSetName(metadata)}`);
    const keepers = world.keepersOf(metadata);
    const nowMs = world.nowMs();
    const grownAtMs = this.#grownAtMs.get(uid) ?? -Infinity;
    const ring = nextRing(there?.ring, { ...relief, keepers, nowMs, grownAtMs });
    if (ring.pods > (there?.ring?.pods ?? Infinity)) this.#grownAtMs.set(uid, nowMs);
    const { memory, storage, isElsewhere, podOptions } = relief;
    const made = { memory, storage, isElsewhere, pods: ring.pods, ring: ringText(ring) };
    const tier = { namespace, name, uid, podOptions, ...made };
    const [set, budget] = reliefObjects(tier, settings ?? {});
    const digest = hash("sha256", JSON.stringify([set, budget]), "base64");
    const written = this.#written.get(uid);
    const isThere = there !== undefined && there.metadata.generation === written?.generation;
    if (written?.digest === digest && isThere) return {};
    const mark = { fieldManager: fieldManagers.relief, force: true };
    await client.apply(budgets, budget, mark);
    // An epoch that follows from an old one may not take the place of a newer one.
    const { resourceVersion } = there?.metadata ?? {};
    const based = { ...set, metadata: { ...set.metadata, resourceVersion } };
    try {
      const applied = await client.apply(statefulSets, based, mark);
      this.#written.set(uid, { digest, generation: applied.metadata.generation });
    } catch (error) {
      if (!(error instanceof ApiError) || error.code !== "CONFLICT") throw error;
      return { requeueAfterMs: cacheRetryMs };
    }
    return {};
  }

  /** A tier is gone, and the cluster takes what belongs to it. */
  forget({ uid }: StoredMetadata): void {
    this.#written.delete(uid);
    this.#grownAtMs.delete(uid);
  }
}
