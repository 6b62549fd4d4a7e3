import type {
  Forget,
  Give,
  Item as ItemRecord,
  Records,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { type AdoptableItem, inQueueOrder } from "./adoption.ts";
import type { WorkPeer } from "./demand-events.ts";
import { isReceipt } from "./receipts.ts";

/** A replica is dropped if its primary stays disconnected for this long. */
const replicaTtlMs = 3_600_000;

/** An item's record. */
export interface ReplicatedItem {
  readonly record: ItemRecord;
  readonly recordedAtMs: number;
}

/** The replica of one queue. */
interface Replica {
  readonly incarnation: number;
  readonly number: number;
  readonly items: Map<number, ReplicatedItem>;
  /** Whether a detached receipt has ever been among the records. */
  hasReceipts: boolean;
  /** When the connection to the primary was lost. Infinity while it is connected. */
  lostAtMs: number;
}

/** The replicas that this pod holds, one for each pod that is about to hand its queue over. */
export class ReplicaStore {
  readonly #replicas = new Map<NodeId, Replica>();

  get size(): number {
    return this.#replicas.size;
  }

  /** Whether the primary of any replica is connected. */
  get isNeeded(): boolean {
    return [...this.#replicas.values()].some(({ lostAtMs }) => lostAtMs === Infinity);
  }

  get({ nodeId, incarnation }: WorkPeer): Replica | undefined {
    const replica = this.#replicas.get(nodeId);
    return replica?.incarnation === incarnation ? replica : undefined;
  }

  /** When the next replica expires. */
  nextDeadlineMs(): number {
    const lostAtMs = [...this.#replicas.values()].map((replica) => replica.lostAtMs);
    return Math.min(...lostAtMs, Infinity) + replicaTtlMs;
  }

  /** @returns false if the records are late: a newer replica has replaced theirs. */
  apply({ nodeId, incarnation }: WorkPeer, { copy: number, records }: Records, nowMs: number) {
    let replica = this.#replicas.get(nodeId);
    if (replica?.incarnation === incarnation && number < replica.number) return false;
    if (replica?.incarnation !== incarnation || number > replica.number) {
      replica = { incarnation, number, items: new Map(), hasReceipts: false, lostAtMs: Infinity };
      this.#replicas.set(nodeId, replica);
    }
    replica.lostAtMs = Infinity;
    storeRecords(replica.items, records, nowMs);
    replica.hasReceipts ||= records.some(({ item }) => item !== undefined && isReceipt(item));
    return true;
  }

  /** Handles Forget: removes the replica, unless it is a later one. */
  forget(primary: WorkPeer, { copy: last }: Forget): void {
    if ((this.get(primary)?.number ?? Infinity) <= last) this.#replicas.delete(primary.nodeId);
  }

  /** Frees memory. Connected primaries find another backup. */
  drop(): void {
    this.#replicas.clear();
  }

  /** Records that the connection to a primary was lost. */
  primaryLost(nodeId: NodeId, nowMs: number): void {
    const replica = this.#replicas.get(nodeId);
    if (replica !== undefined) replica.lostAtMs = Math.min(replica.lostAtMs, nowMs);
  }

  /** Drops the replicas whose primaries have been disconnected for too long. */
  expire(nowMs: number): void {
    for (const [key, { lostAtMs }] of this.#replicas) {
      if (nowMs >= lostAtMs + replicaTtlMs) this.#replicas.delete(key);
    }
  }

  /**
   * Removes a replica for a takeover.
   * @returns its items, ordered by position.
   */
  take(primary: WorkPeer, give: Give): AdoptableItem[] | undefined {
    const replica = this.get(primary);
    if (replica?.number !== give.copy) return undefined;
    this.#replicas.delete(primary.nodeId);
    const running = new Map(give.leases.map((lease) => [Number(lease.sequence), lease]));
    return inQueueOrder(
      [...replica.items].map(([sequence, item]) => ({ ...item, lease: running.get(sequence) })),
    );
  }
}

/** Applies changed and deleted records to the items of a replica, which are indexed by sequence. */
export function storeRecords(
  items: Map<number, ReplicatedItem>,
  records: Records["records"],
  nowMs: number,
): void {
  for (const { sequence, item: record } of records) {
    if (record === undefined) items.delete(Number(sequence));
    else items.set(Number(sequence), { record, recordedAtMs: nowMs });
  }
}

/** Identifies one incarnation of a pod. */
export function incarnationKey({ nodeId, incarnation }: WorkPeer): string {
  return `${nodeId}/${String(incarnation)}`;
}
