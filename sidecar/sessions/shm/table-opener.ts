/**
 * How a process attaches to a table, and how it moves to a new one.
 *
 * **The problem.** The processes of a pod start in any order and may be killed at any time. A
 * mapped file cannot be resized or repaired safely, so a table is only ever replaced as a whole.
 *
 * **Files.** A table with the path `T` has *generations* `T.1`, `T.2` and so on. The current one is
 * the highest with a valid header that is not retired. `T.lock` is locked while a generation is
 * created. In `T.live`, each attached process that may write locks one byte, its process slot.
 *
 * **Attaching.** A process polls for a current generation, validates its owner and header, takes a
 * slot, maps the file, and repairs the locks that the slot's previous user has left.
 *
 * **Creating.** Only a *creator*, usually the sidecar, creates generations: when there is no usable
 * one, or when it opens a table and finds other sizes or another seed. It takes the file lock and
 * checks again. Then it allocates `T.tmp`, writes the header, copies the sessions
 * (table/migration.ts), retires and unlinks the older generations, and renames the file. So no
 * process ever sees an incomplete table, and at most one generation is in use.
 *
 * **Moving.** Every operation first loads the header's state. If the table is retired or corrupt,
 * the operation returns `busy` and the process attaches to the next generation in the background
 * (shared-table.ts). It accepts any sizes then, or two creators would keep replacing each other's
 * table. The kernel frees the old table when the last process has unmapped it.
 *
 * **Another release's layout** is never mapped. A sidecar that starts replaces such a table with an
 * empty one, because its programs can fall back to its socket. Another creator does so only if no
 * process is attached. A process that is already running never does, or two processes would keep
 * replacing each other's table.
 *
 * **Failures.**
 * - The creator dies: the kernel releases the file lock, and the next creator removes `T.tmp`. Any
 *   writer thaws a table that was left frozen.
 * - The new table does not fit beside the old one: the old one stays in use, and is reported as
 *   `outdated`.
 * - A generation is corrupt: a creator replaces it with an empty one.
 */
