/** A pod's replica of the queue, and its end of the stream that backup-stream.ts sends. */
import type { Records } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { Changes, Confirmed } from "../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import type { QueueVersion, Term } from "../../terms/queue-term.ts";
import type { DemandQueue } from "../queue/demand-queue.ts";
import {
  recordAt,
  type ReplicaLog,
  type ReplicaState,
  type StoredReplica,
  type TimedRecord,
} from "./replica-log.ts";

/**
 * Delivery numbers jump by this much when a queue continues without its leases. So a grant that the
 * replica lacks cannot be mistaken for a new one.
 */
const deliveryGap = 1_000;

/** The queue as it was after one tick. */
interface Snapshot extends ReplicaState {
  readonly items: Map<number, TimedRecord>;
}

interface Stream {
  readonly primarySince: number;
  readonly number: number;
  /** The items of the snapshot, or a new map while the stream fills one. */
  readonly items: Map<number, TimedRecord>;
  index: number;
  /** Messages with a part of a tick's changes. They must not reach the snapshot on their own. */
  readonly staged: { readonly records: Records["records"]; readonly atMs: number }[];
}

/** An old snapshot stays until the stream that replaces it has a complete one. */
export class Replica {
  readonly #log: ReplicaLog | undefined;
  #snapshot: Snapshot | undefined;
  #stream: Stream | undefined;

  constructor(log: ReplicaLog | undefined, stored: StoredReplica | undefined) {
    this.#log = log;
    this.#snapshot = stored?.state && { ...stored.state, items: stored.items };
  }

  get version(): QueueVersion | undefined {
    return this.#snapshot?.version;
  }

  /** The number of records, including those of a replica that is being filled. */
  get size(): number {
    const [complete, filling] = [this.#snapshot?.items, this.#stream?.items];
    return (complete?.size ?? 0) + (filling === complete ? 0 : (filling?.size ?? 0));
  }

  /** Whether this message would begin a second replica, or a first. */
  static isNewFill({ index, base }: Changes): boolean {
    return index === 1 && base === undefined;
  }

  /** Possible if the replica was read from a disk, because the pod then knows no term at first. */
  isLaterThan({ queueId, primarySince }: Term): boolean {
    const own = this.#snapshot;
    if (own === undefined) return false;
    return (own.queueId - queueId || own.version.primarySince - primarySince) > 0;
  }

  /** @returns undefined if the message belongs to no stream that this pod follows. */
  receive(changes: Changes, term: Term, nowMs: number): Confirmed | undefined {
    const { records, version, index } = changes;
    if (records === undefined || version === undefined) return undefined;
    const { primarySince } = version;
    const $typeName = "spillway.queues.v1.Confirmed";
    const response = { $typeName, primarySince, stream: records.stream, index: 0 } as const;
    let stream = this.#stream;
    if (stream?.primarySince !== primarySince || stream.number !== records.stream) {
      if (index !== 1 || this.isLaterThan(term)) return undefined;
      const items = this.#baseOf(changes);
      if (items === undefined) return response;
      stream = { primarySince, number: records.stream, items, index: 0, staged: [] };
      this.#stream = stream;
    }
    if (index === stream.index + 1) {
      stream.index = index;
      stream.staged.push({ records: records.records, atMs: nowMs });
      const numbers = { lastSequence: changes.lastSequence, lastOutcome: changes.lastOutcome };
      const at = { queueId: term.queueId, version: { primarySince, tick: version.tick }, numbers };
      this.#apply(stream, records.isCaughtUp ? at : undefined);
    }
    return { ...response, index: stream.index };
  }

  /** Turns the queue of a pod that is no longer the primary into its replica. */
  copy(queue: DemandQueue, at: Pick<Snapshot, "queueId" | "version">, nowMs: number): void {
    const items = new Map<number, TimedRecord>();
    const records = queue.sequences().map((sequence) => recordAt(queue, sequence, nowMs));
    storeRecords(items, records, nowMs);
    this.#snapshot = { ...at, numbers: queue.numbers, items };
  }

  /**
   * Moves the replica into a new queue. Without a replica, the queue stays empty.
   * @param at.mayLackGrants the replica is of the same queue, but may lack its last changes.
   */
  moveInto(
    queue: DemandQueue,
    { queueId, primarySince }: Term,
    { nowMs, mayLackGrants }: { readonly nowMs: number; readonly mayLackGrants?: boolean },
  ): void {
    const snapshot = this.#snapshot;
    const isSame = snapshot?.queueId === queueId;
    this.drop();
    if (snapshot !== undefined) restore(queue, snapshot, isSame && !mayLackGrants, nowMs);
    if (this.#log === undefined) return;
    // The disk gets the new version even if nothing has changed, so that it counts as the newer.
    const state = { queueId, version: { primarySince, tick: 0 }, numbers: queue.numbers };
    const kept = new Set(queue.sequences());
    const changed = isSame ? [...snapshot.items.keys()].filter((it) => !kept.has(it)) : [...kept];
    const records = changed.map((sequence) => recordAt(queue, sequence, nowMs));
    this.#log.write(isSame ? "change" : "newFill", records, state);
  }

  drop(): void {
    this.#snapshot = undefined;
    this.#stream = undefined;
  }

  /** @param state is set if the staged messages end a tick. */
  #apply(stream: Stream, state: ReplicaState | undefined): void {
    const isFill = stream.items !== this.#snapshot?.items;
    if (!isFill && state === undefined) return;
    const stored = stream.staged
      .splice(0)
      .map((it) => storeRecords(stream.items, it.records, it.atMs));
    if (state !== undefined) this.#snapshot = { ...state, items: stream.items };
    if (this.#log === undefined) return;
    const records = stored.flat();
    if (isFill) this.#log.write(stream.index === 1 ? "newFill" : "fill", records, state);
    else if (records.length > 0) this.#log.write("change", records, state);
  }

  /** The items that a new stream begins with. Undefined if this pod does not have them. */
  #baseOf({ base }: Changes): Map<number, TimedRecord> | undefined {
    if (base === undefined) return new Map();
    const { version, items } = this.#snapshot ?? {};
    const isSame = version?.primarySince === base.primarySince && version.tick === base.tick;
    return isSame ? items : undefined;
  }
}

function restore(queue: DemandQueue, snapshot: Snapshot, hasLeases: boolean, nowMs: number): void {
  const records = [...snapshot.items].map(([sequence, { record, recordedAtMs }]) => {
    if (hasLeases) return { record, recordedAtMs, sequence };
    const released = { ...record, delivery: record.delivery + deliveryGap, lease: undefined };
    return { record: released, recordedAtMs, sequence };
  });
  queue.restore(records, snapshot.numbers, nowMs);
}

/**
 * Applies changed and deleted records to the items of a replica, which are indexed by sequence.
 * @returns the records, each with its request.
 */
function storeRecords(
  items: Map<number, TimedRecord>,
  records: Records["records"],
  nowMs: number,
): Records["records"] {
  return records.map((sent) => {
    const sequence = Number(sent.sequence);
    const request = sent.hasSameRequest ? items.get(sequence)?.record.request : undefined;
    const record = sent.item && request ? { ...sent.item, request } : sent.item;
    if (record === undefined) items.delete(sequence);
    else items.set(sequence, { record, recordedAtMs: nowMs });
    return request === undefined ? sent : { ...sent, item: record, hasSameRequest: false };
  });
}
