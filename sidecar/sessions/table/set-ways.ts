import type { RemovalLog } from "./removal-log.ts";
import { control, type SetLocks } from "./set-locks.ts";
import type { SlotContent, Slots } from "./slots.ts";
import type { TableKey } from "./table-key.ts";
import { ways } from "./table-limits.ts";
import type { TableMemory } from "./table-memory.ts";

export interface SetWaysParts {
  readonly memory: TableMemory;
  readonly locks: SetLocks;
  readonly slots: Slots;
  readonly removals: RemovalLog;
}

/**
 * The sixteen ways of each set: lookup, allocation and eviction. A writer must hold the set's lock,
 * and a reader must validate its seqlock afterwards.
 */
export class SetWays {
  readonly #memory: TableMemory;
  readonly #locks: SetLocks;
  readonly #slots: Slots;
  readonly #removals: RemovalLog;

  constructor(parts: SetWaysParts) {
    this.#memory = parts.memory;
    this.#locks = parts.locks;
    this.#slots = parts.slots;
    this.#removals = parts.removals;
  }

  /** Returns the way that holds a key, or -1. */
  find(set: number, key: TableKey): number {
    const { words } = this.#memory;
    const first = this.#locks.lineOf(set) + control.fingerprints;
    const both = key.fingerprint | (key.fingerprint << 16);
    for (let pair = 0; pair < ways / 2; pair += 1) {
      // A half is zero where the fingerprint matches.
      const difference = (words[first + pair] ?? 0) ^ both;
      if (!hasZeroHalf(difference)) continue;
      const way = 2 * pair;
      if ((difference & 0xffff) === 0 && this.#slots.hasKey(this.#slots.at(set, way), key)) {
        return way;
      }
      if (difference >>> 16 === 0 && this.#slots.hasKey(this.#slots.at(set, way + 1), key)) {
        return way + 1;
      }
    }
    return -1;
  }

  countFilled(set: number): number {
    const { words } = this.#memory;
    const first = this.#locks.lineOf(set) + control.fingerprints;
    let count = 0;
    for (let pair = 0; pair < ways / 2; pair += 1) {
      const word = words[first + pair] ?? 0;
      count += ((word & 0xffff) === 0 ? 0 : 1) + (word >>> 16 === 0 ? 0 : 1);
    }
    return count;
  }

  /** Counts the ways that hold tombstones of revoked ids. */
  countRevokedIds(set: number, nowMs: number): number {
    let count = 0;
    for (let way = 0; way < ways; way += 1) {
      if (this.isFilled(set, way) && this.#slots.isRevokedId(this.#slots.at(set, way), nowMs)) {
        count += 1;
      }
    }
    return count;
  }

  isFilled(set: number, way: number): boolean {
    return this.fingerprintOf(set, way) !== 0;
  }

  /** 0 if the way is free. */
  fingerprintOf(set: number, way: number): number {
    return this.#memory.halves[this.#fingerprintIndex(set, way)] ?? 0;
  }

  /** Returns a free way of a locked set, or else the way of an entry to evict. */
  allocate(set: number, nowMs: number): number {
    const free = this.#freeWay(set);
    if (free >= 0) return free;
    const way = this.#chooseVictim(set, nowMs);
    const at = this.#slots.at(set, way);
    // A tombstone's entry was already recorded when it was removed.
    if (!this.#slots.isTombstone(at)) {
      this.#removals.record(this.#slots.isExpired(at, nowMs) ? "expire" : "evict", at);
    }
    return way;
  }

  /**
   * Writes a way of a locked set. If the writer is killed, `writing` tells the repair which way to
   * free.
   */
  write(key: TableKey, content: SlotContent, set: number, way: number): void {
    const line = this.#locks.lineOf(set);
    this.#beginWrite(line, way);
    this.#slots.write(this.#slots.at(set, way), key, content);
    this.#memory.setByte((line + control.referenced) * 4 + way, 0);
    this.#memory.setHalf(this.#fingerprintIndex(set, way), key.fingerprint);
    this.#memory.storeInOrder(line + control.writing, 0);
  }

  /** Frees a way of a locked set. */
  free(set: number, way: number): void {
    const line = this.#locks.lineOf(set);
    this.#beginWrite(line, way);
    this.#slots.wipe(this.#slots.at(set, way));
    this.#memory.setHalf(this.#fingerprintIndex(set, way), 0);
    this.#memory.storeInOrder(line + control.writing, 0);
  }

  /** Sets the way's reference bit for CLOCK eviction. */
  markReferenced(set: number, way: number): void {
    const line = this.#locks.lineOf(set);
    const byte = (line + control.referenced) * 4 + way;
    if (this.#memory.bytes[byte] === 0) this.#memory.setByte(byte, 1);
  }

  /** Records which way is being written, for a repair. */
  #beginWrite(line: number, way: number): void {
    this.#memory.storeInOrder(line + control.writing, way + 1);
  }

  /** The index of a way's fingerprint, in 16-bit units. */
  #fingerprintIndex(set: number, way: number): number {
    return (this.#locks.lineOf(set) + control.fingerprints) * 2 + way;
  }

  /** Returns -1 if the set is full. */
  #freeWay(set: number): number {
    const { words } = this.#memory;
    const first = this.#locks.lineOf(set) + control.fingerprints;
    for (let pair = 0; pair < ways / 2; pair += 1) {
      const word = words[first + pair] ?? 0;
      if (hasZeroHalf(word)) return 2 * pair + ((word & 0xffff) === 0 ? 0 : 1);
    }
    return -1;
  }

  /**
   * CLOCK eviction: picks a way that was not read since the hand last passed it. Revoked ids are
   * evicted last. Only a candidate's slot is read, because sixteen slots would be sixteen cache
   * misses.
   */
  #chooseVictim(set: number, nowMs: number): number {
    const line = this.#locks.lineOf(set);
    const referenced = (line + control.referenced) * 4;
    let hand = (this.#memory.words[line + control.hand] ?? 0) & (ways - 1);
    for (let step = 0; step < 2 * ways; step += 1) {
      if (this.#memory.bytes[referenced + hand] !== 0) this.#memory.setByte(referenced + hand, 0);
      else if (!this.#slots.isRevokedId(this.#slots.at(set, hand), nowMs)) break;
      hand = (hand + 1) & (ways - 1);
    }
    this.#memory.setWord(line + control.hand, (hand + 1) & (ways - 1));
    return hand;
  }
}

/** Whether one of a word's halves is 0. Source: S. E. Anderson, "Bit Twiddling Hacks". */
function hasZeroHalf(word: number): boolean {
  return ((word - 0x1_0001) & ~word & 0x8000_8000) !== 0;
}
