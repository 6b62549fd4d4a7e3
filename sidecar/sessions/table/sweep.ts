import type { Clock } from "../../../runtime/pure/ports.ts";
import type { Cache } from "./cache.ts";
import type { RemovalLog } from "./removal-log.ts";
import type { Layout } from "./geometry.ts";
import type { TagHash } from "./revocations.ts";
import type { SetLocks } from "./set-locks.ts";
import type { SetWays } from "./set-ways.ts";
import type { Slots } from "./slots.ts";
import { ways } from "./table-limits.ts";

/** About 50,000 entries. Sampling them takes less than a millisecond. */
const maxSampledSets = 4_096;

export interface SweepParts {
  readonly layout: Layout;
  readonly locks: SetLocks;
  readonly slots: Slots;
  readonly ways: SetWays;
  readonly removals: RemovalLog;
  readonly cache: Cache;
  readonly machineClock: Clock;
}

/**
 * Scans the table incrementally, frees expired entries and counts the others. A busy set is left
 * for the next pass.
 */
export class Sweep {
  readonly #parts: SweepParts;
  #nextSet = 0;
  #partialCount = 0;
  #lastCount: number | undefined;

  constructor(parts: SweepParts) {
    this.#parts = parts;
  }

  /** The number of entries at the last complete pass, or an estimate before the first one. */
  get entryCount(): number {
    return this.#lastCount ?? this.#estimate();
  }

  /**
   * Continues the scan where the last call stopped.
   * @param sets How many sets to scan.
   * @returns Whether a pass has ended with the same count as the one before.
   */
  advance(sets: number, nowMs: number): boolean {
    const { layout, machineClock } = this.#parts;
    const machineMs = machineClock.nowMs();
    for (let scanned = 0; scanned < sets; scanned += 1) {
      this.#partialCount += this.#sweepSet(this.#nextSet, nowMs, machineMs);
      this.#nextSet += 1;
      if (this.#nextSet < layout.sets) continue;
      const isUnchanged = this.#lastCount === this.#partialCount;
      this.#lastCount = this.#partialCount;
      this.#nextSet = 0;
      this.#partialCount = 0;
      return isUnchanged;
    }
    return false;
  }

  /**
   * Frees every entry that has a tag. That includes entries written during the scan, because they
   * may have replaced one that was to be revoked.
   * @param maxSets The maximum number of sets to scan.
   * @returns Whether all sets were scanned and none was busy.
   */
  revoke(tag: TagHash, maxSets: number): boolean {
    const { layout, slots, removals } = this.#parts;
    const sets = Math.min(layout.sets, maxSets);
    let isComplete = sets === layout.sets;
    for (let set = 0; set < sets; set += 1) {
      const isMatch = (at: number): boolean => slots.hasTag(at, tag);
      const isDone = this.#freeWhere(set, isMatch, (at) => {
        removals.record("revoke", at);
      });
      isComplete &&= isDone;
    }
    return isComplete;
  }

  /** The hash spreads keys evenly, so the first sets are a fair sample. */
  #estimate(): number {
    const { layout, ways: setWays } = this.#parts;
    const sets = Math.min(layout.sets, maxSampledSets);
    let filled = 0;
    for (let set = 0; set < sets; set += 1) filled += setWays.countFilled(set);
    return Math.round((filled * layout.sets) / sets);
  }

  /** Returns the number of live entries in the set. */
  #sweepSet(set: number, nowMs: number, machineMs: number): number {
    const { slots, ways: setWays, removals, cache } = this.#parts;
    const isDead = (at: number): boolean =>
      slots.isCached(at)
        ? !cache.isCurrent(at, machineMs)
        : slots.isExpired(at, nowMs) || slots.hasRevokedTag(at);
    let alive = 0;
    let hasDead = false;
    for (let way = 0; way < ways; way += 1) {
      if (!setWays.isFilled(set, way)) continue;
      const at = slots.at(set, way);
      if (slots.isAlive(at, nowMs) || cache.isCurrent(at, machineMs)) alive += 1;
      else hasDead ||= isDead(at);
    }
    if (!hasDead) return alive;
    this.#freeWhere(set, isDead, (at) => {
      // The session of a cache entry may live on.
      if (slots.isTombstone(at) || slots.isCached(at)) return;
      removals.record(slots.isExpired(at, nowMs) ? "expire" : "revoke", at);
    });
    return alive;
  }

  /** Returns false if a live process holds the set's lock. */
  #freeWhere(
    set: number,
    shouldFree: (at: number) => boolean,
    beforeFree: (at: number) => void,
  ): boolean {
    const { locks, slots, ways: setWays } = this.#parts;
    const line = locks.lineOf(set);
    if (!locks.acquire(line)) return false;
    try {
      for (let way = 0; way < ways; way += 1) {
        const at = slots.at(set, way);
        if (!setWays.isFilled(set, way) || !shouldFree(at)) continue;
        beforeFree(at);
        setWays.free(set, way);
      }
      return true;
    } finally {
      locks.release(line);
    }
  }
}
