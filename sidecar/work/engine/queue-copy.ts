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
import { wordsOf } from "./item-record.ts";
import type { AskPod } from "./lasting-events.ts";

/** The limits of one message. A single larger record gets a message of its own. */
const messageBounds = { records: 500, bytes: 262_144 } as const;

/** No further message is sent while this many bytes are in flight. */
const underWayBytes = 2_097_152;

/** While this many messages are in flight, changes are batched until they fill a message. */
const messagesUnderWay = 2;

/**
 * Callers wait for each response, so a backup is replaced after this many slow ones in a row.
 * Messages that were in flight together count once: one pause delays them all, and it may be this
 * pod's own.
 */
const slow = { answerMs: 1_000, inARow: 2 } as const;

/** The size of a record without its payloads and error strings. */
const recordCostBytes = 200;
/** The maximum UTF-8 size of one UTF-16 code unit. */
const bytesOfLetter = 3;

interface Told {
  /** The earliest tick whose changes are in the message. */
  readonly turn: number;
  readonly bytes: number;
  readonly atMs: number;
}

export class QueueCopy {
  readonly nodeId: NodeId;
  readonly number: number;
  /**
   * The changed items that are not sent yet, each with the tick of its first change. In tick order.
   */
  readonly #untold = new Map<number, number>();
  readonly #underWay = new Map<number, Told>();
  #underWayBytes = 0;
  #slowAnswers = 0;
  /** When the last slow response was counted. */
  #slowAtMs = -Infinity;
  readonly #beganTurn: number;
  #lastTurn = 0;
  /** The tick in which the filling ended. Replies of earlier ticks may not have waited. */
  #filledTurn: number | undefined;

  /** @param start the sequences of all records, and the tick after which they were listed. */
  constructor(
    { nodeId, number }: { readonly nodeId: NodeId; readonly number: number },
    began: { readonly sequences: readonly number[]; readonly turn: number },
  ) {
    this.nodeId = nodeId;
    this.number = number;
    this.#beganTurn = began.turn;
    this.changed(began.sequences, began.turn);
    if (began.sequences.length === 0) this.#filledTurn = began.turn;
  }

  /** Whether replies wait for this backup. */
  get isAwaited(): boolean {
    return this.#filledTurn !== undefined;
  }

  /** Whether the replica has every change that a reply has reported. Once true, it stays true. */
  get isWhole(): boolean {
    return this.#filledTurn !== undefined && this.keptTurn >= this.#filledTurn;
  }

  /** The number of items with changes that are not sent yet. */
  get untoldItems(): number {
    return this.#untold.size;
  }

  /** Whether the backup has confirmed every change. */
  get isEven(): boolean {
    return this.#untold.size === 0 && this.#underWay.size === 0;
  }

  /** The backup has confirmed all changes up to this tick. */
  get keptTurn(): number {
    const [told] = this.#underWay.values();
    const [untold] = this.#untold.values();
    return Math.min(told?.turn ?? Infinity, untold ?? Infinity) - 1;
  }

  changed(sequences: Iterable<number>, turn: number): void {
    this.#lastTurn = turn;
    for (const sequence of sequences) {
      if (!this.#untold.has(sequence)) this.#untold.set(sequence, turn);
    }
  }

  /** Sends the pending changes, as far as the limits on data in flight allow. */
  tell(queue: DemandQueue, ask: AskPod, nowMs: number): void {
    for (;;) {
      const [turn] = this.#untold.values();
      if (turn === undefined || this.#underWayBytes >= underWayBytes) return;
      const isFull = this.#untold.size >= messageBounds.records;
      if (this.#underWay.size >= messagesUnderWay && !isFull) return;
      const { records, bytes } = this.#take(queue, nowMs);
      const [nextTurn = Infinity] = this.#untold.values();
      if (nextTurn > this.#beganTurn) this.#filledTurn ??= this.#lastTurn;
      const isWhole = nextTurn > (this.#filledTurn ?? Infinity);
      const value = { copy: this.number, records, isWhole };
      const request = { $typeName: "spillway.queues.v1.Records", ...value } as const;
      const call = ask(this.nodeId, { case: "records", value: request });
      this.#underWay.set(call, { turn, bytes, atMs: nowMs });
      this.#underWayBytes += bytes;
    }
  }

  /** Takes the records for one message, in the order of their changes. */
  #take(
    queue: DemandQueue,
    nowMs: number,
  ): { readonly records: QueueRecord[]; readonly bytes: number } {
    const records: QueueRecord[] = [];
    let bytes = 0;
    for (const sequence of this.#untold.keys()) {
      if (records.length >= messageBounds.records || bytes >= messageBounds.bytes) break;
      const record = recordAt(queue, sequence, nowMs);
      const { item } = record;
      const result = item?.outcome?.kind;
      const sizeBytes =
        recordCostBytes +
        (item === undefined ? 0 : item.request.length + bytesOfLetter * wordsOf(item)) +
        (result?.case === "result" ? result.value.length : 0);
      // A large record is sent alone, or the message could exceed the size limit.
      if (records.length > 0 && bytes + sizeBytes > messageBounds.bytes) break;
      records.push(record);
      this.#untold.delete(sequence);
      bytes += sizeBytes;
    }
    return { records, bytes };
  }

  /** Whether this call is a message to this backup that is still in flight. */
  isAsked(call: number): boolean {
    return this.#underWay.has(call);
  }

  /** Records that the backup has confirmed the message of this call. */
  kept(call: number, nowMs: number): void {
    const { bytes = 0, atMs = nowMs } = this.#underWay.get(call) ?? {};
    this.#underWayBytes -= bytes;
    this.#underWay.delete(call);
    if (nowMs - atMs <= slow.answerMs) this.#slowAnswers = 0;
    else if (atMs >= this.#slowAtMs) {
      this.#slowAnswers += 1;
      this.#slowAtMs = nowMs;
    }
  }

  /** Whether the backup is stalling the queue. */
  get isSlow(): boolean {
    return this.isAwaited && this.#slowAnswers >= slow.inARow;
  }
}

/** The current record for a sequence. Without an item, it is a deletion. */
export function recordAt(queue: DemandQueue, sequence: number, nowMs: number): QueueRecord {
  const item = queue.record(sequence, nowMs);
  return { $typeName: "spillway.queues.v1.Record", sequence: BigInt(sequence), item };
}
