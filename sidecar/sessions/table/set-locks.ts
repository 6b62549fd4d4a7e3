/**
 * The lock of each set: one word, sequence << 9 | process slot << 1 | locked. Owner and lock change
 * in one step, so that whoever finds a word locked can ask whether its owner lives. The sequence
 * tells a reader, which locks nothing, whether a writer was there meanwhile.
 */
import type { Clock } from "../../../runtime/pure/ports.ts";
import { type Layout } from "./geometry.ts";
import { isFrozen } from "./header.ts";
import { controlBytes, processSlots } from "./sizes.ts";
import { ways } from "./table-limits.ts";
import type { TableMemory } from "./table-memory.ts";

/** Words of a control line. */
export const control = { lock: 0, writing: 1, fingerprints: 2, marks: 10, hand: 14 } as const;

/** Tells whether processes live. */
export interface Liveness {
  /** Whether the process or worker thread of a slot is attached still. */
  isAlive(slot: number): boolean;
}

/** What locks work with. */
export interface SetLocksOptions {
  readonly memory: TableMemory;
  readonly layout: Layout;
  /** Slot of this process, 0 … 254. */
  readonly slot: number;
  readonly liveness: Liveness;
  readonly clock: Clock;
  /** A set was locked by somebody who is gone; what they were writing is gone too. */
  readonly onRepaired: () => void;
  /** What stood in a lock's line was written by no process. */
  readonly onCorrupt: () => void;
}

/** Looks at a locked word before its owner is asked for. */
const spinsUntilAsked = 1_000;
/** Longest wait for a set that living writers hold one after the other. */
const maxWaitMs = 1;
/** After a wait that was in vain nobody waits again for this long. */
const hurryMs = 5;
const wordsOfControl = controlBytes / 4;

/** See the head of the file. Words of a set are named by `line`, the index of its first. */
export class SetLocks {
  readonly #options: SetLocksOptions;
  readonly #memory: TableMemory;
  readonly #owned: number;
  readonly #firstLine: number;
  #hurriedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: SetLocksOptions) {
    this.#options = options;
    this.#memory = options.memory;
    this.#owned = (options.slot << 1) | 1;
    this.#firstLine = options.layout.controlsAt / 4;
  }

  /** @returns index of the set's first word. */
  lineOf(set: number): number {
    return this.#firstLine + set * wordsOfControl;
  }

  /** The lock of the revoked tags. */
  get revocationsLine(): number {
    return this.lineOf(this.#options.layout.sets);
  }

  /**
   * Must not be called for a lock that this process holds.
   * @returns whether it is held now; false: a live process holds it, or the table is frozen.
   */
  acquire(line: number): boolean {
    if (!this.#lock(line)) return false;
    if (!isFrozen(this.#memory)) return true;
    this.release(line);
    return false;
  }

  #lock(line: number): boolean {
    // The exchange tells whether what was read is true still.
    let word = this.#memory.words[line] ?? 0;
    for (;;) {
      if (!isLocked(word) && this.#memory.exchange(line, word, word | this.#owned)) return true;
      word = this.unlockedWord(line);
      if (isLocked(word)) return false;
    }
  }

  /** Takes the second lock of a write, without any wait; the dead are not looked for. */
  tryAcquire(line: number): boolean {
    const word = this.#memory.load(line);
    return !isLocked(word) && this.#memory.exchange(line, word, word | this.#owned);
  }

  release(line: number): void {
    const word = this.#memory.words[line] ?? 0;
    this.#memory.storeInOrder(line, ((word >>> 9) + 1) << 9);
  }

  /** A set's word as it is. */
  wordOf(line: number): number {
    return this.#memory.load(line);
  }

  /** Waits until nobody holds a set. @returns its word; a locked one: somebody who lives has it. */
  unlockedWord(line: number): number {
    const word = this.#memory.load(line);
    return isLocked(word) ? this.#waited(line, word) : word;
  }

  /** Whether a reader saw the set as it was when it read that word. */
  isUnchanged(line: number, word: number): boolean {
    this.#memory.finishReads();
    return this.#memory.load(line) === word;
  }

  /**
   * Frees what is locked in the name of this process's slot while it writes nothing: left by an
   * earlier process of the slot, or written by none.
   * @param first set; `count` of them, the one beyond the last is the lock of the revoked tags.
   */
  repairOwn(first: number, count: number): void {
    const end = Math.min(first + count, this.#options.layout.sets + 1);
    for (let set = first; set < end; set += 1) {
      const line = this.lineOf(set);
      const word = this.#memory.load(line);
      if ((word & 0x1ff) === this.#owned) this.#repair(line, word);
    }
  }

  #waited(line: number, first: number): number {
    const { clock } = this.#options;
    const beganMs = clock.nowMs();
    // Many calls may want what one paused process holds: one of them waits for it, not each.
    const isHurried = beganMs < this.#hurriedUntilMs;
    for (let [word, same, looks] = [first, 0, 1]; ; looks += 1) {
      const now = this.#memory.load(line);
      if (!isLocked(now)) return now;
      same = now === word ? same + 1 : 0;
      word = now;
      if (looks % spinsUntilAsked !== 0) continue;
      if (same >= spinsUntilAsked && this.#isGone((word >>> 1) & 0xff)) {
        this.#repair(line, word);
        word = this.#memory.load(line);
        if (!isLocked(word)) return word;
      }
      // However often the word changes: a program of the pod can store another one all the time.
      if (isHurried || clock.nowMs() - beganMs >= maxWaitMs) {
        this.#hurriedUntilMs = clock.nowMs() + hurryMs;
        return word;
      }
    }
  }

  #isGone(owner: number): boolean {
    const { slot, liveness } = this.#options;
    // One's own: one thread writes at a time, so it is from before this process had the slot.
    return owner === slot || !liveness.isAlive(owner);
  }

  /** Takes a set over from somebody who is gone: what they were writing is not there. */
  #repair(line: number, word: number): void {
    // Another sequence: where the dead one's slot is one's own by now, the word would be the same,
    // and two who repair would both believe that it is theirs.
    if (!this.#memory.exchange(line, word, (((word >>> 9) + 1) << 9) | this.#owned)) return;
    const writing = this.#memory.load(line + control.writing);
    const isPossible = writing >= 0 && writing <= ways && ((word >>> 1) & 0xff) < processSlots;
    if (isPossible && writing > 0) {
      this.#memory.setHalf((line + control.fingerprints) * 2 + writing - 1, 0);
    }
    this.#memory.store(line + control.writing, 0);
    this.release(line);
    this.#options.onRepaired();
    if (!isPossible) this.#options.onCorrupt();
  }
}

/** Whether a word is that of a locked set. */
export function isLocked(word: number): boolean {
  return (word & 1) === 1;
}
