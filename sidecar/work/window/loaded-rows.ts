/** The rows that a queue has as items. It decides when each leaves. window.ts explains it. */
import { ChurnMap } from "../../../runtime/pure/collections/churn-map.ts";
import { Item, type KnownItem } from "../core/item.ts";
import { failureOf } from "../items/item-attempts.ts";
import { messagePatternOf } from "../items/message-groups.ts";
import type { DemandQueue } from "../queue/demand-queue.ts";
import {
  recentOutcomes,
  type Row,
  type RowChange,
  rowIdOf,
  type StateChange,
  type Statement,
} from "./table.ts";

/** An item that must wait for longer leaves the window. */
const maxDelayMs = 1_000;

/** The limits of the outcomes that stay, for settlements that are sent again. */
const recentLimits = { bytes: 16 * 1_048_576, ageMs: 600_000 } as const;

interface Entry {
  readonly id: number;
  readonly sequence: number;
  /** These are the item's numbers as its row has them. */
  run: number;
  holds: number;
  /** The calls that are about to read it. */
  visitors: number;
  /** Since when it is among the recent outcomes. */
  endedAtMs: number | undefined;
}

export class LoadedRows {
  readonly #queue: DemandQueue;
  readonly #bySequence = new ChurnMap<number, Entry>();
  readonly #byId = new ChurnMap<number, Entry>();
  /** The ids of the rows that may be ready in the table. */
  readonly #openIds = new Set<number>();
  /** The recent outcomes, the oldest first. */
  readonly #ended = new Set<Entry>();
  /** The sequences of the records that have changed since the last write began. */
  #unwritten = new Set<number>();
  /** The sequences that the running write has. */
  #inWrite: ReadonlySet<number> = new Set();
  readonly #toReview = new Set<Entry>();

  constructor(queue: DemandQueue) {
    this.#queue = queue;
    // A redriven item must take its place in the table first.
    queue.paging.parkRedriven();
  }

  get hasUnwritten(): boolean {
    return this.#unwritten.size > 0;
  }

