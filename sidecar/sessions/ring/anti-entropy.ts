/**
 * Anti-entropy: how an owner gets the records that it lacks.
 *
 * **The problem.** A write needs only two of three owners, so the third may miss it. A pod may also
 * restart with an empty store, or get new partitions when members change. A majority is only sure
 * to contain every acknowledged write if such a pod does not count until it has caught up.
 *
 * **States.** For each owner, a partition is in one of three states:
 * - *Not owned.* An epoch that names the pod as a current or next owner makes the partition
 *   lacking.
 * - *Lacking.* The pod stores writes, but does not count for majorities of the current owners.
 * - *In sync.* The partition becomes lacking again if the pod misses a whole epoch or has to take a
 *   new generation (owner.ts). It stays in sync across a restart with an intact store.
 *
 * A lacking partition is in sync after a complete *pass* over enough *sources*, which are the other
 * current owners:
 * - A current owner, such as one with a new store, needs all of them, also those that are not in
 *   sync themselves. Together they have whatever still exists.
 * - A joining owner needs a majority that was in sync during the whole pass. A source that was not
 *   is copied again after 500 ms.
 *
 * **A pass** is a pull, one page at a time, in the order of partitions and keys. Each request has a
 * cursor and the requester's *digests* of the next partitions (digests.ts). A digest divides a
 * partition's keys into 32 buckets, with one hash for each. The source computes its own digests,
 * and returns the records of the buckets that differ, its terms and the next cursor. The requester
 * stores a record only if it is newer than its own, so pages may be repeated and may overlap with
 * writes.
 *
 * **Repair.** Right after a start, and then every 5 minutes, an owner makes a pass over each source
 * even if it lacks nothing. This finds the writes that hinted handoff (hints.ts) has not delivered.
 *
 * **Purging.** A tombstone may go when the record that it replaced would have expired. A persistent
 * record never does, so an owner that had missed its deletion would bring it back. Such a tombstone
 * therefore stays until a pass over each source, begun after the deletion, has met no persistent
 * record that differs from this owner's. While a source is unavailable, these tombstones pile up.
 *
 * **Invariant.** No write is missed between a pass and the end of a membership change or restart. A
 * source adopts the requester's view before it returns a page, and from then on rejects writes with
 * an older view. So a write either reached the source before the pass, or is also sent to the
 * requester.
 *
 * **Failures.**
 * - A request or response is lost: the request is resent with the same number, with exponential
 *   backoff from 500 ms to 8 s.
 * - A source is unavailable: the partitions that need it stay lacking.
 * - A source gets a new store: what was copied from the old one no longer counts, and the pass
 *   starts again.
 * - The epoch changes, or the requester restarts: all passes start again. The digests keep them
 *   from transferring much twice.
 *
 * **Throttling.** Copying competes with calls and heartbeats for the CPU. After each page the
 * requester therefore pauses in proportion to the time that the page took, so a busy source is
 * copied from more slowly. When a membership change begins, all pods are busy with their new roles,
 * so the passes are staggered. Otherwise writes time out at pods that get only their CPU request.
 *
 * Source: G. DeCandia et al., "Dynamo: Amazon's Highly Available Key-value Store", 2007, §4.7. We
 * use one level of hashes instead of a Merkle tree.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { Membership } from "./membership.ts";
import type { RingResponse } from "./messages.ts";
import { type Cursor, partitionCount } from "../store/records/index.ts";
import { isMajority } from "./owners.ts";

/** The progress of the pass over one other owner. */
interface Source {
  /** Where the next page starts. */
  cursor: Cursor;
  /** For how many partitions the next request has digests, at most. */
  span: number;
  /** The number of the request in flight, or 0. */
  call: number;
  sentAtMs: number;
  /** When the next request is due. */
  dueMs: number;
  /** The current timeout of a request. */
  timeoutMs: number;
  /** The generation of its store. A pass over a store that has been replaced does not count. */
  readonly generation: number;
  /** Whether it has been in sync since the start of this pass. */
  inSync: boolean;
  /** The result of the last complete pass. `partial`: the source was not in sync itself. */
  copied: "nothing" | "partial" | "complete";
  /** What `repairedBeforeMs` of this source becomes if the current pass ends now. */
  passRepairedBeforeMs: number;
  repairedBeforeMs: number;
}

