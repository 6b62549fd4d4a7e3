/**
 * Mirrors the losses in statuses as metrics. They are gauges, because a counter that appears with
 * its first loss shows no increase, and would restart with each leader.
 */
import type { StoredMetadata } from "../../../resources/index.ts";
import type { Metrics } from "../../../runtime/index.ts";
import { lossMetrics } from "../metrics.ts";

type Named = Pick<StoredMetadata, "namespace" | "name" | "uid">;

const kinds = ["jobs", "sessions", "nodeLost", "backlogTooLarge"] as const;
type Kind = (typeof kinds)[number];

/** The gauges of losses, and of the risk of one. Only the affected resources have a series. */
export class LossGauges {
  /** By the kind of loss and the uid of the resource. */
  readonly #lost = new Map<string, Named & { kind: Kind; count: number }>();

  constructor(metrics: Metrics) {
    const gauges = metrics.register(lossMetrics);
    metrics.onCollect(() => {
      for (const kind of kinds) gauges[kind].reset();
      for (const { kind, namespace, name, count } of this.#lost.values()) {
        if (kind === "sessions") gauges.sessions.set({ namespace, tier: name }, count);
        else gauges[kind].set({ namespace, demand: name }, count);
      }
    });
  }

  /** Sets what a resource has lost. */
  set(kind: Kind, { namespace, name, uid }: Named, count: number): void {
    if (count === 0) this.#lost.delete(`${kind}/${uid}`);
    else this.#lost.set(`${kind}/${uid}`, { namespace, name, uid, kind, count });
  }

  /** Forgets a deleted resource. */
  forget({ uid }: Named): void {
    for (const kind of kinds) this.#lost.delete(`${kind}/${uid}`);
  }
}
