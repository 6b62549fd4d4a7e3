/**
 * The locks of the session table: one seqlock for each set, which survives the death of its holder.
 *
 * **The problem.** All processes of a pod map one table and use it directly. Reads must be nearly
 * as fast as those of a Map, and must never return a torn value. Any process may be killed or
 * paused between any two stores, and must not block the others. Robust mutexes and `kill(pid, 0)`
 * do not work, because containers have separate PID namespaces. Heartbeats do not work either,
 * because a paused process would look dead.
 *
 * **Memory layout.** The table is a 16-way set-associative cache in one file, with these regions
 * (geometry.ts has the offsets):
 * - the header, one page (header.ts);
 * - counters for each of the 255 *process slots* (counters.ts);
 * - one *control line* of 64 bytes for each set, and one more that locks the revoked tags;
 * - the revoked tags (revocations.ts), then the leases and grants of the cache (cache.ts);
 * - 16 *slots* for each set, one for each *way*, which hold the entries (slots.ts).
 *
 * A control line has the lock word, a `writing` word, a 16-bit *fingerprint* of each way's key (0
 * if the way is free), and the state of CLOCK eviction. A key may be in either of two sets
 * (key-lock.ts).
 *
 * **The lock word** is `sequence << 9 | process slot << 1 | locked`. One compare-and-swap sets the
 * lock bit and the owner together, so a waiter always knows who holds the lock. Each release
 * increments the sequence.
 *
 * **A writer** takes the lock, stores the number of the way plus 1 in `writing`, writes the slot,
 * writes the fingerprint, clears `writing`, and releases the lock. A touch changes one double with
 * one store, and so does not need `writing`.
 *
 * **A reader** takes no lock. It loads the word, reads the set if it is unlocked, and loads the
 * word again. If the word has changed, it discards what it has read and retries. Until then the
 * data may be torn, so lengths are clamped to the slot. table-memory.ts provides the memory
 * ordering.
 *
 * **Failures.** A waiter that sees the same locked word 1,000 times asks whether the owner is
 * alive. Each process holds a kernel file lock for its slot, which the kernel releases when the
 * process dies (shm/process-slots.ts).
 * - The owner is dead: the waiter *repairs* the set. It takes the lock over with a
 *   compare-and-swap, frees the way that `writing` names, and releases the lock. If it dies too,
 *   the next waiter repeats this.
 * - The owner is alive but paused: after 1 ms the operation returns `busy`, and its caller retries
 *   later. `busy` is never reported as a miss, which would sign a user out.
 * - A new process has taken the dead owner's slot: the owner now looks alive. So each process
 *   repairs the locks of its own slot when it attaches, and again periodically.
 * - The control line has an impossible value: the table is marked corrupt, and is replaced.
 *
 * A read-only process cannot repair, and treats every locked set as busy.
 *
 * **Invariants.** A lock is never taken from a live process. A killed writer loses at most the one
 * entry that it was writing. Every wait is bounded.
 *
 * Source: H.-J. Boehm, "Can Seqlocks Get Along With Programming Language Memory Models?", 2012.
 */
import type { Clock } from "../../../runtime/pure/ports.ts";
import { type Layout } from "./geometry.ts";
import { isFrozen } from "./header.ts";
import { controlBytes, processSlots } from "./sizes.ts";
import { ways } from "./table-limits.ts";
import type { TableMemory } from "./table-memory.ts";

/** The word offsets in a control line. */
export const control = { lock: 0, writing: 1, fingerprints: 2, referenced: 10, hand: 14 } as const;

export interface Liveness {
  /** Whether a process or worker thread holds this slot. */
  isAlive(slot: number): boolean;
}

/** The dependencies of the locks. */
export interface SetLocksOptions {
  readonly memory: TableMemory;
  readonly layout: Layout;
  /** The slot of this process, 0 … 254. */
  readonly slot: number;
  readonly liveness: Liveness;
  readonly clock: Clock;
  /** Called after a lock was taken over from a dead process. */
  readonly onRepaired: () => void;
  /** Called if a control line has a value that no correct process writes. */
  readonly onCorrupt: () => void;
}

/** Spins on a locked word between two checks of its owner. */
const spinsPerLivenessCheck = 1_000;
/** The longest wait for a lock that live processes hold. */
const maxWaitMs = 1;
/** After a wait has timed out, further waits give up early for this long. */
const failFastMs = 5;
const wordsPerLine = controlBytes / 4;

