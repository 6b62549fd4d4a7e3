/**
 * Orders pods to accept no more jobs. A pod is removed as a whole, so all its Capabilities are
 * quiesced, whichever of them is scaling it in.
 */
import type { Clock } from "../../../runtime/pure/ports.ts";
import type { Sidecars } from "../ports.ts";
import type { ClusterCache } from "../cache/cluster-cache.ts";

export interface QuiesceOrdersComponents {
  readonly cluster: Pick<ClusterCache, "podOf" | "capabilityUidsOf">;
  readonly sidecars: Pick<Sidecars, "quiesce">;
  readonly clock: Clock;
}

/** An order expires after this time if the operator does not renew it. */
const ttlMs = 120_000;
/** An order is renewed after this time, and the sidecar must then confirm it again. */
const renewAfterMs = ttlMs / 2;

interface Order {
  readonly capabilityUids: readonly string[];
  readonly atMs: number;
}

/** The current quiesce orders. */
export class QuiesceOrders {
  readonly #components: QuiesceOrdersComponents;
  /** The pods that each Capability wants quiesced, by its uid. */
  readonly #requested = new Map<string, ReadonlySet<string>>();
  readonly #orders = new Map<string, Order>();

  constructor(components: QuiesceOrdersComponents) {
    this.#components = components;
  }

  /** Sets the complete list of pods that a Capability wants quiesced. */
  setQuiesced(capabilityUid: string, podUids: readonly string[]): void {
    const before = this.#requested.get(capabilityUid) ?? new Set();
    if (podUids.length === 0) this.#requested.delete(capabilityUid);
    else this.#requested.set(capabilityUid, new Set(podUids));
    for (const podUid of new Set([...before, ...podUids])) this.#syncOrder(podUid);
  }

  #syncOrder(podUid: string): void {
    const { cluster, sidecars, clock } = this.#components;
    const pod = cluster.podOf(podUid);
    const isRequested = [...this.#requested.values()].some((it) => it.has(podUid));
    if (pod === undefined || !isRequested) {
      if (this.#orders.delete(podUid) && pod !== undefined) sidecars.quiesce(podUid, [], ttlMs);
      return;
    }
    const capabilityUids = cluster.capabilityUidsOf(pod).sort();
    const order = this.#orders.get(podUid);
    const nowMs = clock.nowMs();
    const same = order?.capabilityUids.join() === capabilityUids.join();
    if (order !== undefined && same && nowMs < order.atMs + renewAfterMs) return;
    this.#orders.set(podUid, { capabilityUids, atMs: nowMs });
    sidecars.quiesce(podUid, capabilityUids, ttlMs);
  }
}
