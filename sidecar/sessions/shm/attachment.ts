/** One generation of a table in this process's memory. */
import { closeSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { markAsUntransferable } from "node:worker_threads";
import { realHostClock } from "../../../runtime/clock.ts";
import {
  isFrozen,
  isReady,
  type Layout,
  layoutOf,
  markCorrupt,
  readHeader,
  SessionTable,
  setFrozen,
  type TableHeader,
  TableKey,
  TableMemory,
} from "../table/index.ts";
import { mapFile, type Mapping } from "./libc.ts";
import type { ProcessSlot } from "./process-slots.ts";
import type { OpenGeneration } from "./table-files.ts";

/** Locks that are looked at in one go, to free what nobody holds in truth. */
const locksInOneGo = 16_384;

/** See the head of the file. */
export class Attachment {
  readonly table: SessionTable<Buffer>;
  readonly header: TableHeader;
  readonly layout: Layout;
  /** The key that is worked with; the next `take` overwrites it. */
  readonly key: TableKey;
  /** The same for tags, whose hash alone is used. */
  readonly tag: TableKey;
  readonly #memory: TableMemory;
  readonly #mapping: Mapping;
  readonly #isReader: boolean;
  #nextLock = 0;

  /** @param slot undefined: it only reads. @throws {ShmError} `FILE_REFUSED`. */
  constructor(
    generation: OpenGeneration,
    slot: ProcessSlot | undefined,
    machineClock = realHostClock,
  ) {
    const { header, descriptor } = generation;
    this.header = header;
    this.layout = layoutOf(header.geometry);
    this.#isReader = slot === undefined;
    try {
      this.#mapping = mapFile(descriptor, this.layout.fileBytes, !this.#isReader);
    } finally {
      // The mapping stays without it.
      closeSync(descriptor);
    }
    const keepsOrder = process.arch === "x64" || process.arch === "ia32";
    this.#memory = new TableMemory(this.#mapping.buffer, { keepsOrder });
    this.key = new TableKey(header.seed, header.geometry.sets);
    this.tag = new TableKey(header.seed, header.geometry.sets, "tag");
    this.table = new SessionTable({
      memory: this.#memory,
      layout: this.layout,
      slot: slot?.number ?? -1,
      // Who only reads repairs nothing: for them whoever holds a set lives.
      liveness: slot ?? { isAlive: () => true },
      newBytes,
      machineClock,
      clock: { nowMs: () => performance.now() },
      onCorrupt: () => {
        markCorrupt(this.#memory);
      },
    });
    if (slot === undefined) return;
    this.table.repairOwn(0, Number.POSITIVE_INFINITY);
    this.table.counters.begin(process.pid);
  }

  /** Whether it is the table still, as far as its state says. */
  get isReady(): boolean {
    return isReady(this.#memory);
  }

  /** Whether writes wait for a migration. */
  get isFrozen(): boolean {
    return this.isReady && isFrozen(this.#memory);
  }

  /** Stops all writes. Only with the table's file lock. */
  freeze(): void {
    setFrozen(this.#memory, true);
  }

  /** Allows writes again, unless the table was retired. Only with the table's file lock. */
  thaw(): void {
    if (this.isReady) setFrozen(this.#memory, false);
  }

  /**
   * Looks whether header and locks are what processes write; called from time to time, between
   * operations. What is in this process's name then was written by none, and is freed.
   */
  check(): void {
    if (this.#isReader || !this.isReady) return;
    const read = readHeader(this.#memory, this.layout.fileBytes);
    // Geometry, seed and id never change: who attaches later would look in other places.
    if (!read.ok || !isDeepStrictEqual(read.header, this.header)) markCorrupt(this.#memory);
    this.table.repairOwn(this.#nextLock, locksInOneGo);
    this.#nextLock += locksInOneGo;
    if (this.#nextLock >= this.layout.sets + 1) this.#nextLock = 0;
  }

  /** Ends the mapping. */
  close(): void {
    this.#mapping.close();
  }
}

/** Values lie side by side in it: who transfers one, to a stream or a thread, takes none along. */
function newBytes(byteLength: number): Buffer {
  const bytes = Buffer.allocUnsafeSlow(byteLength);
  markAsUntransferable(bytes.buffer);
  return bytes;
}
