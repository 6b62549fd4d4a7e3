/** Moves relief pods between nodes, as `operator/reconcile/tier/spreading.ts` decides. */
import type { StoredMetadata } from "../../../resources/index.ts";
import {
  type ApiClient,
  ApiError,
  type ApiErrorCode,
  type ApiObject,
  type EventRecorder,
  resourceType,
} from "../../kubernetes/index.ts";
import {
  admits,
  type NodeFields,
  schedulable,
  type SchedulableNode,
} from "../../manifests/index.ts";
import { describeFailedMove, initialRing, type Move, Spreading } from "../../reconcile/index.ts";
import type { CachedTier } from "../cache/cached-resource.ts";
import type { ClusterCache } from "../cache/cluster-cache.ts";
import { recordEvents } from "./resource-loop.ts";

export interface ReliefMoverComponents {
  /** A guarded client, so that only the leader writes. */
  readonly client: Pick<ApiClient, "list" | "request">;
  readonly cluster: Pick<ClusterCache, "nowMs" | "ringOf" | "reliefPodsOf">;
  readonly recorder: Pick<EventRecorder, "record">;
}

const nodeType = resourceType<ApiObject & NodeFields>({
  group: "",
  version: "v1",
  plural: "nodes",
  kind: "Node",
  namespaced: false,
});

/** Nodes are not watched, because few tiers need them. All share one list for this long. */
const nodesTtlMs = 10_000;
/** A node has about 10 KB. */
const pageSize = 250;
/** The disruption budget allows no eviction now, or the pod has gone meanwhile. */
const postponed: readonly ApiErrorCode[] = ["TOO_MANY_REQUESTS", "CONFLICT", "NOT_FOUND"];

export class ReliefMover {
  readonly #components: ReliefMoverComponents;
  /** By uid of the tier. */
  readonly #tiers = new Map<string, Spreading>();
  #listed: { readonly nodes: Promise<SchedulableNode[]>; readonly atMs: number } | undefined;

  constructor(components: ReliefMoverComponents) {
    this.#components = components;
  }

  /** Reads a tier's relief pods from the cache. */
  observe(tier: CachedTier): Spreading {
    const { cluster, recorder } = this.#components;
    const { metadata } = tier;
    const spreading = this.#tiers.get(metadata.uid) ?? new Spreading();
    this.#tiers.set(metadata.uid, spreading);
    const before = spreading.failedMove;
    const ring = cluster.ringOf(metadata) ?? initialRing;
    spreading.observe(cluster.reliefPodsOf(metadata), ring, cluster.nowMs());
    const { failedMove } = spreading;
    if (failedMove !== undefined && failedMove !== before) {
      const note = describeFailedMove(failedMove);
      recordEvents(recorder, tier, [{ type: "Warning", reason: "ReliefPodNotMoved", note }]);
    }
    return spreading;
  }

  /** @returns when to call it again. @throws {ApiError} if a request fails. */
  async reconcile(tier: CachedTier, signal: AbortSignal): Promise<number> {
    const { cluster, recorder } = this.#components;
    const spreading = this.observe(tier);
    if (spreading.searchAtMs <= cluster.nowMs()) {
      const options = tier.cachedSpec?.summary?.relief?.podOptions;
      const nodes = (await this.#nodes()).flatMap((it) => (admits(it, options) ? it.name : []));
      // A pod may have stopped during the request.
      const move = this.observe(tier).choose(nodes, cluster.nowMs());
      if (move !== undefined && (await this.#evict(tier.metadata, move, signal))) {
        spreading.evicted(move, cluster.nowMs());
        const note = `Evicted pod ${move.pod}, because it shares ${move.nodeName} with another relief pod, and ${move.freeNodes[0] ?? ""} has fewer.`;
        recordEvents(recorder, tier, [{ type: "Normal", reason: "ReliefPodEvicted", note }]);
      }
    }
    return Math.max(0, spreading.searchAtMs - cluster.nowMs());
  }

  forget({ uid }: StoredMetadata): void {
    this.#tiers.delete(uid);
  }

  async #evict({ namespace }: StoredMetadata, { pod: name, uid }: Move, signal: AbortSignal) {
    const path = `/api/v1/namespaces/${namespace}/pods/${name}/eviction`;
    const deleteOptions = { preconditions: { uid } };
    const body = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name }, deleteOptions };
    try {
      await this.#components.client.request({ method: "POST", path, body, signal });
      return true;
    } catch (error) {
      if (error instanceof ApiError && postponed.includes(error.code)) return false;
      throw error;
    }
  }

  #nodes(): Promise<SchedulableNode[]> {
    const atMs = this.#components.cluster.nowMs();
    if (this.#listed === undefined || atMs > this.#listed.atMs + nodesTtlMs) {
      this.#listed = { nodes: this.#listNodes(), atMs };
    }
    return this.#listed.nodes;
  }

  async #listNodes(): Promise<SchedulableNode[]> {
    const nodes: SchedulableNode[] = [];
    let continueToken: string | undefined;
    do {
      const page = await this.#components.client.list(nodeType, { limit: pageSize, continueToken });
      nodes.push(...page.items.flatMap(schedulable));
      ({ continueToken } = page);
    } while (continueToken !== undefined);
    return nodes;
  }
}
