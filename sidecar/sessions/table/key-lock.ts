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
export const maxReadAttempts = 100;
/** How often a writer starts over because the second lock was taken. */
const maxLockAttempts = 100;
const noLine = -1;

type Outcome = "held" | "busy" | "again";

/** The locks of one key at a time. The next `acquire` overwrites `set` and `way`. */
export class KeyLock {
  /** The set that contains the key, or into which it is to be inserted. */
  set = 0;
  /** -1 if the key is absent. */
  way = -1;
  readonly #locks: SetLocks;
  readonly #ways: SetWays;
  #homeLine = noLine;
  #alternateLine = noLine;

  constructor(locks: SetLocks, ways: SetWays) {
    this.#locks = locks;
    this.#ways = ways;
  }

  /**
   * Locks a key until `release`.
   * @param mayInsert Whether to choose a set for the key if it is absent.
   * @returns false if a live process holds one of the locks. No lock is held then.
   */
  acquire(key: TableKey, mayInsert: boolean): boolean {
    for (let tries = 0; tries < maxLockAttempts; tries += 1) {
      const outcome = this.#tryAcquire(key, mayInsert);
      if (outcome !== "again") return outcome === "held";
      // To avoid deadlock, a process waits for a second lock only in ascending order of sets.
      // Otherwise it releases the first lock and waits here.
      if (isLocked(this.#locks.waitForUnlock(this.#locks.lineOf(key.alternate)))) return false;
    }
    return false;
  }

  release(): void {
    if (this.#alternateLine !== noLine) this.#locks.release(this.#alternateLine);
    this.#locks.release(this.#homeLine);
  }

  #tryAcquire(key: TableKey, mayInsert: boolean): Outcome {
    const home = this.#locks.lineOf(key.home);
    if (!this.#locks.acquire(home)) return "busy";
    this.#homeLine = home;
    this.#alternateLine = noLine;
    this.set = key.home;
    this.way = this.#ways.find(key.home, key);
    if (this.way >= 0) return "held";
    // The key may be evicted from the alternate set meanwhile. It cannot be inserted there, because
    // that needs the home lock.
    const alternateWay = this.#peek(key.alternate, key);
    const outcome =
      alternateWay === undefined
        ? "again"
        : alternateWay >= 0 || (mayInsert && this.#prefersAlternate(key))
          ? this.#acquireAlternate(key)
          : "held";
    if (outcome !== "held") this.#locks.release(home);
    return outcome;
  }

  /** Call it with the home lock held. */
  #acquireAlternate(key: TableKey): Outcome {
    const other = this.#locks.lineOf(key.alternate);
    if (key.alternate > key.home) {
      if (!this.#locks.acquire(other)) return "busy";
    } else if (!this.#locks.tryAcquire(other)) {
      return "again";
    }
    this.#alternateLine = other;
    this.set = key.alternate;
    this.way = this.#ways.find(key.alternate, key);
    return "held";
  }

  #prefersAlternate(key: TableKey): boolean {
    const inHome = this.#ways.countFilled(key.home);
    return inHome >= homeWays && this.#ways.countFilled(key.alternate) < inHome;
  }

  /**
   * Finds a key in a set that is not locked by this process. Returns undefined if the set is busy.
   * It must not wait, because the holder may be waiting for this process's lock.
   */
  #peek(set: number, key: TableKey): number | undefined {
    const line = this.#locks.lineOf(set);
    for (let reads = 0; reads < maxReadAttempts; reads += 1) {
      const word = this.#locks.wordOf(line);
      if (isLocked(word)) return undefined;
      const way = this.#ways.find(set, key);
      if (this.#locks.isUnchanged(line, word)) return way;
    }
    return undefined;
  }
}