/** A request for the next page of the records that this pod lacks. */
export interface AntiEntropyRequest {
  readonly to: NodeId;
  readonly call: number;
  readonly from: Cursor;
  /** The page is unlikely to cover more partitions, so their digests would be wasted. */
  readonly span: number;
}

/**
 * The first timeout of a request, and the pause before a source that was not in sync is copied
 * again.
 */
const retryMs = 500;
/** The limit of the backoff. Each repeated request makes a busy source slower still. */
const maxTimeoutMs = 8_000;
/** The time between two repair passes. */
const repairPeriodMs = 5 * 60_000;
/** The pause after a page. `minRepairMs` is the minimum while nothing is lacking. */
const throttle = { minRepairMs: 50, maxMs: 1_000 } as const;
/**
 * The limit of `span` while members change, because all pods then copy and serve at once. The
 * digests of all partitions would fill a channel's window, and writes would wait behind them.
 */
const maxSpanInChange = 64;
/** A write with a version of this age may still be in flight, by the clock of its primary. */
const maxWriteDelayMs = 60_000;
const start: Cursor = { partition: 0 };

/** The partitions in which a store was in sync, in an epoch. */
export interface SyncedPartitions {
  readonly epochNumber: number;
  readonly partitions: readonly number[];
}

/** Tracks which partitions an owner lacks, and schedules its requests for pages. */
export class AntiEntropy {
  readonly #self: NodeId;
  readonly #membership: Membership;
  readonly #staggerMs: number;
  /** The partitions that this pod owns now or next. `#lacking` is a subset. */
  readonly #owned: Set<number>;
  readonly #lacking = new Set<number>();
  readonly #sources = new Map<NodeId, Source>();
  #lastCall = 0;
  /** The number of the epoch that was reviewed last. */
  #reviewedEpoch: number;
  #hasCopiedFromAll = false;

  /**
   * Call `review` next.
   * @param saved The partitions that were in sync before a restart, if the store has lost nothing.
   * @param staggerMs The passes of a change begin this long after it, and after each other.
   */
  constructor(self: NodeId, membership: Membership, saved?: SyncedPartitions, staggerMs = 1_000) {
    this.#self = self;
    this.#membership = membership;
    this.#staggerMs = staggerMs;
    this.#owned = new Set(saved?.partitions);
    this.#reviewedEpoch = saved?.epochNumber ?? 0;
  }

