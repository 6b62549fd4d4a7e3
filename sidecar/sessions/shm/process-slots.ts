/**
 * Tracks which processes are attached to a table. Each process or worker thread locks one byte of a
 * file. The kernel releases that lock as soon as the process dies, and this works across PID
 * namespaces.
 */
import { closeSync, existsSync } from "node:fs";
import { type Liveness, processSlots } from "../table/index.ts";
import { isByteLocked, tryLockByte } from "./libc.ts";
import { openNoFollow, openShared } from "./open-shared.ts";
import { ShmError } from "./shm-error.ts";

/** Returns the slots that are held now. */
export function heldSlots(file: string): number[] {
  if (!existsSync(file)) return [];
  const descriptor = openNoFollow(file, false);
  try {
    const slots = Array.from({ length: processSlots }, (_, slot) => slot);
    return slots.filter((slot) => isByteLocked(descriptor, slot));
  } finally {
    closeSync(descriptor);
  }
}

/** The slot of one process or worker thread. */
export class ProcessSlot implements Liveness {
  /** 0 … 254. */
  readonly number: number;
  readonly #descriptor: number;

  private constructor(descriptor: number, number: number) {
    this.#descriptor = descriptor;
    this.number = number;
  }

  /**
   * Takes the first free slot.
   * @param file Is created if it is missing.
   * @throws {ShmError} `NO_SLOT_FREE`, `FILE_REFUSED`. Also Node's file system errors.
   */
  static acquire(file: string): ProcessSlot {
    const descriptor = openShared(file);
    try {
      for (let number = 0; number < processSlots; number += 1) {
        if (tryLockByte(descriptor, number)) return new ProcessSlot(descriptor, number);
      }
      throw new ShmError(
        "NO_SLOT_FREE",
        `${String(processSlots)} processes and worker threads use the table, the most that it ` +
          "allows. Close one, or use one SessionCacheManager for several worker threads",
      );
    } catch (error) {
      closeSync(descriptor);
      throw error;
    }
  }

  /** Whether a process holds a slot. This costs a system call. */
  isAlive(slot: number): boolean {
    return slot === this.number || isByteLocked(this.#descriptor, slot);
  }

  release(): void {
    closeSync(this.#descriptor);
  }
}
