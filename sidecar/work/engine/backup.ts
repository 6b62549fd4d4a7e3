/**
 * A backup as the primary sees it: which changes its replica has, and which are in flight. It has
 * three phases:
 *
 * - Filling. The items that the queue had at the start are sent. That may take seconds, so replies
 *   do not wait, and the replica lacks changes that programs have heard of.
 * - Catching up, from the message with the last of these items. Replies now wait for the backup,
 *   while the changes that were made during the first phase are sent.
 * - Complete (`isComplete`), once those are confirmed too.
 *
 * Invariant: a complete replica has every change that a reply has reported. Only such a replica is
 * taken over, replaces an older one, or is shown as complete.
 */
import type { Record as QueueRecord } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { DemandQueue } from "./demand-queue.ts";
import { countErrorChars } from "./item-attempts.ts";
import type { SendRequest } from "./replication-events.ts";

/** The limits of one message. A single larger record gets a message of its own. */
const messageLimits = { records: 500, bytes: 262_144 } as const;

/** No further message is sent while this many bytes are in flight. */
const maxInFlightBytes = 2_097_152;

/** While this many messages are in flight, changes are batched until they fill a message. */
const maxInFlightMessages = 2;

/**
 * Callers wait for each response, so a backup is replaced after this many slow ones in a row.
 * Messages that were in flight together count once: one pause delays them all, and it may be this
 * pod's own.
 */
const slow = { responseMs: 1_000, inARow: 2 } as const;

/** The size of a record without its payloads and error strings. */
const recordOverheadBytes = 200;
/** The maximum UTF-8 size of one UTF-16 code unit. */
const maxBytesPerChar = 3;

interface SentMessage {
  /** The earliest tick whose changes are in the message. */
  readonly tick: number;
  readonly bytes: number;
  readonly atMs: number;
}

export class Backup {
  readonly nodeId: NodeId;
  readonly number: number;
  /**
   * The changed items that are not sent yet, each with the tick of its first change. In tick order.
   */
  readonly #unsent = new Map<number, number>();
  readonly #inFlight = new Map<number, SentMessage>();
  #inFlightBytes = 0;
  #slowResponses = 0;
  /** When the last slow response was counted. */
  #slowAtMs = -Infinity;
  readonly #startTick: number;
  #lastTick = 0;
  /** The tick in which the filling ended. Replies of earlier ticks may not have waited. */
  #filledTick: number | undefined;

  /** @param start the sequences of all records, and the tick after which they were listed. */
  constructor(
    { nodeId, number }: { readonly nodeId: NodeId; readonly number: number },
    start: { readonly sequences: readonly number[]; readonly tick: number },
  ) {
    this.nodeId = nodeId;
    this.number = number;
    this.#startTick = start.tick;
    this.changed(start.sequences, start.tick);
    if (start.sequences.length === 0) this.#filledTick = start.tick;
  }

  /** Whether replies wait for this backup. */
  get isAwaited(): boolean {
    return this.#filledTick !== undefined;
  }

  /** Whether the replica has every change that a reply has reported. Once true, it stays true. */
  get isComplete(): boolean {
    return this.#filledTick !== undefined && this.committedTick >= this.#filledTick;
  }

  /** The number of items with changes that are not sent yet. */
  get unsentItems(): number {
    return this.#unsent.size;
  }

  /** Whether the backup has confirmed every change. */
  get isCaughtUp(): boolean {
    return this.#unsent.size === 0 && this.#inFlight.size === 0;
  }

  /** The backup has confirmed all changes up to this tick. */
  get committedTick(): number {
    const [sent] = this.#inFlight.values();
    const [unsent] = this.#unsent.values();
    return Math.min(sent?.tick ?? Infinity, unsent ?? Infinity) - 1;
  }

  changed(sequences: Iterable<number>, tick: number): void {
    this.#lastTick = tick;
    for (const sequence of sequences) {
      if (!this.#unsent.has(sequence)) this.#unsent.set(sequence, tick);
    }
  }

  /** Sends the pending changes, as far as the limits on data in flight allow. */
  flush(queue: DemandQueue, sendRequest: SendRequest, nowMs: number): void {
    for (;;) {
      const [tick] = this.#unsent.values();
      if (tick === undefined || this.#inFlightBytes >= maxInFlightBytes) return;
      const isFull = this.#unsent.size >= messageLimits.records;
      if (this.#inFlight.size >= maxInFlightMessages && !isFull) return;
      const { records, bytes } = this.#takeBatch(queue, nowMs);
      const [nextTick = Infinity] = this.#unsent.values();
      if (nextTick > this.#startTick) this.#filledTick ??= this.#lastTick;
      const isComplete = nextTick > (this.#filledTick ?? Infinity);
      const value = { copy: this.number, records, isWhole: isComplete };
      const request = { $typeName: "spillway.queues.v1.Records", ...value } as const;
      const call = sendRequest(this.nodeId, { case: "records", value: request });
      this.#inFlight.set(call, { tick, bytes, atMs: nowMs });
      this.#inFlightBytes += bytes;
    }
  }

  /** Takes the records for one message, in the order of their changes. */
  #takeBatch(
    queue: DemandQueue,
    nowMs: number,
  ): { readonly records: QueueRecord[]; readonly bytes: number } {
    const records: QueueRecord[] = [];
    let bytes = 0;
    for (const sequence of this.#unsent.keys()) {
      if (records.length >= messageLimits.records || bytes >= messageLimits.bytes) break;
      const record = recordAt(queue, sequence, nowMs);
      const { item } = record;
      const result = item?.outcome?.kind;
      const sizeBytes =
        recordOverheadBytes +
        (item === undefined ? 0 : item.request.length + maxBytesPerChar * countErrorChars(item)) +
        (result?.case === "result" ? result.value.length : 0);
      // A large record is sent alone, or the message could exceed the size limit.
      if (records.length > 0 && bytes + sizeBytes > messageLimits.bytes) break;
      records.push(record);
      this.#unsent.delete(sequence);
      bytes += sizeBytes;
    }
    return { records, bytes };
  }

  /** Whether this call is a message to this backup that is still in flight. */
  isInFlight(call: number): boolean {
    return this.#inFlight.has(call);
  }

  /** Records that the backup has confirmed the message of this call. */
  acknowledge(call: number, nowMs: number): void {
    const { bytes = 0, atMs = nowMs } = this.#inFlight.get(call) ?? {};
    this.#inFlightBytes -= bytes;
    this.#inFlight.delete(call);
    if (nowMs - atMs <= slow.responseMs) this.#slowResponses = 0;
    else if (atMs >= this.#slowAtMs) {
      this.#slowResponses += 1;
      this.#slowAtMs = nowMs;
    }
  }

  /** Whether the backup is stalling the queue. */
  get isSlow(): boolean {
    return this.isAwaited && this.#slowResponses >= slow.inARow;
  }
}

/** The current record for a sequence. Without an item, it is a deletion. */
export function recordAt(queue: DemandQueue, sequence: number, nowMs: number): QueueRecord {
  const item = queue.record(sequence, nowMs);
  return { $typeName: "spillway.queues.v1.Record", sequence: BigInt(sequence), item };
}
