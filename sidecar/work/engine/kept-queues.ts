import type {
  Forget,
  Give,
  Item as ItemRecord,
  Records,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { type GivenItem, inQueueOrder } from "./adoption.ts";
import type { WorkPeer } from "./demand-events.ts";
import { isReceipt } from "./receipts.ts";

/**
 * A replica is dropped if its primary stays disconnected for this long without being declared
 * ended.
 */
const forgottenAfterMs = 3_600_000;
/** The maximum number of incarnations of one pod that have a replica here. A pod can crash-loop. */
const maxStarts = 10;

/** An item's record, with the number of the replica that it was sent for. */
interface KeptItem {
  readonly record: ItemRecord;
  readonly toldAtMs: number;
  readonly copy: number;
}

/** The replica of one queue. */
export interface KeptQueue {
  readonly owner: WorkPeer;
  readonly items: Map<number, KeptItem>;
  /** The highest replica number that was complete, or 0. */
  wholeCopy: number;
  /** Whether a detached receipt has ever been among the records. */
  hasReceipts: boolean;
  /** When the connection to the primary was lost. Infinity while it is connected. */
  lostAtMs: number;
}

/** The replicas that this pod holds, one for each incarnation of a primary. */
export class KeptQueues {
  readonly #queues = new Map<string, KeptQueue>();

  get size(): number {
    return this.#queues.size;
  }

  /** Whether the primary of any replica is connected. */
  get isNeeded(): boolean {
    return [...this.#queues.values()].some(({ lostAtMs }) => lostAtMs === Infinity);
  }

  /** The complete replicas. Only these can be taken over. */
  whole(): readonly KeptQueue[] {
    return [...this.#queues.values()].filter(({ wholeCopy }) => wholeCopy > 0);
  }

  get(owner: WorkPeer): KeptQueue | undefined {
    return this.#queues.get(keyOf(owner));
  }

  /** When the next replica expires. */
  nextDeadlineMs(): number {
    const lostAtMs = [...this.#queues.values()].map((queue) => queue.lostAtMs);
    return Math.min(...lostAtMs, Infinity) + forgottenAfterMs;
  }

  keep(owner: WorkPeer, { copy, records, isWhole }: Records, nowMs: number): void {
    const kept = this.get(owner) ?? this.#begin(owner);
    const { items } = kept;
    kept.lostAtMs = Infinity;
    for (const { sequence, item: record } of records) {
      if (record === undefined) items.delete(Number(sequence));
      else items.set(Number(sequence), { record, toldAtMs: nowMs, copy });
      kept.hasReceipts ||= record !== undefined && isReceipt(record);
    }
    if (!isWhole || copy <= kept.wholeCopy) return;
    kept.wholeCopy = copy;
    for (const [sequence, it] of items) if (it.copy < copy) items.delete(sequence);
  }

  #begin(owner: WorkPeer): KeptQueue {
    const starts = [...this.#queues.values()].filter((it) => it.owner.nodeId === owner.nodeId);
    const [oldest] = starts;
    if (oldest !== undefined && starts.length >= maxStarts)
      this.#queues.delete(keyOf(oldest.owner));
    const kept = { owner, items: new Map(), wholeCopy: 0, hasReceipts: false, lostAtMs: Infinity };
    this.#queues.set(keyOf(owner), kept);
    return kept;
  }

  /** Handles Forget: removes the records of all replicas up to this number. */
  forget(owner: WorkPeer, { copy: last }: Forget): void {
    const { items } = this.get(owner) ?? {};
    for (const [sequence, { copy }] of items ?? []) if (copy <= last) items?.delete(sequence);
    if (items?.size === 0) this.#queues.delete(keyOf(owner));
  }

  /**
   * Frees memory. Drops the replicas of connected primaries, which can find another backup. If
   * there are none, drops all.
   */
  drop(): void {
    const reached = [...this.#queues].filter(([, { lostAtMs }]) => lostAtMs === Infinity);
    if (reached.length === 0) this.#queues.clear();
    for (const [key] of reached) this.#queues.delete(key);
  }

  /** Records that the connection to a primary was lost. */
  lost(nodeId: NodeId, nowMs: number): void {
    for (const queue of this.#queues.values()) {
      if (queue.owner.nodeId === nodeId) queue.lostAtMs = Math.min(queue.lostAtMs, nowMs);
    }
  }

  /** Drops the replicas whose primaries have been disconnected for too long. */
  expire(nowMs: number): void {
    for (const [key, { lostAtMs }] of this.#queues) {
      if (nowMs >= lostAtMs + forgottenAfterMs) this.#queues.delete(key);
    }
  }

  /**
   * Removes a replica for a takeover.
   * @returns its items, ordered by position.
   */
  take(owner: WorkPeer, give?: Give): GivenItem[] | undefined {
    const items = this.get(owner)?.items;
    if (items === undefined) return undefined;
    this.#queues.delete(keyOf(owner));
    const running = new Map(give?.leases.map((lease) => [Number(lease.sequence), lease]));
    const given = [...items]
      .filter(([, { copy }]) => give === undefined || copy === give.copy)
      .map(([sequence, { record, toldAtMs }]) => ({
        record,
        toldAtMs,
        lease: running.get(sequence),
      }));
    return inQueueOrder(given);
  }
}

/** Identifies one incarnation of a pod. */
export function keyOf({ nodeId, incarnation }: WorkPeer): string {
  return `${nodeId}/${String(incarnation)}`;
}
