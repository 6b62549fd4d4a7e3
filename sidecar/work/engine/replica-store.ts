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

/**
 * A replica is dropped if its primary stays disconnected for this long without being declared
 * ended.
 */
const replicaTtlMs = 3_600_000;
/** The maximum number of incarnations of one pod that have a replica here. A pod can crash-loop. */
const maxIncarnations = 10;

/** An item's record, with the number of the replica that it was sent for. */
export interface ReplicatedItem {
  readonly record: ItemRecord;
  readonly recordedAtMs: number;
  readonly replicaNumber: number;
}

/** The replica of one queue. */
export interface Replica {
  readonly primary: WorkPeer;
  readonly items: Map<number, ReplicatedItem>;
  /** The highest replica number that was complete, or 0. */
  completeNumber: number;
  /** Whether a detached receipt has ever been among the records. */
  hasReceipts: boolean;
  /** When the connection to the primary was lost. Infinity while it is connected. */
  lostAtMs: number;
}

/** The replicas that this pod holds, one for each incarnation of a primary. */
export class ReplicaStore {
  readonly #replicas = new Map<string, Replica>();

  get size(): number {
    return this.#replicas.size;
  }

  /** Whether the primary of any replica is connected. */
  get isNeeded(): boolean {
    return [...this.#replicas.values()].some(({ lostAtMs }) => lostAtMs === Infinity);
  }

  /** The complete replicas. Only these can be taken over. */
  complete(): readonly Replica[] {
    return [...this.#replicas.values()].filter(({ completeNumber }) => completeNumber > 0);
  }

  get(primary: WorkPeer): Replica | undefined {
    return this.#replicas.get(incarnationKey(primary));
  }

  /** When the next replica expires. */
  nextDeadlineMs(): number {
    const lostAtMs = [...this.#replicas.values()].map((replica) => replica.lostAtMs);
    return Math.min(...lostAtMs, Infinity) + replicaTtlMs;
  }

  apply(
    primary: WorkPeer,
    { copy: replicaNumber, records, isWhole }: Records,
    nowMs: number,
  ): void {
    const replica = this.get(primary) ?? this.#create(primary);
    const { items } = replica;
    replica.lostAtMs = Infinity;
    storeRecords(items, { copy: replicaNumber, records }, nowMs);
    replica.hasReceipts ||= records.some(({ item }) => item !== undefined && isReceipt(item));
    if (!isWhole || replicaNumber <= replica.completeNumber) return;
    replica.completeNumber = replicaNumber;
    for (const [sequence, it] of items)
      if (it.replicaNumber < replicaNumber) items.delete(sequence);
  }

  #create(primary: WorkPeer): Replica {
    const incarnations = [...this.#replicas.values()].filter(
      (it) => it.primary.nodeId === primary.nodeId,
    );
    const [oldest] = incarnations;
    if (oldest !== undefined && incarnations.length >= maxIncarnations)
      this.#replicas.delete(incarnationKey(oldest.primary));
    const replica = {
      primary,
      items: new Map(),
      completeNumber: 0,
      hasReceipts: false,
      lostAtMs: Infinity,
    };
    this.#replicas.set(incarnationKey(primary), replica);
    return replica;
  }

  /** Handles Forget: removes the records of all replicas up to this number. */
  forget(primary: WorkPeer, { copy: last }: Forget): void {
    const { items } = this.get(primary) ?? {};
    for (const [sequence, { replicaNumber }] of items ?? [])
      if (replicaNumber <= last) items?.delete(sequence);
    if (items?.size === 0) this.#replicas.delete(incarnationKey(primary));
  }

  /**
   * Frees memory. Drops the replicas of connected primaries, which can find another backup. If
   * there are none, drops all.
   */
  drop(): void {
    const connected = [...this.#replicas].filter(([, { lostAtMs }]) => lostAtMs === Infinity);
    if (connected.length === 0) this.#replicas.clear();
    for (const [key] of connected) this.#replicas.delete(key);
  }

  /** Records that the connection to a primary was lost. */
  primaryLost(nodeId: NodeId, nowMs: number): void {
    for (const replica of this.#replicas.values()) {
      if (replica.primary.nodeId === nodeId) replica.lostAtMs = Math.min(replica.lostAtMs, nowMs);
    }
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
  take(primary: WorkPeer, give?: Give): AdoptableItem[] | undefined {
    const items = this.get(primary)?.items;
    if (items === undefined) return undefined;
    this.#replicas.delete(incarnationKey(primary));
    const running = new Map(give?.leases.map((lease) => [Number(lease.sequence), lease]));
    const adoptable = [...items]
      .filter(([, { replicaNumber }]) => give === undefined || replicaNumber === give.copy)
      .map(([sequence, { record, recordedAtMs }]) => ({
        record,
        recordedAtMs,
        lease: running.get(sequence),
      }));
    return inQueueOrder(adoptable);
  }
}

/** Applies changed and deleted records to the items of a replica, which are indexed by sequence. */
export function storeRecords(
  items: Map<number, ReplicatedItem>,
  { copy: replicaNumber, records }: Pick<Records, "copy" | "records">,
  nowMs: number,
): void {
  for (const { sequence, item: record } of records) {
    if (record === undefined) items.delete(Number(sequence));
    else items.set(Number(sequence), { record, recordedAtMs: nowMs, replicaNumber });
  }
}

/** Identifies one incarnation of a pod. */
export function incarnationKey({ nodeId, incarnation }: WorkPeer): string {
  return `${nodeId}/${String(incarnation)}`;
}
