/** Finds the generation of a table that a process is to use; who makes tables makes it. */
import { randomBytes } from "node:crypto";
import { closeSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Clock } from "../../../runtime/pure/ports.ts";
import {
  type Geometry,
  geometryOf,
  type HashSeed,
  layoutOf,
  mismatch,
  requestOf,
  type TableHeader,
  type TableRequest,
} from "../table/index.ts";
import { Attachment } from "./attachment.ts";
import { migrateSessions } from "./migrate-sessions.ts";
import { ProcessSlot } from "./process-slots.ts";
import { fileRefused } from "./open-shared.ts";
import { NoRoomError, ShmError } from "./shm-error.ts";
import { type OpenGeneration, TableFiles, unusable } from "./table-files.ts";

/** Which table, and how it is used. */
export interface SharedTableOptions {
  /** Path without an ending, in a folder that is memory; its processes add theirs. */
  readonly file: string;
  /** What the table holds. @default for each part: as it is there; `newTable` where none is */
  readonly request?: { readonly [Part in keyof TableRequest]?: TableRequest[Part] | undefined };
  /** Key of the hash. @default as the existing table, or random */
  readonly hashSeed?: HashSeed;
  /**
   * Makes the table where it is not there, is corrupt or is another than was asked for.
   * @default attaches to one that another process makes
   */
  readonly isMaker?: boolean;
  /** Maps it so that nothing can be written. @default false */
  readonly isReader?: boolean;
  /** How long to wait for one that is not there, ms. @default 10,000 */
  readonly waitMs?: number;
  /** Ends the waiting: `open` rejects then. @default none */
  readonly signal?: AbortSignal;
  /** Cache entries and their leases end by it. @default `realHostClock` */
  readonly machineClock?: Clock | undefined;
}

/** Why another table is used than was asked for: there is no room beside it. */
export interface Outdated {
  readonly message: string;
  /** Whether there is room once everybody has let go of the one that is there. */
  readonly fitsInItsPlace: boolean;
}

const defaultWaitMs = 10_000;
/** What a new table holds where nobody says it. */
const newTable = { entryCount: 10_000, entrySizeBytes: 1_024 } as const;
/** How often a table that is not there is looked for, ms. */
const lookPeriodMs = 20;

/** See the head of the file. */
export class TableOpener {
  readonly isReader: boolean;
  readonly #options: SharedTableOptions;
  readonly #files: TableFiles;
  #slot: ProcessSlot | undefined;
  #outdated: Outdated | undefined;
  #refusal: Error | undefined;
  /** Of the generation that was attached last. */
  #lastNumber = 0;
  #lastGeometry: Geometry | undefined;

