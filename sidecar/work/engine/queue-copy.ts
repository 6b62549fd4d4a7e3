/**
 * A replica of a queue at another pod, as the primary sees it. It has three phases:
 *
 * 1. Filling. The items that the queue had at the start are sent. That may take seconds, so replies
 *    do not wait, and the replica lacks changes that programs have heard of.
 * 2. Catching up, from the message with the last of these items. Replies now wait for the replica,
 *    while the changes that were made during the first phase are sent.
 * 3. Complete (`isWhole`), once those are confirmed too.
 *
 * Invariant: a complete replica has every change that a reply has reported. Only such a replica is
 * taken over, replaces an older one, or is shown as complete.
 */
import type { Record as QueueRecord } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { DemandQueue } from "./demand-queue.ts";
import { wordsOf } from "./item-record.ts";
import type { AskPod } from "./lasting-events.ts";

/** One message: an item of any size, or small ones up to these bounds. */
const messageBounds = { records: 500, bytes: 262_144 } as const;

/** Messages wait here while so many bytes have no answer. */
const underWayBytes = 2_097_152;

/** While so many messages have no answer, the changes of further turns go together. */
const messagesUnderWay = 2;

/**
 * Callers wait for each answer. After so many slow ones in a row another pod is asked. Messages
 * that were in flight together count once: one pause delays them all, and it may be this pod's own.
 */
const slow = { answerMs: 1_000, inARow: 2 } as const;

/** What an item takes beside its payloads and what is said of it, bytes. */
const recordCostBytes = 200;
/** At most. */
const bytesOfLetter = 3;

interface Told {
  /** The earliest turn whose changes are in it. */
  readonly turn: number;
  readonly bytes: number;
  readonly atMs: number;
}

/** See the head of the file. */
export class QueueCopy {
  readonly nodeId: NodeId;
  readonly number: number;
  /** Items that are to be told, by the first turn since they were told last. In that order. */
  readonly #untold = new Map<number, number>();
  readonly #underWay = new Map<number, Told>();
  #underWayBytes = 0;
  #slowAnswers = 0;
  /** When the last slow answer was counted. */
  #slowAtMs = -Infinity;
  readonly #beganTurn: number;
  #lastTurn = 0;
  /** The turn in which the filling ended. Replies of earlier turns may not have waited. */
  #filledTurn: number | undefined;

  /** @param began all items, and the turn after which they were so. */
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

  /** Whether replies wait for it. */
  get isAwaited(): boolean {
    return this.#filledTurn !== undefined;
  }

  /** Whether it has every change that a reply has reported. It stays so. */
  get isWhole(): boolean {
    return this.#filledTurn !== undefined && this.keptTurn >= this.#filledTurn;
  }

  /** Items that changed since the other pod was told of them. */
  get untoldItems(): number {
    return this.#untold.size;
  }

  /** Whether the other pod has everything now. */
  get isEven(): boolean {
    return this.#untold.size === 0 && this.#underWay.size === 0;
  }

  /** Up to this turn everything is known there. */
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

  /** Tells what has changed, as long as not too much is under way. */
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

  /** Records of one message, in the order of their changes. */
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
      // With another one it could be more than a message holds.
      if (records.length > 0 && bytes + sizeBytes > messageBounds.bytes) break;
      records.push(record);
      this.#untold.delete(sequence);
      bytes += sizeBytes;
    }
    return { records, bytes };
  }

  /** Whether a call told something, and has no answer. */
  isAsked(call: number): boolean {
    return this.#underWay.has(call);
  }

  /** The other pod has what was told by a call. */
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

  /** Whether its pod holds up the queue. */
  get isSlow(): boolean {
    return this.isAwaited && this.#slowAnswers >= slow.inARow;
  }
}

/** An item as it is now, or that it is not kept any more. */
export function recordAt(queue: DemandQueue, sequence: number, nowMs: number): QueueRecord {
  const item = queue.record(sequence, nowMs);
  return { $typeName: "spillway.queues.v1.Record", sequence: BigInt(sequence), item };
}
