/**
 * Operation counters. Each process has its own cache lines, so counting needs no lock and causes no
 * contention. A reader sums the lines of all processes.
 */
import { type Layout } from "./geometry.ts";
import { counterBytes, processSlots } from "./sizes.ts";
import { isPlausibleMs } from "../../../runtime/pure/stamp.ts";
import type { TableMemory } from "./table-memory.ts";

/** Why an entry was removed from its slot. */
export type RemovalReason = "evict" | "expire" | "delete" | "replace" | "revoke";

/**
 * The index of each counter in a process's line. `repair` counts locks that were taken over from a
 * killed process. The entry that it was writing, if any, is lost.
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

export type CounterName = keyof typeof counter;

/** Counts since the table was created. */
export type Counts = Readonly<Record<CounterName, number>>;

/** The indexes of two doubles that follow the counters. */
const lastWriteDouble = 14;
const processIdDouble = 15;

/** Writes the counters of this process, and reads those of all processes. */
export class Counters {
  readonly #memory: TableMemory;
  readonly #firstLine: number;
  readonly #ownLine: number;

  /** @param slot The process slot. -1 for a read-only process, whose operations are not counted. */
  constructor(memory: TableMemory, layout: Layout, slot: number) {
    this.#memory = memory;
    this.#firstLine = layout.countersAt / 8;
    this.#ownLine = slot < 0 ? -1 : this.#lineOf(slot);
  }

  /** @param which A value of `counter`. */
  add(which: number): void {
    if (this.#ownLine < 0) return;
    const double = this.#ownLine + which;
    this.#memory.setDouble(double, (this.#memory.doubles[double] ?? 0) + 1);
  }

  /**
   * Records the time of a write, in ms since 1970. The slot retains the latest time of all its
   * users.
   */
  recordWriteTime(ms: number): void {
    const double = this.#ownLine + lastWriteDouble;
    const before = this.#memory.doubles[double] ?? 0;
    if (ms > before || !isPlausibleMs(before, ms)) this.#memory.setDouble(double, ms);
  }

  /** Records which process uses the slot now. The counts of earlier users stay. */
  setProcessId(processId: number): void {
    this.#memory.setDouble(this.#ownLine + processIdDouble, processId);
  }

  /**
   * The latest write time of any process, in ms since 1970. It is in the future if the clock went
   * back.
   */
  newestWriteMs(nowMs: number): number {
    let newest = 0;
    for (let slot = 0; slot < processSlots; slot += 1) {
      const at = this.#memory.doubles[this.#lineOf(slot) + lastWriteDouble] ?? 0;
      if (at > newest && isPlausibleMs(at, nowMs)) newest = at;
    }
    return newest;
  }

  /** The counts of a slot, and the id of its last process in that process's PID namespace. */
  forSlot(slot: number): { readonly processId: number; readonly counts: Counts } {
    const line = this.#lineOf(slot);
    const at = (index: number): number => this.#countAt(line + index);
    return { processId: at(processIdDouble), counts: countsFrom(at) };
  }

  /** The sum over all processes, past and present. */
  get total(): Counts {
    return countsFrom((index) => {
      let sum = 0;
      for (let slot = 0; slot < processSlots; slot += 1) {
        sum += this.#countAt(this.#lineOf(slot) + index);
      }
      return sum;
    });
  }

  /** Any program of the pod can store any number here. An invalid count is read as 0. */
  #countAt(double: number): number {
    const count = this.#memory.doubles[double] ?? 0;
    return Number.isSafeInteger(count) && count > 0 ? count : 0;
  }

  #lineOf(slot: number): number {
    return this.#firstLine + (slot * counterBytes) / 8;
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
