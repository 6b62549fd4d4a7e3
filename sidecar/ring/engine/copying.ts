/**
 * Anti-entropy: which partitions an owner lacks, and from whom it has copied them.
 *
 * A new store copies from all other owners, also from those that are not in sync themselves:
 * together they have whatever still exists. An owner that joins copies from a majority that is in
 * sync. Right after a start, and then every few minutes, it copies from each of them in any case,
 * for the writes that it has missed.
 *
 * Copying competes with calls and heartbeats for the CPU. After each page a source therefore rests
 * in proportion to the time that the page took, so a pod that is busy is copied from more slowly.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { Knowledge } from "./knowledge.ts";
import type { Answer, Place } from "./messages.ts";
import { isMajority, partitionCount } from "./owners.ts";

/** One owner that is copied from. */
interface Source {
  /** The next keys. */
  place: Place;
  /** Number of the request that is waited for; 0: none. */
  call: number;
  askedAtMs: number;
  /** It is asked again then; Infinity: it has given everything. */
  dueMs: number;
  /** How long its answer is waited for, ms. */
  waitMs: number;
  /** Of its store. A copy from a store that has been replaced does not count. */
  readonly generation: number;
  /** Whether it has lacked nothing since its first key was copied. */
  inSync: boolean;
  /** What was copied from it: nothing yet, all that it had, or all that there is. */
  copied: "nothing" | "its" | "all";
}

/** A request to be sent: everything from there on that this node lacks. */
export interface CopyRequest {
  readonly to: NodeId;
  readonly call: number;
  readonly from: Place;
}

/** After this an owner is asked again that was silent, or lacked something itself. */
const askAgainMs = 500;
/** So long at most is a busy one waited for: each request that it gets twice makes it slower. */
const longestWaitMs = 8_000;
/** An owner that gave everything is asked again after this, for what was missed since. */
const repairMs = 5 * 60_000;
/** The rest after a page. `calmMs` is the shortest one while nothing is lacking. */
const rest = { calmMs: 50, longestMs: 1_000 } as const;
const begin: Place = { partition: 0 };

/** The partitions in which a store was in sync, in an epoch. */
export interface SyncMarks {
  readonly epochNumber: number;
  readonly partitions: readonly number[];
}

/** Copies until nothing is lacking. */
export class Copying {
  readonly #self: NodeId;
  readonly #knowledge: Knowledge;
  /** Partitions that this node keeps, and those of them of which it may lack something. */
  readonly #kept: Set<number>;
  readonly #lacking = new Set<number>();
  readonly #sources = new Map<NodeId, Source>();
  #calls = 0;
  /** Number of the epoch that was reviewed last. */
  #reviewed: number;
  #hasHeardAll = false;

  /** Call `review` next. @param marks of a store that has lost nothing since. */
  constructor(self: NodeId, knowledge: Knowledge, marks?: SyncMarks) {
    this.#self = self;
    this.#knowledge = knowledge;
    this.#kept = new Set(marks?.partitions);
    this.#reviewed = marks?.epochNumber ?? 0;
  }

