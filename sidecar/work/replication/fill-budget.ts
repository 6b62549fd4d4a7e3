/**
 * The budget that the large fills of all Demands of a sidecar share.
 *
 * **Problem.** In a rollout all queues of a pod need a new backup at once, and their messages share
 * one connection. If each had a window of its own, the windows would exhaust the sender's memory,
 * and confirmations would take so long that a working pod would time out.
 *
 * **Scheduling.** A large fill begins with an empty message, which the receiver confirms or
 * declines. So a pod that is dead or full takes nothing of the budget. Each receiver then gets one
 * fill at a time: one that a queue waits for, or else the shortest. Moves of a working backup come
 * last. The other fills send only heartbeats. A small fill does not wait (backup-stream.ts).
 *
 * **Progress.** Any message may wait behind the fill of another Demand. So while a fill advances
 * between two pods, no Demand treats either of them as timed out.
 *
 * Source: L. Schrage, "A Proof of the Optimality of the Shortest Remaining Processing Time
 * Discipline", 1968. Elasticsearch limits the recoveries of a node in a similar way.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { Member } from "../../terms/queue-term.ts";

/** No further message is sent while this many bytes are in flight. */
const maxInFlightBytes = { toOnePod: 1_048_576, toAll: 4_194_304 } as const;

/** No pod bears a silence this long, so older progress decides nothing. */
const progressKeptMs = 60_000;

export interface Fill {
  readonly peer: Member;
  readonly inFlightBytes: number;
  /** The lowest rank has the turn. It is Infinity if the fill has nothing to send now. */
  readonly rank: number;
}

/** One Demand of the sidecar. */
export interface FillOwner {
  /** It must give the Demand's pod the input `fillTurn`, after the present tick. */
  readonly onTurn: () => void;
}

export class FillBudget {
  readonly #fills = new Map<Fill, FillOwner>();
  readonly #progressAtMs = new Map<NodeId, number>();
  #lastSenders: readonly Fill[] = [];

  /** Replaces the large fills of a Demand, after each of its ticks and when it is closed. */
  set(demand: FillOwner, fills: readonly Fill[]): void {
    if (fills.length === 0 && this.#fills.size === 0) return;
    for (const [fill, owner] of this.#fills) {
      if (owner === demand && !fills.includes(fill)) this.#fills.delete(fill);
    }
    for (const fill of fills) this.#fills.set(fill, demand);
    const before = this.#lastSenders;
    this.#lastSenders = this.#senders();
    for (const [fill, owner] of this.#fills) {
      if (this.#lastSenders.includes(fill) && !before.includes(fill)) owner.onTurn();
    }
  }

  maySend(fill: Fill): boolean {
    return this.#senders().includes(fill);
  }

  /** Notes that the pod has sent or confirmed records of a fill. */
  progressed(nodeId: NodeId, nowMs: number): void {
    for (const [other, atMs] of this.#progressAtMs) {
      if (nowMs - atMs > progressKeptMs) this.#progressAtMs.delete(other);
    }
    this.#progressAtMs.set(nodeId, nowMs);
  }

  /** Since when a pod has been silent, given that one Demand has not heard it since `sinceMs`. */
  silentSinceMs({ nodeId }: Member, sinceMs: number): number {
    return Math.max(sinceMs, this.#progressAtMs.get(nodeId) ?? sinceMs);
  }

  #senders(): Fill[] {
    const all = [...this.#fills.keys()];
    if (inFlightBytesOf(all) >= maxInFlightBytes.toAll) return [];
    return [...Map.groupBy(all, ({ peer }) => peer.nodeId).values()]
      .filter((fills) => inFlightBytesOf(fills) < maxInFlightBytes.toOnePod)
      .map((fills) => fills.reduce((best, it) => (it.rank < best.rank ? it : best)))
      .filter(({ rank }) => rank < Infinity);
  }
}

function inFlightBytesOf(fills: readonly Fill[]): number {
  return fills.reduce((sum, { inFlightBytes }) => sum + inFlightBytes, 0);
}