  get openIds(): number[] {
    return [...this.#openIds];
  }

  sequenceOf(id: number): number | undefined {
    return this.#byId.get(id)?.sequence;
  }

  /**
   * Gives the queue a row that it does not have.
   * @param why `start` continues its lease or its outcome. A `guest` leaves when nobody visits it.
   */
  load({ id, item, state }: Row, why: "start" | "lane" | "guest", nowMs: number): void {
    if (item === undefined || this.#byId.get(id) !== undefined) return;
    const { paging } = this.#queue;
    const { record, ageMs, problem } = item;
    // Workers name a lease by its sequence, also when they send its settlement again.
    const isContinued = why === "start" && (state === "leased" || record.outcome !== undefined);
    const isFree = isContinued && paging.get(item.sequence) === undefined;
    const sequence = isFree ? item.sequence : paging.nextSequence();
    const restored = { record, sequence, recordedAtMs: nowMs - Math.max(0, ageMs) };
    // A lease goes on although its row no longer fits the contract, but no other one follows it.
    paging.load(restored, { isParked: why === "guest" || problem !== undefined, problem }, nowMs);
    const entry = this.#add(id, sequence, { run: record.run, holds: record.holds ?? 0 });
    if (record.outcome === undefined) this.#openIds.add(id);
    else if (why === "start") this.#retain(entry, nowMs);
    if (why === "guest") this.#toReview.add(entry);
  }

  /** Keeps a row from leaving, or lets it leave again. */
  countVisitor(id: number, change: 1 | -1): void {
    const entry = this.#byId.get(id);
    if (entry === undefined) return;
    entry.visitors += change;
    if (entry.visitors === 0) this.#toReview.add(entry);
  }

  /** Call it at the end of each tick, before anything else. */
  changed(sequences: ReadonlySet<number>): void {
    for (const sequence of sequences) this.#unwritten.add(sequence);
  }

  /** The changes for the next write, as they are now. */
  takeChanges(nowMs: number): Pick<Statement<"write">, "rows" | "states"> {
    const [rows, states]: [RowChange[], StateChange[]] = [[], []];
    for (const sequence of this.#unwritten) {
      const record = this.#queue.record(sequence, nowMs);
      const item = this.#queue.paging.get(sequence);
      const known = this.#bySequence.get(sequence);
      const newId = known === undefined && item && record ? rowIdOf(record.ticket) : undefined;
      const entry = newId === undefined ? known : this.#add(newId, sequence, { run: 1, holds: 0 });
      if (entry === undefined) {
        states.push({ sequence, record });
        continue;
      }
      const [run, holds] = [record?.run ?? entry.run, record?.holds ?? 0];
      const sleeps = item?.state === "delayed" && item.order === 0;
      const moves = { isRedriven: run > entry.run, goesBack: holds > entry.holds || sleeps };
      const failure = item && failureIn(item);
      rows.push({ id: entry.id, sequence, record, isNew: known === undefined, ...moves, failure });
      entry.run = run;
      entry.holds = holds;
      if (record?.outcome === undefined) this.#openIds.add(entry.id);
    }
    this.#inWrite = this.#unwritten;
    this.#unwritten = new Set();
    return { rows, states };
  }

  /** The last changes are committed. */
  written({ rows }: Statement<"write">, nowMs: number): void {
    this.#inWrite = new Set();
    for (const { id, record } of rows) {
      const entry = this.#byId.get(id);
      if (entry === undefined || record?.state === "leased") continue;
      this.#toReview.add(entry);
      this.#ended.delete(entry);
      entry.endedAtMs = undefined;
      if (record?.outcome === undefined) continue;
      this.#openIds.delete(id);
      // Only a worker sends a settlement again.
      if (record.lease !== undefined) this.#retain(entry, nowMs);
    }
  }

  /**
   * Drops the rows that need not stay. Call it only while no statement reads rows.
   * @param maxAgeMs the table deletes outcomes after this time.
   * @returns whether a ready row has left, which a survey must find again.
   */
  review(maxAgeMs: number, nowMs: number): boolean {
    const oldMs = nowMs - Math.min(maxAgeMs, recentLimits.ageMs);
    for (const entry of this.#ended) {
      const fits =
        this.#ended.size <= recentOutcomes && this.#queue.bytes.ended <= recentLimits.bytes;
      if (fits && (entry.endedAtMs ?? 0) > oldMs) break;
      this.#ended.delete(entry);
      entry.endedAtMs = undefined;
      if (this.#isSettled(entry)) this.#reviewOne(entry, nowMs);
    }
    let hasReadyLeft = false;
    for (const entry of this.#toReview) {
      if (!this.#isSettled(entry)) continue;
      const isReady = this.#queue.paging.get(entry.sequence)?.state === "ready";
      if (this.#reviewOne(entry, nowMs) && isReady) hasReadyLeft = true;
    }
    this.#toReview.clear();
    return hasReadyLeft;
  }

  /** Drops a ready item, unless it must stay. @returns whether it has left. */
  drop({ sequence, ticket }: Item): boolean {
    const entry = this.#bySequence.get(sequence);
    if (entry === undefined || !this.#isSettled(entry) || this.#isOfSchedule(ticket)) return false;
    this.#forget(entry);
    return true;
  }

  #add(id: number, sequence: number, { run, holds }: Pick<Entry, "run" | "holds">): Entry {
    const entry = { id, sequence, run, holds, visitors: 0, endedAtMs: undefined };
    this.#bySequence.set(sequence, entry);
    this.#byId.set(id, entry);
    return entry;
  }

  #retain(entry: Entry, nowMs: number): void {
    entry.endedAtMs = nowMs;
    this.#ended.add(entry);
  }

  /** Whether its row is as the item is, and nobody is about to read it. */
  #isSettled({ sequence, visitors }: Entry): boolean {
    return visitors === 0 && !this.#unwritten.has(sequence) && !this.#inWrite.has(sequence);
  }

  /** @returns whether it has left. */
  #reviewOne(entry: Entry, nowMs: number): boolean {
    if (this.#byId.get(entry.id) !== entry) return false;
    const { paging } = this.#queue;
    const item = paging.get(entry.sequence);
    if (item instanceof Item && item.outcome === undefined) {
      const isFar = item.state === "delayed" && item.delayedUntilMs - nowMs > maxDelayMs;
      if (item.state === "leased" || !(isFar || paging.isParked(entry.sequence))) return false;
      if (this.#isOfSchedule(item.ticket)) {
        paging.unpark(entry.sequence);
        return false;
      }
    } else if (item !== undefined && entry.endedAtMs !== undefined) return false;
    this.#forget(entry);
    return true;
  }

  /** A schedule looks at its last item before it adds the next. */
  #isOfSchedule(ticket: string): boolean {
    return this.#queue.schedules().some((it) => it.ticket === ticket);
  }

  #forget(entry: Entry): void {
    this.#queue.paging.forget(entry.sequence);
    this.#bySequence.delete(entry.sequence);
    this.#byId.delete(entry.id);
    this.#openIds.delete(entry.id);
    this.#ended.delete(entry);
  }
}

function failureIn(item: KnownItem): RowChange["failure"] {
  const failure = failureOf(item);
  if (failure === undefined) return undefined;
  const group = messagePatternOf(failure);
  return { code: group?.code ?? failure.code ?? "UNKNOWN", pattern: group?.message };
}
