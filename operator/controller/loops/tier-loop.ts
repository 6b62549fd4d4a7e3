import { createHash } from "node:crypto";
import type { FrontReport, StuckPods } from "../../reconcile/index.ts";
import type { ApiClient, ReconcileResult, ReconcileContext } from "../../kubernetes/index.ts";
import type { SessionTier, SessionTierStatus, StoredMetadata } from "../../../resources/index.ts";
import { fieldManagers } from "../../manifests/index.ts";
import { type CachedTier, sessionTiers } from "../cache/cached-resource.ts";
import { type CachedPod, pods as podType, reliefTierOf } from "../cache/cluster-objects.ts";
import type { LossGauges } from "./loss-gauges.ts";
import { servedTierOf } from "../cache/pod-view.ts";
import type { Workloads } from "../cache/workloads.ts";
import { isLasting } from "./rejections.ts";
import type { ReliefMover } from "./relief-mover.ts";
import { requeue, isReconcilePaused, type LoopComponents, recordEvents } from "./resource-loop.ts";
import { servedTiers, stuckPodsOf } from "./served-kinds.ts";
import { ServedLoop } from "./served-loop.ts";

export interface TierLoopComponents extends LoopComponents<SessionTier, SessionTierStatus> {
  /** A guarded client, so that only the leader writes. */
  readonly client: Pick<ApiClient, "delete" | "patch">;
  readonly workloads: Workloads;
  readonly lossGauges: LossGauges;
  /** Undefined if the operator may not list nodes. */
  readonly mover: ReliefMover | undefined;
}

/** The loop of SessionTiers. It works like that of Demands, and also manages their own pods. */
export class TierLoop {
  readonly #components: TierLoopComponents;
  readonly #served: ServedLoop<"SessionTier", SessionTier, SessionTierStatus, FrontReport>;

  /** Digests of the participants that the pods were last sent, by uid of the tier. */
  readonly #sent = new Map<string, { readonly ofFronts: string; readonly all: string }>();
  /** The last pod that was deleted by force, by uid of the tier. A finalizer may make it stay. */
  readonly #replaced = new Map<string, string>();

  constructor(components: TierLoopComponents) {
    this.#components = components;
    this.#served = new ServedLoop(
      servedTiers(components.cluster, components.lossGauges, components.mover),
      components,
    );
  }

  /** @throws {ApiError} if a request fails. The key is then retried. */
  async reconcile(key: string, context: ReconcileContext): Promise<ReconcileResult> {
    const { cluster } = this.#components;
    // Read the time first, so that a pod that the status does not call stuck yet causes a requeue.
    const nowMs = cluster.nowMs();
    const result = await this.#served.reconcile(key, context);
    const tier = cluster.tiers.get(key);
    if (tier?.cachedSpec?.summary?.relief === undefined) return result;
    this.#updateParticipants(tier);
    if (isReconcilePaused(tier.metadata)) return result;
    try {
      return requeue(result.requeueAfterMs ?? Infinity, await this.#runPods(tier, nowMs, context));
    } finally {
      if (tier.lacksRelief === true) await this.#stateRelief(tier);
    }
  }

  /** @returns after how many ms the tier's pods need another look. */
  async #runPods(tier: CachedTier, nowMs: number, { signal }: ReconcileContext): Promise<number> {
    const { cluster, workloads, mover, recorder } = this.#components;
    const { replace, changesAfterMs } = stuckPodsOf(cluster, tier, nowMs);
    if (replace !== undefined) await this.#replace(tier, replace);
    const setResult = await workloads.reconcileTier(tier).catch((error: unknown) => {
      if (isLasting(error)) {
        const note = `The operator cannot write the pods of this tier: ${error.message}`;
        recordEvents(recorder, tier, [{ type: "Warning", reason: "WorkloadRefused", note }]);
      }
      throw error;
    });
    const searchAfterMs = (await mover?.reconcile(tier, signal)) ?? Infinity;
    return Math.min(setResult.requeueAfterMs ?? Infinity, changesAfterMs, searchAfterMs);
  }

  /** Writes the default into the spec, so that the tier stays shared after a rollback. */
  async #stateRelief({ metadata: { namespace, name, uid } }: CachedTier): Promise<void> {
    const patch = { metadata: { uid }, spec: { relief: {} } };
    const options = { type: "merge", patch, fieldManager: fieldManagers.relief } as const;
    await this.#components.client.patch(sessionTiers, { namespace, name }, options);
  }

  /** Deletes a relief pod by force, so that its StatefulSet creates it again on another node. */
  async #replace(
    tier: CachedTier,
    { pod: name, uid, nodeName }: NonNullable<StuckPods["replace"]>,
  ): Promise<void> {
    const { client, recorder } = this.#components;
    const { namespace } = tier.metadata;
    if (this.#replaced.get(tier.metadata.uid) === uid) return;
    await client.delete(podType, { namespace, name }, { uid, gracePeriodSeconds: 0 });
    this.#replaced.set(tier.metadata.uid, uid);
    const note =
      `Deleted pod ${name} by force, because its node ${nodeName} had not confirmed its end a ` +
      "minute after its grace period. A new pod copies its sessions from the other relief pods.";
    recordEvents(recorder, tier, [{ type: "Warning", reason: "ReliefPodReplaced", note }]);
  }

  /**
   * Enqueues the tier's pods for a new assignment when participants join, leave or are recreated.
   */
  #updateParticipants(tier: CachedTier): void {
    const { cluster, enqueuePods } = this.#components;
    const { uid, namespace } = tier.metadata;
    const pods = cluster.podsSelectedBy(tier);
    const reliefPods = pods.filter((pod) => reliefTierOf(pod) !== undefined);
    const { ready, running } = cluster.relayPodsOf(tier.metadata);
    const ofFronts = digestOf(reliefPods, [cluster.ringOf(tier.metadata), ready]);
    const digests = { ofFronts, all: digestOf(pods, [ofFronts, running]) };
    const before = this.#sent.get(uid);
    if (before?.all === digests.all) return;
    this.#sent.set(uid, digests);
    // Fronts are not told about other fronts, or about relays that are not ready.
    const servers = pods.filter((pod) => servedTierOf(pod) !== undefined);
    const fronts = pods.filter((pod) => servedTierOf(pod) === undefined);
    const changed = before?.ofFronts === ofFronts ? servers : [...servers, ...fronts];
    const names = changed.map(({ metadata }) => metadata.name);
    enqueuePods(namespace, names);
  }

  /** Forgets a deleted tier. */
  forget(metadata: StoredMetadata): void {
    this.#sent.delete(metadata.uid);
    this.#replaced.delete(metadata.uid);
    this.#components.lossGauges.forget(metadata);
    this.#components.workloads.forget(metadata);
    this.#components.mover?.forget(metadata);
  }
}

function digestOf(pods: readonly CachedPod[], others: readonly unknown[]): string {
  const uids = pods.map(({ metadata }) => metadata.uid ?? "").sort();
  return createHash("sha256")
    .update(JSON.stringify([uids, others]))
    .digest("base64");
}
