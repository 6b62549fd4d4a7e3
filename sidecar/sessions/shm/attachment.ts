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

/** The locks that one `check` scans for stale owners. */
const locksPerCheck = 16_384;

/** A table in this process's own memory, for tests. */
export interface MemoryGeneration {
  readonly header: TableHeader;
  readonly buffer: ArrayBuffer;
}

/** One generation of a table, mapped into this process. */
export class Attachment {
  readonly table: SessionTable<Buffer>;
  readonly header: TableHeader;
  readonly layout: Layout;
  /** The key of the current operation. The next `load` overwrites it. */
  readonly key: TableKey;
  /** The same for tags, of which only the hash is used. */
  readonly tag: TableKey;
  readonly #memory: TableMemory;
  readonly #mapping: Pick<Mapping, "buffer" | "close">;
  readonly #isReadOnly: boolean;
  #nextLock = 0;

  /**
   * @param slot Undefined for a read-only process.
   * @throws {ShmError} `FILE_REFUSED`.
   */
  constructor(
    generation: OpenGeneration | MemoryGeneration,
    slot: Pick<ProcessSlot, "number" | "isAlive"> | undefined,
    machineClock = realHostClock,
  ) {
    const { header } = generation;
    this.header = header;
    this.layout = layoutOf(header.geometry);
    this.#isReadOnly = slot === undefined;
    if ("buffer" in generation) this.#mapping = { buffer: generation.buffer, close() {} };
    else {
      try {
        this.#mapping = mapFile(generation.descriptor, this.layout.fileBytes, !this.#isReadOnly);
      } finally {
        // The mapping outlives the descriptor.
        closeSync(generation.descriptor);
      }
    }
    const keepsOrder = process.arch === "x64" || process.arch === "ia32";
    this.#memory = new TableMemory(this.#mapping.buffer, { keepsOrder });
    this.key = new TableKey(header.seed, header.geometry.sets);
    this.tag = new TableKey(header.seed, header.geometry.sets, "tag");
    this.table = new SessionTable({
      memory: this.#memory,
      layout: this.layout,
      slot: slot?.number ?? -1,
      // A read-only process cannot repair, so it assumes that every lock holder is alive.
      liveness: slot ?? { isAlive: () => true },
      allocateSlab,
      machineClock,
      clock: { nowMs: () => performance.now() },
      onCorrupt: () => {
        markCorrupt(this.#memory);
      },
    });
    if (slot === undefined) return;
    this.table.repairOwn(0, Number.POSITIVE_INFINITY);
    this.table.counters.setProcessId(process.pid);
  }

  /** Whether this generation is neither retired nor corrupt. */
  get isReady(): boolean {
    return isReady(this.#memory);
  }

  /** Whether writes wait for a migration. */
  get isFrozen(): boolean {
    return this.isReady && isFrozen(this.#memory);
  }

  /** Stops all writes. Call it only with the table's file lock held. */
  freeze(): void {
    setFrozen(this.#memory, true);
  }

  /** Allows writes again, unless the table was retired. Call it only with the file lock held. */
  thaw(): void {
    if (this.isReady) setFrozen(this.#memory, false);
  }

  /**
   * Validates the header, and repairs the next batch of locks that name this process's slot. Call
   * it periodically between operations, when this process holds no lock.
   */
  check(): void {
    if (this.#isReadOnly || !this.isReady) return;
    const read = readHeader(this.#memory, this.layout.fileBytes);
    // Geometry, seed and id must never change: a process that attached later would miss entries.
    if (!read.ok || !isDeepStrictEqual(read.header, this.header)) markCorrupt(this.#memory);
    this.table.repairOwn(this.#nextLock, locksPerCheck);
    this.#nextLock += locksPerCheck;
    if (this.#nextLock >= this.layout.sets + 1) this.#nextLock = 0;
  }

  /** Unmaps the table. */
  close(): void {
    this.#mapping.close();
  }
}

/** Values share a slab, so transferring one to a stream or thread must not detach the others. */
function allocateSlab(byteLength: number): Buffer {
  const bytes = Buffer.alloc(byteLength);
  markAsUntransferable(bytes.buffer);
  return bytes;
}