import { randomBytes } from "node:crypto";
import { closeSync } from "node:fs";
import { setImmediate as yieldToEventLoop, setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../../../runtime/pure/ports.ts";
import {
  type Geometry,
  geometryOf,
  type HashSeed,
  layoutOf,
  describeMismatch,
  requestOf,
  type TableHeader,
  TableMemory,
  type TableRequest,
  writeHeader,
} from "../table/index.ts";
import { Attachment, type MemoryGeneration } from "./attachment.ts";
import { heldSlots, ProcessSlot } from "./process-slots.ts";
import { wrapFileError } from "./open-shared.ts";
import { NoSpaceError, ShmError } from "./shm-error.ts";
import { type OpenGeneration, TableFiles, unusableTableError } from "./table-files.ts";

/** Which table to open, and how. */
export interface SharedTableOptions {
  /** The table's path without a suffix, in a memory-backed folder. */
  readonly file: string;
  /** The table's sizes. @default each as in the existing table, or else as in `defaultRequest` */
  readonly request?: { readonly [Part in keyof TableRequest]?: TableRequest[Part] | undefined };
  /** Key of the hash. @default as the existing table, or random */
  readonly hashSeed?: HashSeed;
  /**
   * Creates the table if it is missing, corrupt, or not the requested one.
   * @default false: waits for another process to create it
   */
  readonly isCreator?: boolean;
  /** A creator also replaces a table of another layout that is in use. @default false */
  readonly isSidecar?: boolean;
  /** Maps the table read-only. @default false */
  readonly isReadOnly?: boolean;
  /** How long to wait for a missing table. @default 10,000 */
  readonly waitMs?: number;
  /** Aborts the wait, so that `open` rejects. @default none */
  readonly signal?: AbortSignal;
  /** The clock by which cache entries and their leases expire. @default `realHostClock` */
  readonly machineClock?: Clock | undefined;
}

/** The requested table does not fit beside the existing one, which stays in use. */
export interface OutdatedTable {
  readonly message: string;
  /** Whether it would fit once all processes have released the existing one. */
  readonly fitsAfterRestart: boolean;
}

const defaultWaitMs = 10_000;
const defaultRequest = { entryCount: 10_000, entrySizeBytes: 1_024 } as const;
/** How often to look for a missing table. */
const pollPeriodMs = 20;
/** How long to wait for a process that is paused in the middle of a write. */
const drainTimeoutMs = 2_000;
/** The event loop runs after about this many bytes of slots were copied. */
const migrationBatchBytes = 1_048_576;

/** Finds or creates the generation that this process is to use. */
export class TableOpener {
  readonly isReadOnly: boolean;
  readonly #options: SharedTableOptions;
  readonly #files: TableFiles;
  #slot: ProcessSlot | undefined;
  #outdated: OutdatedTable | undefined;
  #refusal: Error | undefined;
  /** The number of the generation that was attached last. */
  #lastNumber = 0;
  #lastGeometry: Geometry | undefined;

  /** @throws {TableError} `OUT_OF_BOUNDS`. {ShmError} `FILE_REFUSED`. */
  constructor(options: SharedTableOptions) {
    this.#options = options;
    this.isReadOnly = options.isReadOnly ?? false;
    this.#files = new TableFiles(options.file);
    geometryOf(this.#resolveRequest(undefined));
  }

  /** Why the table in use is not the requested one. Undefined if it is. */
  get outdated(): OutdatedTable | undefined {
    return this.#outdated;
  }

  /** Why the last `reopen` failed. Undefined if it succeeded. */
  get refusal(): Error | undefined {
    return this.#refusal;
  }

  /** @throws {ShmError} Like `SharedTable.open`. */
  async open(): Promise<Attachment> {
    try {
      return this.#attach(await this.#find(this.#options.waitMs ?? defaultWaitMs, true));
    } catch (error) {
      this.close();
      throw wrapFileError(error);
    }
  }

  /**
   * Attaches to the successor of a retired or corrupt table. A creator creates it if necessary.
   * @returns undefined if that failed. `refusal` says why, and the caller should retry.
   */
  async reopen(): Promise<Attachment | undefined> {
    try {
      const attachment = this.#attach(await this.#find(pollPeriodMs, false));
      this.#refusal = undefined;
      return attachment;
    } catch (error) {
      const refusal = wrapFileError(error);
      this.#refusal = refusal instanceof Error ? refusal : new Error(String(refusal));
      return undefined;
    }
  }

  /** Tries to create the requested table. All attached processes, this one too, then move to it. */
  async createRequested(): Promise<void> {
    try {
      closeSync((await this.#create(pollPeriodMs, true)).descriptor);
    } catch (error) {
      // Another process is creating one, or the file system refuses. The existing table stays in
      // use.
      if (!(wrapFileError(error) instanceof ShmError)) throw error;
    }
  }

  /** Thaws a frozen table if the process that migrated it has died, and so lost the file lock. */
  async thawIfAbandoned(attachment: Attachment): Promise<void> {
    try {
      await this.#files.locked(0, async () => {
        attachment.thaw();
      });
    } catch (error) {
      // The migration is still running, or the file system refuses. The next tick tries again.
      if (!(wrapFileError(error) instanceof ShmError)) throw error;
    }
  }

  /** Releases the process slot. */
  close(): void {
    this.#slot?.release();
    this.#slot = undefined;
  }

  /** Retires every generation. @throws {ShmError} `TABLE_MISSING`, `FILE_REFUSED`. */
  async remove(): Promise<void> {
    try {
      await this.#files.remove();
    } catch (error) {
      throw wrapFileError(error);
    }
  }

  /** @param isFirst True for the first open, which refuses or replaces a table with other sizes. */
  async #find(waitMs: number, isFirst: boolean): Promise<OpenGeneration> {
    const endMs = performance.now() + waitMs;
    const { isCreator = false, file, signal } = this.#options;
    for (;;) {
      const found = this.#files.current(!this.isReadOnly);
      const difference = found === undefined ? undefined : this.#differenceOf(found.header);
      const isAcceptable = found !== undefined && (difference === undefined || !isFirst);
      if (isAcceptable && !(isCreator && this.#files.hasBefore(found.number))) return found;
      if (found !== undefined) closeSync(found.descriptor);
      const { unusableFile } = this.#files;
      const isForeign = unusableFile && !unusableFile.otherLayout && !this.#files.isUsed;
      if (isCreator && isFirst && isForeign) throw unusableTableError(file, unusableFile);
      if (isCreator && !this.#yieldsToOtherRelease(isFirst)) return this.#create(waitMs, isFirst);
      if (difference !== undefined) {
        const remedy = "leave out the sizes and hashSeed to use the existing table";
        throw new ShmError("GEOMETRY_DIFFERS", `${difference}; ${remedy}`);
      }
      if (performance.now() >= endMs) {
        if (unusableFile !== undefined) throw unusableTableError(file, unusableFile);
        throw missingTableError(file, isFirst ? `after ${String(waitMs)} ms` : "any more");
      }
      await sleep(pollPeriodMs, undefined, { signal });
    }
  }

  #yieldsToOtherRelease(isFirst: boolean): boolean {
    const { unusableFile, livePath } = this.#files;
    if (unusableFile?.otherLayout === undefined) return false;
    // If the generation that was in use here claims another layout, it is damaged.
    if (!isFirst) return unusableFile.number > this.#lastNumber;
    return this.#options.isSidecar !== true && heldSlots(livePath).length > 0;
  }

  /** Creates the requested table, unless another process has done so meanwhile. */
  #create(waitMs: number, isFirst: boolean): Promise<OpenGeneration> {
    const action = async (): Promise<OpenGeneration> => {
      const before = this.#files.current(true);
      try {
        return await this.#createLocked(before, isFirst);
      } catch (error) {
        if (before !== undefined) closeSync(before.descriptor);
        throw error;
      }
    };
    return this.#files.locked(waitMs, action, this.#options.signal);
  }

  /** @param before The current generation. It is returned if it stays in use. */
  async #createLocked(
    before: OpenGeneration | undefined,
    isFirst: boolean,
  ): Promise<OpenGeneration> {
    const difference = before === undefined ? undefined : this.#differenceOf(before.header);
    if (before !== undefined && (difference === undefined || !isFirst)) {
      this.#files.retireBefore(before.number);
      // Another process may have created the requested table.
      if (difference === undefined) this.#outdated = undefined;
      return before;
    }
    try {
      await this.#createSuccessor(before?.header);
    } catch (error) {
      const canKeepExisting = before !== undefined && difference !== undefined;
      if (!canKeepExisting || !(error instanceof NoSpaceError)) throw error;
      // The existing table still works. Its memory is only freed when all its users have exited.
      this.#outdated = {
        message: `${difference}; beside the existing one ${error.message}`,
        fitsAfterRestart: error.missingBytes <= layoutOf(before.header.geometry).fileBytes,
      };
      return before;
    }
    this.#outdated = undefined;
    const created = this.#files.current(true);
    if (created === undefined)
      throw new ShmError("FILE_REFUSED", "the table that was made is gone");
    if (before !== undefined) closeSync(before.descriptor);
    return created;
  }

  /** Creates the next generation, with the sessions of the current one if there is one. */
  async #createSuccessor(before: TableHeader | undefined): Promise<void> {
    const header = {
      geometry: geometryOf(this.#resolveRequest(before?.geometry ?? this.#lastGeometry)),
      // Tags are stored as hashes, which are only valid with the same seed.
      seed: this.#options.hashSeed ?? before?.seed ?? randomWords(),
      id: randomWords(),
    };
    const current = this.#files.current(true);
    if (current === undefined) return this.#files.create(header);
    const source = this.#map(current);
    try {
      await this.#files.create(header, async (created) => {
        const target = this.#map(created);
        try {
          await migrateSessions(source, target);
        } finally {
          target.close();
        }
      });
    } finally {
      source.thaw();
      source.close();
    }
  }

  /** The requested sizes, with absent ones taken from the existing table. */
  #resolveRequest(existing: Geometry | undefined): TableRequest {
    const { entryCount, entrySizeBytes } = this.#options.request ?? {};
    const other = existing === undefined ? defaultRequest : requestOf(existing);
    return {
      entryCount: entryCount ?? other.entryCount,
      entrySizeBytes: entrySizeBytes ?? other.entrySizeBytes,
    };
  }

  #attach(generation: OpenGeneration): Attachment {
    const attachment = this.#map(generation);
    this.#lastNumber = generation.number;
    this.#lastGeometry = generation.header.geometry;
    return attachment;
  }

  /** Closes the generation's descriptor. */
  #map(generation: OpenGeneration): Attachment {
    try {
      if (!this.isReadOnly) this.#slot ??= ProcessSlot.acquire(this.#files.livePath);
    } catch (error) {
      closeSync(generation.descriptor);
      throw error;
    }
    return new Attachment(generation, this.#slot, this.#options.machineClock);
  }

  #differenceOf({ geometry, seed }: TableHeader): string | undefined {
    const { isCreator = false, request, hashSeed } = this.#options;
    if (request === undefined && hashSeed === undefined && !isCreator) return undefined;
    const isOtherSeed =
      hashSeed !== undefined && (hashSeed.low !== seed.low || hashSeed.high !== seed.high);
    const difference = describeMismatch(geometry, this.#resolveRequest(geometry));
    return difference ?? (isOtherSeed ? "the table has another hashSeed" : undefined);
  }
}