  get syncedPartitions(): readonly number[] {
    return [...this.#owned].filter((partition) => !this.#lacking.has(partition));
  }

  /**
   * Whether it has completed a pass over all other owners, which therefore all accept its
   * generation.
   */
  get hasCopiedFromAll(): boolean {
    return this.#hasCopiedFromAll;
  }

  /** No source has a persistent record that was replaced before this time, in ms since 1970. */
  get repairedBeforeMs(): number {
    // Joining owners are no sources yet.
    if (this.#membership.epoch.next !== undefined) return -Infinity;
    return Math.min(...Array.from(this.#sources.values(), (it) => it.repairedBeforeMs));
  }

  /** Records that a source differs about a persistent key, whose newer record has this time. */
  differed(from: NodeId, writtenAtMs: number): void {
    const source = this.#sources.get(from);
    if (source === undefined) return;
    source.passRepairedBeforeMs = Math.min(source.passRepairedBeforeMs, writtenAtMs);
  }

  /** Marks all partitions as lacking, and restarts all passes. */
  startOver(nowMs: number): void {
    for (const partition of this.#owned) this.#lacking.add(partition);
    this.#hasCopiedFromAll = false;
    this.#findSources(nowMs);
  }

  /** Whether this pod is a current or next owner of a partition. */
  owns(partition: number): boolean {
    return this.#owned.has(partition);
  }

  /** Whether a partition is to be compared now. Repair waits while new partitions are copied. */
  wants(partition: number): boolean {
    const isRepairing = this.isDone || !this.#hasCopiedFromAll;
    return (isRepairing ? this.#owned : this.#lacking).has(partition);
  }

  /** Whether this pod owns a partition and has caught up with the other owners. */
  isInSync(partition: number): boolean {
    return this.#owned.has(partition) && !this.#lacking.has(partition);
  }

  /** Whether no partition is lacking. */
  get isDone(): boolean {
    return this.#lacking.size === 0;
  }

  /**
   * Whether it is in sync in all partitions that it owns now. Those that it only owns next do not
   * count, or pods that take over partitions from each other would deadlock.
   */
  get isInSyncAsSource(): boolean {
    return !this.#lacks((current) => current.includes(this.#self));
  }

  /**
   * Call it when the membership has changed. Returns the partitions that this pod no longer owns.
   */
  review(nowMs: number): readonly number[] {
    if (this.#sources.size === 0 || this.#membership.epoch.number > this.#reviewedEpoch) {
      return this.#reviewEpoch(nowMs);
    }
    for (const [nodeId, source] of this.#sources) {
      const isReplaced = source.generation !== this.#membership.generationOf(nodeId);
      if (isReplaced) this.#addSource(nodeId, !this.isDone, nowMs);
      // The request in flight has an older view, and will be rejected.
      else if (source.call !== 0) Object.assign(source, { call: 0, dueMs: nowMs });
    }
    return [];
  }

  #reviewEpoch(nowMs: number): readonly number[] {
    const disowned: number[] = [];
    const { number } = this.#membership.epoch;
    // In the epoch that this pod missed, its partitions may have had other owners.
    const hasMissedEpoch = number > this.#reviewedEpoch + 1;
    this.#reviewedEpoch = number;
    for (let partition = 0; partition < partitionCount; partition++) {
      const { current, next } = this.#membership.ownersOf(partition);
      if (current.includes(this.#self) || next.includes(this.#self)) {
        if (hasMissedEpoch || !this.#owned.has(partition)) this.#lacking.add(partition);
        this.#owned.add(partition);
      } else if (this.#owned.delete(partition)) {
        this.#lacking.delete(partition);
        disowned.push(partition);
      }
    }
    this.#findSources(nowMs);
    return disowned;
  }

  #findSources(nowMs: number): void {
    const isNeeded = new Map<NodeId, boolean>();
    for (const partition of this.#owned) {
      for (const nodeId of this.#membership.ownersOf(partition).current) {
        isNeeded.set(nodeId, isNeeded.get(nodeId) === true || this.#lacking.has(partition));
      }
    }
    isNeeded.delete(this.#self);
    this.#sources.clear();
    const staggerMs = this.#membership.epoch.next === undefined ? 0 : this.#staggerMs;
    for (const [nodeId, it] of isNeeded) {
      this.#addSource(nodeId, it, nowMs + (this.#sources.size + 1) * staggerMs);
    }
    this.#markSynced();
  }

  #addSource(nodeId: NodeId, isNeeded: boolean, nowMs: number): void {
    this.#sources.set(nodeId, {
      cursor: start,
      span: partitionCount,
      call: 0,
      sentAtMs: nowMs,
      dueMs: isNeeded || !this.#hasCopiedFromAll ? nowMs : nowMs + repairPeriodMs,
      timeoutMs: retryMs,
      generation: this.#membership.generationOf(nodeId),
      inSync: true,
      copied: "nothing",
      passRepairedBeforeMs: -Infinity,
      repairedBeforeMs: -Infinity,
    });
  }

  nextDeadlineMs(): number {
    let earliestMs = Infinity;
    for (const { dueMs } of this.#sources.values()) earliestMs = Math.min(earliestMs, dueMs);
    return earliestMs;
  }

  /**
   * Returns the requests that are due.
   * @param nowEpochMs The time on which the owners agree, or an earlier one.
   */
  advance(nowMs: number, nowEpochMs = 0): readonly AntiEntropyRequest[] {
    const due = [...this.#sources].filter(([, { dueMs }]) => dueMs <= nowMs);
    for (const [, source] of due) {
      if (source.cursor !== start || source.call !== 0) continue;
      // A pass leaves partitions out while others are lacking.
      source.passRepairedBeforeMs = this.isDone ? nowEpochMs - maxWriteDelayMs : -Infinity;
    }
    return due.map(([to, source]) => this.#request(to, source, nowMs));
  }

  /** Records a page, after its entries have been stored. */
  copied(
    from: NodeId,
    response: Extract<RingResponse, { readonly type: "copied" }>,
    nowMs: number,
  ): void {
    const source = this.#sources.get(from);
    if (source === undefined || source.call !== response.call) return;
    source.inSync &&= response.inSync;
    Object.assign(source, { call: 0, timeoutMs: retryMs });
    if (response.next !== undefined) {
      source.span = Math.max(1, 2 * (response.next.partition - source.cursor.partition));
      source.cursor = response.next;
      // On average, this leaves at most one page in flight for all sources together.
      const others = Math.max(1, this.#sources.size - 1);
      const pauseMs = Math.min((nowMs - source.sentAtMs) * others, throttle.maxMs);
      source.dueMs = nowMs + Math.max(pauseMs, this.isDone ? throttle.minRepairMs : 0);
      return;
    }
    source.copied = source.inSync ? "complete" : "partial";
    source.repairedBeforeMs = source.inSync ? source.passRepairedBeforeMs : -Infinity;
    this.#hasCopiedFromAll ||= [...this.#sources.values()].every(
      ({ copied }) => copied !== "nothing",
    );
    this.#markSynced();
    // A source that was not in sync is copied again soon, if a joining partition still needs it.
    const again = !source.inSync && this.#lacks((current) => !current.includes(this.#self));
    Object.assign(source, {
      cursor: start,
      span: partitionCount,
      inSync: true,
      dueMs: nowMs + (again ? retryMs : repairPeriodMs),
    });
  }

  #request(to: NodeId, source: Source, nowMs: number): AntiEntropyRequest {
    if (source.call === 0) {
      this.#lastCall += 1;
      source.call = this.#lastCall;
    } else {
      // The number stays the same, so that a late response still counts.
      source.timeoutMs = Math.min(2 * source.timeoutMs, maxTimeoutMs);
    }
    source.sentAtMs = nowMs;
    source.dueMs = nowMs + source.timeoutMs;
    const maxSpan = this.#membership.epoch.next === undefined ? Infinity : maxSpanInChange;
    return { to, call: source.call, from: source.cursor, span: Math.min(source.span, maxSpan) };
  }

  /** Marks the partitions as in sync for which enough passes are complete. */
  #markSynced(): void {
    const copiedOf = (nodeId: NodeId): Source["copied"] =>
      this.#sources.get(nodeId)?.copied ?? "nothing";
    for (const partition of this.#lacking) {
      const { current } = this.#membership.ownersOf(partition);
      const isInSync = current.includes(this.#self)
        ? current.every((nodeId) => nodeId === this.#self || copiedOf(nodeId) !== "nothing")
        : isMajority(current, (nodeId) => copiedOf(nodeId) === "complete");
      if (isInSync) this.#lacking.delete(partition);
    }
  }

  #lacks(matches: (current: readonly NodeId[]) => boolean): boolean {
    return [...this.#lacking].some((it) => matches(this.#membership.ownersOf(it).current));
  }
}
