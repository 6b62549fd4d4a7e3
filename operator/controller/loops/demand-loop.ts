import type { QueueReport } from "../../reconcile/index.ts";
import { ApiError, type ReconcileContext, type ReconcileResult } from "../../kubernetes/index.ts";
import type { Demand, DemandStatus, StoredMetadata } from "../../../resources/index.ts";
import type { LossGauges } from "./loss-gauges.ts";
import { isReconcilePaused, type LoopComponents, requeue } from "./resource-loop.ts";
import { servedDemands } from "./served-kinds.ts";
import { ServedLoop } from "./served-loop.ts";
import type { TermLoop } from "../terms/term-loop.ts";
import type { Workloads } from "../cache/workloads.ts";

export interface DemandLoopComponents extends LoopComponents<Demand, DemandStatus> {
  readonly workloads: Workloads;
  readonly terms: TermLoop;
  readonly lossGauges: LossGauges;
}

/** The part of an error that a condition repeats. */
const maxErrorChars = 400;

/** The loop of Demands. It also manages their dedicated pods. */
export class DemandLoop {
  readonly #components: DemandLoopComponents;
  readonly #served: ServedLoop<"Demand", Demand, DemandStatus, QueueReport>;
  /** Why the workload could not be applied, by key, while that key is being reconciled. */
  readonly #errors = new Map<string, string>();

  constructor(components: DemandLoopComponents) {
    const { cluster, lossGauges, terms } = components;
    this.#components = components;
    const kind = servedDemands(cluster, lossGauges, { terms, workloadErrors: this.#errors });
    this.#served = new ServedLoop(kind, components);
  }

  /** @throws {ApiError} if a request fails. The key is then retried. */
  async reconcile(key: string, context: ReconcileContext): Promise<ReconcileResult> {
    const { cluster, workloads } = this.#components;
    const demand = cluster.demands.get(key);
    if (
      demand?.cachedSpec?.summary?.dedicated === undefined ||
      isReconcilePaused(demand.metadata)
    ) {
      return await this.#served.reconcile(key, context);
    }
    let applied: ReconcileResult;
    try {
      applied = await workloads.reconcileDemand(demand);
    } catch (error) {
      if (error instanceof ApiError) this.#errors.set(key, error.message.slice(0, maxErrorChars));
      await this.#served.reconcile(key, context).finally(() => this.#errors.delete(key));
      throw error;
    }
    const result = await this.#served.reconcile(key, context);
    return requeue(...[applied, result].map((it) => it.requeueAfterMs ?? Infinity));
  }

  /** Forgets a deleted Demand. */
  forget(metadata: StoredMetadata): void {
    const { lossGauges, terms, workloads } = this.#components;
    lossGauges.forget(metadata);
    terms.forget(metadata.uid);
    workloads.forget(metadata);
  }
}