  /** The partitions that lack nothing. */
  get wholePartitions(): readonly number[] {
    return [...this.#kept].filter((partition) => !this.#lacking.has(partition));
  }

  /** Whether it has copied from all other owners once, so they all accept its generation. */
  get hasHeardAll(): boolean {
    return this.#hasHeardAll;
  }

  /** Forgets that it was in sync, and all that it has copied. */
  startOver(nowMs: number): void {
    for (const partition of this.#kept) this.#lacking.add(partition);
    this.#hasHeardAll = false;
    this.#findSources(nowMs);
  }

  /** Whether a partition is to be here, now or soon. */
  keeps(partition: number): boolean {
    return this.#kept.has(partition);
  }

  /** Whether a partition is to be compared now. Repair waits while new partitions are copied. */
  wants(partition: number): boolean {
    const isRepairing = this.isDone || !this.#hasHeardAll;
    return (isRepairing ? this.#kept : this.#lacking).has(partition);
  }

  /** Whether all that others have of a partition is here too. */
  isWhole(partition: number): boolean {
    return this.#kept.has(partition) && !this.#lacking.has(partition);
  }

  /** Whether nothing is lacking. */
  get isDone(): boolean {
    return this.#lacking.size === 0;
  }

  /**
   * Whether nothing is lacking of what this node is asked for. What it is only going to keep does
   * not count: nodes that take over partitions from each other would wait for each other.
   */
  get givesAll(): boolean {
    return !this.#lacks((now) => now.includes(this.#self));
  }

  /** Call it when the knowledge has changed. @returns the partitions that it no longer owns. */
  review(nowMs: number): readonly number[] {
    if (this.#sources.size === 0 || this.#knowledge.epoch.number > this.#reviewed) {
      return this.#reviewEpoch(nowMs);
    }
    for (const [nodeId, source] of this.#sources) {
      const isReplaced = source.generation !== this.#knowledge.generationOf(nodeId);
      if (isReplaced) this.#addSource(nodeId, !this.isDone, nowMs);
      // Its request was based on an older view, and is refused.
      else if (source.call !== 0) Object.assign(source, { call: 0, dueMs: nowMs });
    }
    return [];
  }

  #reviewEpoch(nowMs: number): readonly number[] {
    const left: number[] = [];
    const { number } = this.#knowledge.epoch;
    // In an epoch that it never heard of, others may have kept what it kept before.
    const hasMissedOne = number > this.#reviewed + 1;
    this.#reviewed = number;
    for (let partition = 0; partition < partitionCount; partition++) {
      const { now, next } = this.#knowledge.ownersOf(partition);
      if (now.includes(this.#self) || next.includes(this.#self)) {
        if (hasMissedOne || !this.#kept.has(partition)) this.#lacking.add(partition);
        this.#kept.add(partition);
      } else if (this.#kept.delete(partition)) {
        this.#lacking.delete(partition);
        left.push(partition);
      }
    }
    this.#findSources(nowMs);
    return left;
  }

  #findSources(nowMs: number): void {
    const isNeeded = new Map<NodeId, boolean>();
    for (const partition of this.#kept) {
      for (const nodeId of this.#knowledge.ownersOf(partition).now) {
        isNeeded.set(nodeId, isNeeded.get(nodeId) === true || this.#lacking.has(partition));
      }
    }
    isNeeded.delete(this.#self);
    this.#sources.clear();
    for (const [nodeId, it] of isNeeded) this.#addSource(nodeId, it, nowMs);
    this.#settle();
  }

  #addSource(nodeId: NodeId, isNeeded: boolean, nowMs: number): void {
    this.#sources.set(nodeId, {
      place: begin,
      call: 0,
      askedAtMs: nowMs,
      dueMs: isNeeded || !this.#hasHeardAll ? nowMs : nowMs + repairMs,
      waitMs: askAgainMs,
      generation: this.#knowledge.generationOf(nodeId),
      inSync: true,
      copied: "nothing",
    });
  }

  nextDeadlineMs(): number {
    let earliestMs = Infinity;
    for (const { dueMs } of this.#sources.values()) earliestMs = Math.min(earliestMs, dueMs);
    return earliestMs;
  }

  /** @returns what to ask now. */
  advance(nowMs: number): readonly CopyRequest[] {
    const due = [...this.#sources].filter(([, { dueMs }]) => dueMs <= nowMs);
    return due.map(([to, source]) => this.#ask(to, source, nowMs));
  }

  /** Takes a page, after its entries have been stored. */
  copied(from: NodeId, answer: Extract<Answer, { readonly type: "copied" }>, nowMs: number): void {
    const source = this.#sources.get(from);
    if (source === undefined || source.call !== answer.call) return;
    source.inSync &&= answer.inSync;
    Object.assign(source, { call: 0, waitMs: askAgainMs });
    if (answer.next !== undefined) {
      source.place = answer.next;
      // On average, this leaves less than one page in flight for all sources together.
      const restMs = Math.min((nowMs - source.askedAtMs) * this.#sources.size, rest.longestMs);
      source.dueMs = nowMs + Math.max(restMs, this.isDone ? rest.calmMs : 0);
      return;
    }
    source.copied = source.inSync ? "all" : "its";
    this.#hasHeardAll ||= [...this.#sources.values()].every(({ copied }) => copied !== "nothing");
    this.#settle();
    // One that lacked something itself is copied again, if that matters.
    const again = !source.inSync && this.#lacks((now) => !now.includes(this.#self));
    Object.assign(source, {
      place: begin,
      inSync: true,
      dueMs: nowMs + (again ? askAgainMs : repairMs),
    });
  }

  #ask(to: NodeId, source: Source, nowMs: number): CopyRequest {
    if (source.call === 0) {
      this.#calls += 1;
      source.call = this.#calls;
    } else {
      // The number is the same, so that a late answer counts.
      source.waitMs = Math.min(2 * source.waitMs, longestWaitMs);
    }
    source.askedAtMs = nowMs;
    source.dueMs = nowMs + source.waitMs;
    return { to, call: source.call, from: source.place };
  }

  /** Finds the partitions that lack nothing any more. */
  #settle(): void {
    const copiedOf = (nodeId: NodeId): Source["copied"] =>
      this.#sources.get(nodeId)?.copied ?? "nothing";
    for (const partition of this.#lacking) {
      const { now } = this.#knowledge.ownersOf(partition);
      const isWhole = now.includes(this.#self)
        ? now.every((nodeId) => nodeId === this.#self || copiedOf(nodeId) !== "nothing")
        : isMajority(now, (nodeId) => copiedOf(nodeId) === "all");
      if (isWhole) this.#lacking.delete(partition);
    }
  }

  #lacks(ofThose: (now: readonly NodeId[]) => boolean): boolean {
    return [...this.#lacking].some((it) => ofThose(this.#knowledge.ownersOf(it).now));
  }
}
