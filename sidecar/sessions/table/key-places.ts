/**
 * Locks and locates a key, which may be in its home set or in its alternate set. Every change of a
 * key holds the lock of its home set, so two processes cannot insert one key into both sets. A
 * write to the alternate set holds that set's lock too.
 */
import { isLocked, type SetLocks } from "./set-locks.ts";
import type { SetWays } from "./set-ways.ts";
import type { TableKey } from "./table-key.ts";

/** New keys go to the home set until this many of its ways are filled. */
const homeWays = 13;
/** How often a read of a set is retried while other processes write to it. */
export const maxReads = 100;
/** How often a writer starts over because the second lock was taken. */
const maxTries = 100;
const noLine = -1;

type Outcome = "held" | "busy" | "again";

/** The locks of one key at a time. The next `acquire` overwrites `set` and `way`. */
export class KeyPlaces {
  /** The set that contains the key, or into which it is to be inserted. */
  set = 0;
  /** -1 if the key is absent. */
  way = -1;
  readonly #locks: SetLocks;
  readonly #ways: SetWays;
  #homeLine = noLine;
  #otherLine = noLine;

  constructor(locks: SetLocks, ways: SetWays) {
    this.#locks = locks;
    this.#ways = ways;
  }

  /**
   * Locks a key until `release`.
   * @param mayInsert Whether to choose a set for the key if it is absent.
   * @returns false if a live process holds one of the locks. No lock is held then.
   */
  hold(key: TableKey, isNew: boolean): boolean {
    for (let tries = 0; tries < maxTries; tries += 1) {
      const outcome = this.#tryToHold(key, isNew);
      if (outcome !== "again") return outcome === "held";
      // To avoid deadlock, a process waits for a second lock only in ascending order of sets.
      // Otherwise it releases the first lock and waits here.
      if (isLocked(this.#locks.unlockedWord(this.#locks.lineOf(key.other)))) return false;
    }
    return false;
  }

  release(): void {
    if (this.#otherLine !== noLine) this.#locks.release(this.#otherLine);
    this.#locks.release(this.#homeLine);
  }

  #tryToHold(key: TableKey, isNew: boolean): Outcome {
    const home = this.#locks.lineOf(key.home);
    if (!this.#locks.acquire(home)) return "busy";
    this.#homeLine = home;
    this.#otherLine = noLine;
    this.set = key.home;
    this.way = this.#ways.of(key.home, key);
    if (this.way >= 0) return "held";
    // The key may be evicted from the alternate set meanwhile. It cannot be inserted there, because
    // that needs the home lock.
    const elsewhere = this.#peek(key.other, key);
    const outcome =
      elsewhere === undefined
        ? "again"
        : elsewhere >= 0 || (isNew && this.#goesToOther(key))
          ? this.#holdOther(key)
          : "held";
    if (outcome !== "held") this.#locks.release(home);
    return outcome;
  }

  /** Call it with the home lock held. */
  #holdOther(key: TableKey): Outcome {
    const other = this.#locks.lineOf(key.other);
    if (key.other > key.home) {
      if (!this.#locks.acquire(other)) return "busy";
    } else if (!this.#locks.tryAcquire(other)) {
      return "again";
    }
    this.#otherLine = other;
    this.set = key.other;
    this.way = this.#ways.of(key.other, key);
    return "held";
  }

  #goesToOther(key: TableKey): boolean {
    const inHome = this.#ways.filled(key.home);
    return inHome >= homeWays && this.#ways.filled(key.other) < inHome;
  }

  /**
   * Finds a key in a set that is not locked by this process. Returns undefined if the set is busy.
   * It must not wait, because the holder may be waiting for this process's lock.
   */
  #peek(set: number, key: TableKey): number | undefined {
    const line = this.#locks.lineOf(set);
    for (let reads = 0; reads < maxReads; reads += 1) {
      const word = this.#locks.wordOf(line);
      if (isLocked(word)) return undefined;
      const way = this.#ways.of(set, key);
      if (this.#locks.isUnchanged(line, word)) return way;
    }
    return undefined;
  }
}
