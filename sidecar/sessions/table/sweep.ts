import type { Clock } from "../../../runtime/pure/ports.ts";
import type { Cache } from "./cache.ts";
import type { Departures } from "./departures.ts";
import type { Layout } from "./geometry.ts";
import type { TagHash } from "./revocations.ts";
import type { SetLocks } from "./set-locks.ts";
import type { SetWays } from "./set-ways.ts";
import type { Slots } from "./slots.ts";
import { ways } from "./table-limits.ts";

/** About 50,000 entries. Sampling them takes less than a millisecond. */
const maxSetsOfEstimate = 4_096;

export interface SweepParts {
  readonly layout: Layout;
  readonly locks: SetLocks;
  readonly slots: Slots;
  readonly ways: SetWays;
  readonly departures: Departures;
  readonly cache: Cache;
  readonly machineClock: Clock;
}

/**
 * Scans the table incrementally, frees expired entries and counts the others. A busy set is left
 * for the next pass.
 */
export class Sweep {
  readonly #parts: SweepParts;
  #next = 0;
  #counting = 0;
  #counted: number | undefined;

  constructor(parts: SweepParts) {
    this.#parts = parts;
  }

  /** The number of entries at the last complete pass, or an estimate before the first one. */
  get entryCount(): number {
    return this.#counted ?? this.#estimate();
  }

  /**
   * Continues the scan where the last call stopped.
   * @param sets How many sets to scan.
   */
  goOn(sets: number, nowMs: number): void {
    const { layout, machineClock } = this.#parts;
    const machineMs = machineClock.nowMs();
    for (let looked = 0; looked < sets; looked += 1) {
      this.#counting += this.#sweepSet(this.#next, nowMs, machineMs);
      this.#next += 1;
      if (this.#next < layout.sets) continue;
      this.#counted = this.#counting;
      this.#next = 0;
      this.#counting = 0;
      return;
    }
  }

  /**
   * Frees every entry that has a tag. That includes entries written during the scan, because they
   * may have replaced one that was to be revoked.
   * @param maxSets The maximum number of sets to scan.
   * @returns Whether all sets were scanned and none was busy.
   */
  revoke(tag: TagHash, maxSets: number): boolean {
    const { layout, slots, departures } = this.#parts;
    const sets = Math.min(layout.sets, maxSets);
    let isWhole = sets === layout.sets;
    for (let set = 0; set < sets; set += 1) {
      const isMatch = (at: number): boolean => slots.hasTag(at, tag);
      const isDone = this.#freeWhere(set, isMatch, (at) => {
        departures.note("revoke", at);
      });
      isWhole &&= isDone;
    }
    return isWhole;
  }

  /** The hash spreads keys evenly, so the first sets are a fair sample. */
  #estimate(): number {
    const { layout, ways: setWays } = this.#parts;
    const sets = Math.min(layout.sets, maxSetsOfEstimate);
    let filled = 0;
    for (let set = 0; set < sets; set += 1) filled += setWays.filled(set);
    return Math.round((filled * layout.sets) / sets);
  }

  /** Returns the number of live entries in the set. */
  #sweepSet(set: number, nowMs: number, machineMs: number): number {
    const { slots, ways: setWays, departures, cache } = this.#parts;
    const isGone = (at: number): boolean =>
      slots.isCached(at)
        ? !cache.isCurrent(at, machineMs)
        : slots.isOver(at, nowMs) || slots.hasRevokedTag(at);
    let alive = 0;
    let isAnyOver = false;
    for (let way = 0; way < ways; way += 1) {
      if (!setWays.isFilled(set, way)) continue;
      const at = slots.at(set, way);
      if (slots.isAlive(at, nowMs) || cache.isCurrent(at, machineMs)) alive += 1;
      else isAnyOver ||= isGone(at);
    }
    if (!isAnyOver) return alive;
    this.#freeWhere(set, isGone, (at) => {
      // The session of a cache entry may live on.
      if (slots.isTombstone(at) || slots.isCached(at)) return;
      departures.note(slots.isOver(at, nowMs) ? "expire" : "revoke", at);
    });
    return alive;
  }

  /** Returns false if a live process holds the set's lock. */
  #freeWhere(
    set: number,
    isToGo: (at: number) => boolean,
    beforeItGoes: (at: number) => void,
  ): boolean {
    const { locks, slots, ways: setWays } = this.#parts;
    const line = locks.lineOf(set);
    if (!locks.acquire(line)) return false;
    try {
      for (let way = 0; way < ways; way += 1) {
        const at = slots.at(set, way);
        if (!setWays.isFilled(set, way) || !isToGo(at)) continue;
        beforeItGoes(at);
        setWays.free(set, way);
      }
      return true;
    } finally {
      locks.release(line);
    }
  }
}
