/** Inspects a table's locks from outside, to find those that a dead process holds. */
import { closeSync, openSync } from "node:fs";
import { layoutOf, readHeader, TableMemory } from "../../sidecar/sessions/table/index.ts";
import { isByteLocked, mapFile, type Mapping } from "../../sidecar/sessions/shm/libc.ts";

export class LockWatch {
  /** Locks of sets, and that of the revoked tags. */
  readonly #count: number;
  readonly #live: number;
  readonly #mapping: Mapping;
  readonly #memory: TableMemory;
  readonly #firstLine: number;

  /** @param file of the table, of which only one generation was made. */
  constructor(file: string, fileBytes: number) {
    this.#live = openSync(`${file}.live`, "r+");
    const descriptor = openSync(`${file}.1`, "r");
    this.#mapping = mapFile(descriptor, fileBytes, false);
    closeSync(descriptor);
    this.#memory = new TableMemory(this.#mapping.buffer);
    const read = readHeader(this.#memory, fileBytes);
    if (!read.ok) throw new Error(read.problem);
    const { sets, controlsAt } = layoutOf(read.header.geometry);
    this.#count = sets + 1;
    this.#firstLine = controlsAt / 4;
  }

  /** Locks that the dead hold, each with its word: one that is left again has another. */
  left(): string[] {
    const found: string[] = [];
    for (let lock = 0; lock < this.#count; lock += 1) {
      const word = this.#memory.load(this.#firstLine + lock * 16);
      if ((word & 1) === 1 && !isByteLocked(this.#live, (word >>> 1) & 0xff))
        found.push(`${String(lock)} ${String(word)}`);
    }
    return found;
  }

  close(): void {
    this.#mapping.close();
    closeSync(this.#live);
  }
}
