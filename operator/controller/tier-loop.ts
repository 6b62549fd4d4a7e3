import { createHash } from "node:crypto";
import type { FrontReport, StuckPods } from "../reconcile/index.ts";
import type { ApiClient, ReconcileAnswer, ReconcileContext } from "../kubernetes/index.ts";
import type { SessionTier, SessionTierStatus, StoredMetadata } from "../../resources/index.ts";
import type { CachedTier } from "./cached-resource.ts";
import { type CachedPod, pods as podType, tierKeptBy } from "./cluster-objects.ts";
import type { LossGauges } from "./loss-gauges.ts";
import type { ReliefSets } from "./relief-sets.ts";
import { comeAgain, isReconcilePaused, type LoopComponents, record } from "./resource-loop.ts";
import { servedTiers, stuckPodsOf } from "./served-kinds.ts";
import { ServedLoop } from "./served-loop.ts";

export interface TierLoopComponents extends LoopComponents<SessionTier, SessionTierStatus> {
  /** A guarded client, so that only the leader writes. */
  readonly client: Pick<ApiClient, "delete">;
  readonly reliefSets: ReliefSets;
  readonly lossGauges: LossGauges;
}

/** The loop of SessionTiers. It works like that of Demands, and also manages their relief pods. */
export class TierLoop {
  readonly #components: TierLoopComponents;
  readonly #served: ServedLoop<"SessionTier", SessionTier, SessionTierStatus, FrontReport>;

  /** Digests of the participants that the pods were last sent, by uid of the tier. */
  readonly #told = new Map<string, { readonly keepers: string; readonly all: string }>();
  /** The last pod that was deleted by force, by uid of the tier. A finalizer may make it stay. */
  readonly #replaced = new Map<string, string>();

  constructor(components: TierLoopComponents) {
    this.#components = components;
    this.#served = new ServedLoop(servedTiers(components.world, components.lossGauges), components);
  }

  /** @throws {ApiError} if a request fails. The key is then retried. */
  async reconcile(key: string, context: ReconcileContext): Promise<ReconcileAnswer> {
    const { world, reliefSets } = this.#components;
    // Read the time first, so that a pod that the status does not call stuck yet causes a requeue.
    const nowMs = world.nowMs();
    const answer = await this.#served.reconcile(key, context);
    const tier = world.tiers.get(key);
    if (tier?.kept?.facts?.relief === undefined) return answer;
    this.#tellSharers(tier);
    if (isReconcilePaused(tier.metadata)) return answer;
    const { replace, changesAfterMs } = stuckPodsOf(world, tier, nowMs);
    if (replace !== undefined) await this.#replace(tier, replace);
    const kept = await reliefSets.keep(tier);
    const afterMs = [answer, kept].map((it) => it.requeueAfterMs ?? Infinity);
    return comeAgain(...afterMs, changesAfterMs);
  }

  /** Deletes a relief pod by force, so that its StatefulSet creates it again on another node. */
  async #replace(
    tier: CachedTier,
    { pod: name, uid, machine }: NonNullable<StuckPods["replace"]>,
  ): Promise<void> {
    const { client, recorder } = this.#components;
    const { namespace } = tier.metadata;
    if (this.#replaced.get(tier.metadata.uid) === uid) return;
    await client.delete(podType, { namespace, name }, { uid, gracePeriodSeconds: 0 });
    this.#replaced.set(tier.metadata.uid, uid);
    const note =
      `Deleted pod ${name} by force, because its node ${machine} had not confirmed its end a ` +
      "minute after its grace period. A new pod copies its sessions from the other relief pods.";
    record(recorder, tier, [{ type: "Warning", reason: "ReliefPodReplaced", note }]);
  }

  /**
   * Enqueues the tier's pods for a new assignment when participants join, leave or are recreated.
   */
  #tellSharers(tier: CachedTier): void {
    const { world, tellPods } = this.#components;
    const { uid, namespace } = tier.metadata;
    const pods = world.podsSelectedBy(tier);
    const keepers = pods.filter((pod) => tierKeptBy(pod) !== undefined);
    const ring = JSON.stringify(world.ringOf(tier.metadata));
    const told = { keepers: digestOf(keepers) + ring, all: digestOf(pods) + ring };
    const before = this.#told.get(uid);
    if (before?.all === told.all) return;
    this.#told.set(uid, told);
    // Fronts are not told about other fronts, so only a change of the relief pods concerns them.
    const changed = before?.keepers === told.keepers ? keepers : pods;
    const names = changed.map(({ metadata }) => metadata.name);
    tellPods(namespace, names);
  }

  /** Forgets a deleted tier. */
  forget(metadata: StoredMetadata): void {
    this.#told.delete(metadata.uid);
    this.#replaced.delete(metadata.uid);
    this.#components.lossGauges.forget(metadata);
    this.#components.reliefSets.forget(metadata);
  }
}

function digestOf(pods: readonly CachedPod[]): string {
  const uids = pods.map(({ metadata }) => metadata.uid ?? "").sort();
  return createHash("sha256").update(uids.join()).digest("base64");
}