/**
 * Freezes the source and copies its sessions. The caller holds the file lock, and then either
 * retires the source or thaws it. `table/migration.ts` explains the protocol.
 * @throws {ShmError} `TABLE_BUSY`.
 */
async function migrateSessions(source: Attachment, target: Attachment): Promise<void> {
  source.freeze();
  await drain(source);
  if (!source.isReady) return;
  const into = {
    migration: target.table.migration,
    key: target.key,
    hasSameSeed: isDeepStrictEqual(source.header.seed, target.header.seed),
  };
  const { sets, fileBytes } = source.layout;
  const setsPerBatch = Math.ceil((sets * migrationBatchBytes) / fileBytes);
  const nowMs = Date.now();
  target.table.revocations.succeed(source.table.revocations, nowMs);
  for (let set = 0; set < sets; set += 1) {
    source.table.migration.copySet(set, into, nowMs);
    if ((set + 1) % setsPerBatch === 0) await yieldToEventLoop();
  }
}

async function drain({ table, layout }: Attachment): Promise<void> {
  const endMs = performance.now() + drainTimeoutMs;
  for (let set = 0; set <= layout.sets; set += 1) {
    while (!table.migration.isDrained(set)) {
      if (performance.now() >= endMs) {
        throw new ShmError(
          "TABLE_BUSY",
          "the sessions cannot move to a table with the new sizes, because another process has " +
            `held a lock for ${String(drainTimeoutMs)} ms and is paused. The old table stays in use: ` +
            "try again",
        );
      }
      await sleep(1);
    }
  }
}

function missingTableError(file: string, when: string): ShmError {
  return new ShmError(
    "TABLE_MISSING",
    `there is no table ${file} ${when}. Start the program that creates it, for example a ` +
      "sidecar with this SessionTier, or set `create` in this program",
  );
}

/** Creates a table without a file. @throws {TableError} `OUT_OF_BOUNDS`. */
export function memoryGeneration(request: SharedTableOptions["request"]): MemoryGeneration {
  const geometry = geometryOf({
    entryCount: request?.entryCount ?? defaultRequest.entryCount,
    entrySizeBytes: request?.entrySizeBytes ?? defaultRequest.entrySizeBytes,
  });
  const header = { geometry, seed: randomWords(), id: randomWords() };
  const buffer = new ArrayBuffer(layoutOf(geometry).fileBytes);
  writeHeader(new TableMemory(buffer), header);
  return { header, buffer };
}

function randomWords(): HashSeed {
  const bytes = randomBytes(8);
  return { low: bytes.readInt32LE(0), high: bytes.readInt32LE(4) };
}