/** The locks of all sets. A lock is identified by `line`, the word index of its control line. */
export class SetLocks {
  readonly #options: SetLocksOptions;
  readonly #memory: TableMemory;
  readonly #ownerBits: number;
  readonly #firstLine: number;
  #failFastUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: SetLocksOptions) {
    this.#options = options;
    this.#memory = options.memory;
    this.#ownerBits = (options.slot << 1) | 1;
    this.#firstLine = options.layout.controlsAt / 4;
  }

  lineOf(set: number): number {
    return this.#firstLine + set * wordsPerLine;
  }

  /** The lock of the revoked tags. */
  get revocationsLine(): number {
    return this.lineOf(this.#options.layout.sets);
  }

  /**
   * Takes a lock. This process must not hold it already.
   * @returns false if a live process holds it, or if the table is frozen.
   */
  acquire(line: number): boolean {
    if (!this.#lock(line)) return false;
    if (!isFrozen(this.#memory)) return true;
    this.release(line);
    return false;
  }

  #lock(line: number): boolean {
    // A plain load is enough, because the compare-and-swap validates it.
    let word = this.#memory.words[line] ?? 0;
    for (;;) {
      if (!isLocked(word) && this.#memory.compareAndSwap(line, word, word | this.#ownerBits))
        return true;
      word = this.waitForUnlock(line);
      if (isLocked(word)) return false;
    }
  }

  /** Takes the second lock of a write. It neither waits nor repairs. */
  tryAcquire(line: number): boolean {
    const word = this.#memory.load(line);
    return !isLocked(word) && this.#memory.compareAndSwap(line, word, word | this.#ownerBits);
  }

  release(line: number): void {
    const word = this.#memory.words[line] ?? 0;
    this.#memory.storeInOrder(line, ((word >>> 9) + 1) << 9);
  }

  /** Loads a lock word without waiting. */
  wordOf(line: number): number {
    return this.#memory.load(line);
  }

  /**
   * Waits until a lock is free, and returns its word. A locked word means that the wait timed out.
   */
  waitForUnlock(line: number): number {
    const word = this.#memory.load(line);
    return isLocked(word) ? this.#spin(line, word) : word;
  }

  /** Ends a seqlock read: whether no writer has locked the set since `word` was loaded. */
  isUnchanged(line: number, word: number): boolean {
    this.#memory.readBarrier();
    return this.#memory.load(line) === word;
  }

  /**
   * Repairs the locks that name this process's slot. Call it only between operations: such a lock
   * was then left by an earlier process in the slot, or by a stray store.
   * @param first The first of `count` sets. The index after the last set is the lock of the revoked
   *   tags.
   */
  repairOwn(first: number, count: number): void {
    const end = Math.min(first + count, this.#options.layout.sets + 1);
    for (let set = first; set < end; set += 1) {
      const line = this.lineOf(set);
      const word = this.#memory.load(line);
      if ((word & 0x1ff) === this.#ownerBits) this.#repair(line, word);
    }
  }

  #spin(line: number, first: number): number {
    const { clock } = this.#options;
    const startMs = clock.nowMs();
    // Many calls may need a lock that one paused process holds. Only the first waits the full time.
    const failsFast = startMs < this.#failFastUntilMs;
    for (let [word, unchangedSpins, spins] = [first, 0, 1]; ; spins += 1) {
      const now = this.#memory.load(line);
      if (!isLocked(now)) return now;
      unchangedSpins = now === word ? unchangedSpins + 1 : 0;
      word = now;
      if (spins % spinsPerLivenessCheck !== 0) continue;
      if (unchangedSpins >= spinsPerLivenessCheck && this.#isDead((word >>> 1) & 0xff)) {
        this.#repair(line, word);
        word = this.#memory.load(line);
        if (!isLocked(word)) return word;
      }
      // The timeout also applies if the word keeps changing, which a faulty program could cause.
      if (failsFast || clock.nowMs() - startMs >= maxWaitMs) {
        this.#failFastUntilMs = clock.nowMs() + failFastMs;
        return word;
      }
    }
  }

  #isDead(owner: number): boolean {
    const { slot, liveness } = this.#options;
    // A slot has one thread, so a lock that names this slot was left by an earlier process.
    return owner === slot || !liveness.isAlive(owner);
  }

  /** Takes a lock over from a dead process, and discards the entry that it was writing. */
  #repair(line: number, word: number): void {
    // The sequence must change. If this process now has the dead one's slot, the word would
    // otherwise stay the same, and two processes could both win the compare-and-swap.
    if (!this.#memory.compareAndSwap(line, word, (((word >>> 9) + 1) << 9) | this.#ownerBits))
      return;
    const writing = this.#memory.load(line + control.writing);
    const isValid = writing >= 0 && writing <= ways && ((word >>> 1) & 0xff) < processSlots;
    if (isValid && writing > 0) {
      this.#memory.setHalf((line + control.fingerprints) * 2 + writing - 1, 0);
    }
    this.#memory.store(line + control.writing, 0);
    this.release(line);
    this.#options.onRepaired();
    if (!isValid) this.#options.onCorrupt();
  }
}

export function isLocked(word: number): boolean {
  return (word & 1) === 1;
}
