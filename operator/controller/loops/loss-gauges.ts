/**
 * Mirrors the losses in statuses as metrics. They are gauges, because a counter that appears with
 * its first loss shows no increase, and would restart with each leader.
 */
import type { StoredMetadata } from "../../../resources/index.ts";
import type { Metrics } from "../../../runtime/index.ts";
import { lossMetrics } from "../metrics.ts";

type Named = Pick<StoredMetadata, "namespace" | "name" | "uid">;

/** The gauges of lost items and sessions. Only resources with a loss have a series. */
export class LossGauges {
  /** By uid of the resource. */
  readonly #lost = new Map<string, Named & { kind: "items" | "sessions"; count: number }>();

  constructor(metrics: Metrics) {
    const { items, sessions } = metrics.register(lossMetrics);
    metrics.onCollect(() => {
      items.reset();
      sessions.reset();
      for (const { kind, namespace, name, count } of this.#lost.values()) {
        if (kind === "items") items.set({ namespace, demand: name }, count);
        else sessions.set({ namespace, tier: name }, count);
      }
    });
  }

  /** Sets what a resource has lost. */
  set(kind: "items" | "sessions", { namespace, name, uid }: Named, count: number): void {
    if (count === 0) this.#lost.delete(uid);
    else this.#lost.set(uid, { namespace, name, uid, kind, count });
  }

  /** Forgets a deleted resource. */
  forget({ uid }: Named): void {
    this.#lost.delete(uid);
  }
}
