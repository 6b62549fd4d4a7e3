/** The loop of SessionTiers: as that of Demands, and who keeps the sessions that pods share. */
import { createHash } from "node:crypto";
import type { FrontReport } from "../reconcile/index.ts";
import type { ReconcileAnswer, ReconcileContext } from "../kubernetes/index.ts";
import type { SessionTier, SessionTierStatus, StoredMetadata } from "../../resources/index.ts";
import type { CachedTier } from "./cached-resource.ts";
import { type CachedPod, tierKeptBy } from "./cluster-objects.ts";
import type { LossGauges } from "./loss-gauges.ts";
import type { ReliefSets } from "./relief-sets.ts";
import { comeAgain, isReconcilePaused, type LoopComponents } from "./resource-loop.ts";
import { servedTiers } from "./served-kinds.ts";
import { ServedLoop } from "./served-loop.ts";

/** What it works with. */
export interface TierLoopComponents extends LoopComponents<SessionTier, SessionTierStatus> {
  readonly reliefSets: ReliefSets;
  readonly lossGauges: LossGauges;
}

/** See the head of the file. */
export class TierLoop {
  readonly #components: TierLoopComponents;
  readonly #served: ServedLoop<"SessionTier", SessionTier, SessionTierStatus, FrontReport>;

  /** Which pods take part, as these were told; by uid of the tier. */
  readonly #told = new Map<string, { readonly keepers: string; readonly all: string }>();

  constructor(components: TierLoopComponents) {
    this.#components = components;
    this.#served = new ServedLoop(servedTiers(components.world, components.lossGauges), components);
  }

  /** @throws {ApiError} when the API server could not be asked; the key comes back. */
  async reconcile(key: string, context: ReconcileContext): Promise<ReconcileAnswer> {
    const { world, reliefSets } = this.#components;
    const answer = await this.#served.reconcile(key, context);
    const tier = world.tiers.get(key);
    if (tier?.kept?.facts?.relief === undefined) return answer;
    this.#tellSharers(tier);
    if (isReconcilePaused(tier.metadata)) return answer;
    const kept = await reliefSets.keep(tier);
    return comeAgain(answer.requeueAfterMs ?? Infinity, kept.requeueAfterMs ?? Infinity);
  }

  /** Whoever shares sessions is told when others come, go, or are made anew. */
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
    // Those that only use the tier are not told who else does.
    const changed = before?.keepers === told.keepers ? keepers : pods;
    const names = changed.map(({ metadata }) => metadata.name);
    tellPods(namespace, names);
  }

  /** A tier is gone. */
  forget(metadata: StoredMetadata): void {
    this.#told.delete(metadata.uid);
    this.#components.lossGauges.forget(metadata);
    this.#components.reliefSets.forget(metadata);
  }
}

function digestOf(pods: readonly CachedPod[]): string {
  const uids = pods.map(({ metadata }) => metadata.uid ?? "").sort();
  return createHash("sha256").update(uids.join()).digest("base64");
}