  /** @throws {TableError} `OUT_OF_BOUNDS`. {ShmError} `FILE_REFUSED`. */
  constructor(options: SharedTableOptions) {
    this.#options = options;
    this.isReader = options.isReader ?? false;
    this.#files = new TableFiles(options.file);
    geometryOf(this.#wantedAfter(undefined));
  }

  /** Why another table is used than was asked for; undefined: it is the one. */
  get outdated(): Outdated | undefined {
    return this.#outdated;
  }

  /** Why the last `reopen` found no table; undefined: it did. */
  get refusal(): Error | undefined {
    return this.#refusal;
  }

  /** @throws {ShmError} as `SharedTable.open`. */
  async open(): Promise<Attachment> {
    try {
      return this.#attach(await this.#find(this.#options.waitMs ?? defaultWaitMs, true));
    } catch (error) {
      this.close();
      throw fileRefused(error);
    }
  }

  /**
   * The table that takes the place of one that was given up; whoever makes tables makes it.
   * @returns undefined: not now, see `refusal`; ask again.
   */
  async reopen(): Promise<Attachment | undefined> {
    try {
      const attachment = this.#attach(await this.#find(lookPeriodMs, false));
      this.#refusal = undefined;
      return attachment;
    } catch (error) {
      const refusal = fileRefused(error);
      this.#refusal = refusal instanceof Error ? refusal : new Error(String(refusal));
      return undefined;
    }
  }

  /** Tries to make the one that was asked for. Whoever uses an older one finds it then. */
  async makeWanted(): Promise<void> {
    try {
      closeSync((await this.#make(lookPeriodMs, true)).descriptor);
    } catch (error) {
      // Somebody else is making one, or the file system refuses: the one that is there is used on.
      if (!(fileRefused(error) instanceof ShmError)) throw error;
    }
  }

  /** Thaws a frozen table if the process that migrated it has died, and so lost the file lock. */
  async thawIfAbandoned(attachment: Attachment): Promise<void> {
    try {
      await this.#files.locked(0, async () => {
        attachment.thaw();
      });
    } catch (error) {
      // The migration is still running, or the file system refuses. The next tick asks again.
      if (!(fileRefused(error) instanceof ShmError)) throw error;
    }
  }

  /** Gives the process's slot back. */
  close(): void {
    this.#slot?.release();
    this.#slot = undefined;
  }

  /** Retires every generation. @throws {ShmError} `TABLE_MISSING`, `FILE_REFUSED`. */
  async remove(): Promise<void> {
    try {
      await this.#files.remove();
    } catch (error) {
      throw fileRefused(error);
    }
  }

  /** @param isFirst another table than was asked for is refused, or made anew. */
  async #find(waitMs: number, isFirst: boolean): Promise<OpenGeneration> {
    const endMs = performance.now() + waitMs;
    const { isMaker = false, file, signal } = this.#options;
    for (;;) {
      const found = this.#files.current(!this.isReader);
      const difference = found === undefined ? undefined : this.#differenceOf(found.header);
      const isRight = found !== undefined && (difference === undefined || !isFirst);
      if (isRight && !(isMaker && this.#files.hasBefore(found.number))) return found;
      if (found !== undefined) closeSync(found.descriptor);
      const { obstacle } = this.#files;
      // Two releases that run side by side would take the table from each other for ever. The one
      // that was used until now is damaged, whatever it says.
      const isTaken =
        !isFirst && obstacle?.isOtherLayout === true && obstacle.number > this.#lastNumber;
      const isForeign = obstacle?.isOtherLayout === false && !this.#files.isUsed;
      if (isMaker && isFirst && isForeign) throw unusable(file, obstacle);
      if (isMaker && !isTaken) return this.#make(waitMs, isFirst);
      if (difference !== undefined) {
        const remedy = "leave out the sizes and hashSeed to use the existing table";
        throw new ShmError("GEOMETRY_DIFFERS", `${difference}; ${remedy}`);
      }
      if (performance.now() >= endMs) {
        if (obstacle !== undefined) throw unusable(file, obstacle);
        throw missing(file, isFirst ? `after ${String(waitMs)} ms` : "any more");
      }
      await sleep(lookPeriodMs, undefined, { signal });
    }
  }

  /** Makes the table that was asked for, unless somebody else did meanwhile. */
  #make(waitMs: number, isFirst: boolean): Promise<OpenGeneration> {
    const act = async (): Promise<OpenGeneration> => {
      const before = this.#files.current(true);
      try {
        return await this.#makeAfter(before, isFirst);
      } catch (error) {
        if (before !== undefined) closeSync(before.descriptor);
        throw error;
      }
    };
    return this.#files.locked(waitMs, act, this.#options.signal);
  }

  /** @param before the table that is there. @returns it, if it is the one that is wanted. */
  async #makeAfter(before: OpenGeneration | undefined, isFirst: boolean): Promise<OpenGeneration> {
    const difference = before === undefined ? undefined : this.#differenceOf(before.header);
    if (before !== undefined && (difference === undefined || !isFirst)) {
      this.#files.retireBefore(before.number);
      // Another process may have made it.
      if (difference === undefined) this.#outdated = undefined;
      return before;
    }
    try {
      await this.#makeSuccessor(before?.header);
    } catch (error) {
      const isKept = before !== undefined && difference !== undefined;
      if (!isKept || !(error instanceof NoRoomError)) throw error;
      // What is there works; it makes room when everybody who uses it has ended.
      this.#outdated = {
        message: `${difference}; beside the existing one ${error.message}`,
        fitsInItsPlace: error.missingBytes <= layoutOf(before.header.geometry).fileBytes,
      };
      return before;
    }
    this.#outdated = undefined;
    const made = this.#files.current(true);
    if (made === undefined) throw new ShmError("FILE_REFUSED", "the table that was made is gone");
    if (before !== undefined) closeSync(before.descriptor);
    return made;
  }

  /** Creates the next generation, with the sessions of the current one if there is one. */
  async #makeSuccessor(before: TableHeader | undefined): Promise<void> {
    const header = {
      geometry: geometryOf(this.#wantedAfter(before?.geometry ?? this.#lastGeometry)),
      // Tags are stored as hashes, which are only valid with the same seed.
      seed: this.#options.hashSeed ?? before?.seed ?? randomWords(),
      id: randomWords(),
    };
    const current = this.#files.current(true);
    if (current === undefined) return this.#files.make(header);
    const source = this.#map(current);
    try {
      await this.#files.make(header, async (made) => {
        const target = this.#map(made);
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

  /** What was asked for; the rest is right as it is in a table that is there. */
  #wantedAfter(there: Geometry | undefined): TableRequest {
    const { entryCount, entrySizeBytes } = this.#options.request ?? {};
    const other = there === undefined ? newTable : requestOf(there);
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
      if (!this.isReader) this.#slot ??= ProcessSlot.take(this.#files.live);
    } catch (error) {
      closeSync(generation.descriptor);
      throw error;
    }
    return new Attachment(generation, this.#slot, this.#options.machineClock);
  }

  #differenceOf({ geometry, seed }: TableHeader): string | undefined {
    const { isMaker = false, request, hashSeed } = this.#options;
    if (request === undefined && hashSeed === undefined && !isMaker) return undefined;
    const isOtherSeed =
      hashSeed !== undefined && (hashSeed.low !== seed.low || hashSeed.high !== seed.high);
    const difference = mismatch(geometry, this.#wantedAfter(geometry));
    return difference ?? (isOtherSeed ? "the table has another hashSeed" : undefined);
  }
}

/** Nobody made it in time, or again. */
function missing(file: string, when: string): ShmError {
  return new ShmError(
    "TABLE_MISSING",
    `there is no table ${file} ${when}. Start the program that creates it, for example a ` +
      "sidecar with this SessionTier, or set `create` in this program",
  );
}

function randomWords(): HashSeed {
  const bytes = randomBytes(8);
  return { low: bytes.readInt32LE(0), high: bytes.readInt32LE(4) };
}
