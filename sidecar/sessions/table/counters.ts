/**
 * What each process did to the table, in lines of its own: nobody waits for anybody to count. Read
 * by summing them up.
 */
import { type Layout } from "./geometry.ts";
import { counterBytes, processSlots } from "./sizes.ts";
import { isPlausibleMs } from "../../../runtime/pure/stamp.ts";
import type { TableMemory } from "./table-memory.ts";

/** Why an entry left its slot. */
export type Departure = "evict" | "expire" | "delete" | "replace" | "revoke";

/**
 * Place of each counter in a line. `repair`: a lock was taken over from a process that was killed,
 * with the entry that it wrote, if any.
 */
export const counter = {
  hit: 0,
  miss: 1,
  write: 2,
  evict: 3,
  expire: 4,
  delete: 5,
  replace: 6,
  revoke: 7,
  repair: 8,
} as const;

/** What is counted. */
export type Counted = keyof typeof counter;

/** Counts since the table was made. */
export type Counts = Readonly<Record<Counted, number>>;

/** Doubles behind the counters. */
const lastWriteDouble = 14;
const processIdDouble = 15;

/** The line of one process, and a look at those of all. */
export class Counters {
  readonly #memory: TableMemory;
  readonly #first: number;
  readonly #own: number;

  /** @param slot of this process; −1: it only reads the table, and is not counted. */
  constructor(memory: TableMemory, layout: Layout, slot: number) {
    this.#memory = memory;
    this.#first = layout.countersAt / 8;
    this.#own = slot < 0 ? -1 : this.#lineOf(slot);
  }

  /** @param which of `counter`. */
  add(which: number): void {
    if (this.#own < 0) return;
    const double = this.#own + which;
    this.#memory.setDouble(double, (this.#memory.doubles[double] ?? 0) + 1);
  }

  /** Notes when this process wrote last, ms since 1970: the newest time of all who had its slot. */
  wroteAt(ms: number): void {
    const double = this.#own + lastWriteDouble;
    const before = this.#memory.doubles[double] ?? 0;
    if (ms > before || !isPlausibleMs(before, ms)) this.#memory.setDouble(double, ms);
  }

  /** Notes whose line it is from now on; what earlier ones counted stays in it. */
  begin(processId: number): void {
    this.#memory.setDouble(this.#own + processIdDouble, processId);
  }

  /** The newest time of a write of any process, ms since 1970: clocks may have gone back. */
  newestWriteMs(nowMs: number): number {
    let newest = 0;
    for (let slot = 0; slot < processSlots; slot += 1) {
      const at = this.#memory.doubles[this.#lineOf(slot) + lastWriteDouble] ?? 0;
      if (at > newest && isPlausibleMs(at, nowMs)) newest = at;
    }
    return newest;
  }

  /** Counts and process id, as the process itself knows it, of a slot. */
  of(slot: number): { readonly processId: number; readonly counts: Counts } {
    const line = this.#lineOf(slot);
    const at = (index: number): number => this.#countAt(line + index);
    return { processId: at(processIdDouble), counts: countsFrom(at) };
  }

  /** Of all processes that ever were. */
  get total(): Counts {
    return countsFrom((index) => {
      let sum = 0;
      for (let slot = 0; slot < processSlots; slot += 1) {
        sum += this.#countAt(this.#lineOf(slot) + index);
      }
      return sum;
    });
  }

  /** Any program of the pod can store any number there; what is not a count is read as 0. */
  #countAt(double: number): number {
    const count = this.#memory.doubles[double] ?? 0;
    return Number.isSafeInteger(count) && count > 0 ? count : 0;
  }

  #lineOf(slot: number): number {
    return this.#first + (slot * counterBytes) / 8;
  }
}

function countsFrom(at: (index: number) => number): Counts {
  return {
    hit: at(counter.hit),
    miss: at(counter.miss),
    write: at(counter.write),
    evict: at(counter.evict),
    expire: at(counter.expire),
    delete: at(counter.delete),
    replace: at(counter.replace),
    revoke: at(counter.revoke),
    repair: at(counter.repair),
  };
}
