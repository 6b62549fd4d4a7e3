/** Copies of queues of other pods, each by the start of the pod that it is from. */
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

/** A pod that nobody says has ended, and that does not come back, is forgotten after this, ms. */
const forgottenAfterMs = 3_600_000;
/** Starts of one pod of which something is kept: it may start again as often as it likes. */
const maxStarts = 10;

/** An item, and the copy that it was told for. */
interface KeptItem {
  readonly record: ItemRecord;
  readonly toldAtMs: number;
  readonly copy: number;
}

/** The copy of one queue. */
export interface KeptQueue {
  readonly owner: WorkPeer;
  readonly items: Map<number, KeptItem>;
  /** Number of the last copy that was whole; 0: none was. */
  wholeCopy: number;
  /** Whether a detached receipt has ever been among the records. */
  hasReceipts: boolean;
  /** When the connection to its pod was lost; Infinity while there is one. */
  lostAtMs: number;
}

/** See the head of the file. */
export class KeptQueues {
  readonly #queues = new Map<string, KeptQueue>();

  get size(): number {
    return this.#queues.size;
  }

  /** Whether something is kept of a pod that can be reached. */
  get isNeeded(): boolean {
    return [...this.#queues.values()].some(({ lostAtMs }) => lostAtMs === Infinity);
  }

  /** Those that could go on here. */
  whole(): readonly KeptQueue[] {
    return [...this.#queues.values()].filter(({ wholeCopy }) => wholeCopy > 0);
  }

  get(owner: WorkPeer): KeptQueue | undefined {
    return this.#queues.get(keyOf(owner));
  }

  /** When something is forgotten that nobody asked for. */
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

  /** Copies up to this one are over. */
  forget(owner: WorkPeer, { copy: last }: Forget): void {
    const { items } = this.get(owner) ?? {};
    for (const [sequence, { copy }] of items ?? []) if (copy <= last) items?.delete(sequence);
    if (items?.size === 0) this.#queues.delete(keyOf(owner));
  }

  /** Makes room: of pods that can be reached, which have another copy made; or else of all. */
  drop(): void {
    const reached = [...this.#queues].filter(([, { lostAtMs }]) => lostAtMs === Infinity);
    if (reached.length === 0) this.#queues.clear();
    for (const [key] of reached) this.#queues.delete(key);
  }

  /** The connection to a pod was lost. */
  lost(nodeId: NodeId, nowMs: number): void {
    for (const queue of this.#queues.values()) {
      if (queue.owner.nodeId === nodeId) queue.lostAtMs = Math.min(queue.lostAtMs, nowMs);
    }
  }

  /** Forgets copies of pods that are gone. */
  expire(nowMs: number): void {
    for (const [key, { lostAtMs }] of this.#queues) {
      if (nowMs >= lostAtMs + forgottenAfterMs) this.#queues.delete(key);
    }
  }

  /** The queue goes on here. @returns its items, in the order of their positions. */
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

/** One start of a pod. */
export function keyOf({ nodeId, incarnation }: WorkPeer): string {
  return `${nodeId}/${String(incarnation)}`;
}
