/**
 * Orders pods to accept no more items. A pod is removed as a whole, so all its Capabilities are
 * quiesced, whichever of them is scaling it in.
 */
import type { Clock } from "../../runtime/pure/ports.ts";
import type { Sidecars } from "./ports.ts";
import type { World } from "./world.ts";

export interface QuiesceOrdersComponents {
  readonly world: Pick<World, "podOf" | "capabilityUidsOf">;
  readonly sidecars: Pick<Sidecars, "quiesce">;
  readonly clock: Clock;
}

/** An order expires after this time if the operator does not renew it. */
const ttlMs = 120_000;
/** An order is renewed after this time, and the sidecar must then confirm it again. */
const renewAfterMs = ttlMs / 2;

interface Given {
  readonly capabilityUids: readonly string[];
  readonly atMs: number;
}

/** The current quiesce orders. */
export class QuiesceOrders {
  readonly #components: QuiesceOrdersComponents;
  /** The pods that each Capability wants quiesced, by its uid. */
  readonly #wanted = new Map<string, ReadonlySet<string>>();
  readonly #given = new Map<string, Given>();

  constructor(components: QuiesceOrdersComponents) {
    this.#components = components;
  }

  /** Sets the complete list of pods that a Capability wants quiesced. */
  want(capabilityUid: string, podUids: readonly string[]): void {
    const before = this.#wanted.get(capabilityUid) ?? new Set();
    if (podUids.length === 0) this.#wanted.delete(capabilityUid);
    else this.#wanted.set(capabilityUid, new Set(podUids));
    for (const podUid of new Set([...before, ...podUids])) this.#give(podUid);
  }

  #give(podUid: string): void {
    const { world, sidecars, clock } = this.#components;
    const pod = world.podOf(podUid);
    const isWanted = [...this.#wanted.values()].some((it) => it.has(podUid));
    if (pod === undefined || !isWanted) {
      if (this.#given.delete(podUid) && pod !== undefined) sidecars.quiesce(podUid, [], ttlMs);
      return;
    }
    const capabilityUids = world.capabilityUidsOf(pod).sort();
    const given = this.#given.get(podUid);
    const nowMs = clock.nowMs();
    const same = given?.capabilityUids.join() === capabilityUids.join();
    if (given !== undefined && same && nowMs < given.atMs + renewAfterMs) return;
    this.#given.set(podUid, { capabilityUids, atMs: nowMs });
    sidecars.quiesce(podUid, capabilityUids, ttlMs);
  }
}
