/**
 * The files of one table `T`: `T.lock` is held by who makes a generation, `T.live` has a byte for
 * each process that is attached, `T.1`, `T.2` … are the generations. The table is the highest one
 * with a good header. A generation is made under another name and renamed when it is whole, so that
 * nobody sees a part of one; none is changed in length or place afterwards.
 */
import {
  closeSync,
  existsSync,
  fstatSync,
  readdirSync,
  readSync,
  renameSync,
  rmSync,
  type Stats,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  headerBytes,
  layoutOf,
  type ReadHeader,
  readHeader,
  retire,
  type TableHeader,
  TableMemory,
  writeHeader,
} from "../table/index.ts";
import { allocateFile } from "./allocation.ts";
import { mapFile, tryLockFile } from "./libc.ts";
import {
  isCode,
  isOpenToOthers,
  isOurs,
  makeShared,
  openAsItIs,
  openShared,
} from "./open-shared.ts";
import { ShmError } from "./shm-error.ts";

/** How long a removal waits for who makes a generation, ms. */
const removalWaitMs = 10_000;
/** Of a generation; its file's name has no more digits. */
const lastNumber = 999_999_999_999_999;
/** How often a lock is tried that another process holds, ms. */
const lockPeriodMs = 10;

/** Of `Stats.blocks`, whatever the file system's own are. */
const blockBytes = 512;
/** What opening a link, a folder, a socket or another user's file ends with. */
const oddFileCodes = ["ELOOP", "EISDIR", "ENXIO", "EACCES"] as const;

/** A generation that is open. */
export interface OpenGeneration {
  readonly descriptor: number;
  readonly number: number;
  readonly header: TableHeader;
}

/** Why a file is not the table, though it has a generation's name. */
export interface Obstacle {
  /** What was found, and what would be right. */
  readonly problem: string;
  /** It says that it is laid out in another way, as another release's is. */
  readonly isOtherLayout: boolean;
  /** Of the generation. */
  readonly number: number;
}

/** See the head of the file. */
export class TableFiles {
  readonly #file: string;
  readonly #isAnybodys: boolean;
  #obstacle: Obstacle | undefined;

  /**
   * @param file path `T`, without any ending.
   * @param options.isAnybodys other users' tables are taken too, by who believes nothing in them.
   * @throws {ShmError} `FILE_REFUSED`: it names no file.
   */
  constructor(file: string, { isAnybodys = false }: { readonly isAnybodys?: boolean } = {}) {
    if (file === "" || file.endsWith("/")) {
      throw new ShmError(
        "FILE_REFUSED",
        `"${file}" is a folder. Add the name of the table, such as /dev/shm/spillway/sessions`,
      );
    }
    this.#file = file;
    this.#isAnybodys = isAnybodys;
  }

  get #lock(): string {
    return `${this.#file}.lock`;
  }

  /** The file in which processes hold their slots. */
  get live(): string {
    return `${this.#file}.live`;
  }

  /** Whether there ever was a table: if not, files with numbers are others', such as logs. */
  get isUsed(): boolean {
    return existsSync(this.#lock) || existsSync(this.live);
  }

  /** What the last call of `current` met before it found a table, or none. */
  get obstacle(): Obstacle | undefined {
    return this.#obstacle;
  }

  /**
   * Opens the table as it is now.
   * @returns undefined: there is none, or none that can be used; see `obstacle`.
   */
  current(isWritable: boolean): OpenGeneration | undefined {
    this.#obstacle = undefined;
    for (const number of this.#generations()) {
      const opened = this.#open(number, isWritable);
      if (opened !== undefined) return opened;
    }
    return undefined;
  }

  /**
   * Makes the next generation and retires those before it.
   * Only with the lock of `locked`.
   * @param fill gets the new generation before anybody else can see it, and closes its descriptor.
   * @throws {ShmError} `VOLUME_TOO_SMALL`, `MEMORY_LIMIT_TOO_SMALL`: everything is as it was.
   */
  async make(header: TableHeader, fill?: (made: OpenGeneration) => Promise<void>): Promise<void> {
    const number = (this.#generations()[0] ?? 0) + 1;
    if (number > lastNumber) {
      throw new ShmError(
        "FILE_REFUSED",
        `${this.#pathOf(lastNumber)} has the last number that there is; remove it`,
      );
    }
    const unfinished = `${this.#file}.tmp`;
    // Of a process that ended while it made one.
    rmSync(unfinished, { force: true });
    const descriptor = makeShared(unfinished);
    try {
      const { fileBytes } = layoutOf(header.geometry);
      await allocateFile(descriptor, fileBytes);
      const mapping = mapFile(descriptor, fileBytes, true);
      await mapping.useLargePages();
      writeHeader(new TableMemory(mapping.buffer), header);
      mapping.close();
      await fill?.({ descriptor: openAsItIs(unfinished, true), number, header });
      // In this order, nobody reads an old generation after the new one was written to.
      this.retireBefore(number);
      renameSync(unfinished, this.#pathOf(number));
    } catch (error) {
      rmSync(unfinished, { force: true });
      throw error;
    } finally {
      closeSync(descriptor);
    }
  }

  /**
   * Acts while no other process makes a generation.
   * @param waitMs how long it waits for others.
   * @param signal ends the waiting.
   * @throws {ShmError} `TABLE_MISSING` when that was not enough.
   */
  async locked<T>(waitMs: number, act: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const descriptor = openShared(this.#lock, this.#isAnybodys);
    try {
      const endMs = performance.now() + waitMs;
      while (!tryLockFile(descriptor)) {
        if (performance.now() >= endMs) {
          throw new ShmError(
            "TABLE_MISSING",
            `another process has been creating the table ${this.#file} for ${String(waitMs)} ms. Try ` +
              "again later",
          );
        }
        await sleep(lockPeriodMs, undefined, { signal });
      }
      return await act();
    } finally {
      closeSync(descriptor);
    }
  }

  /** Whether there are generations before one. */
  hasBefore(number: number): boolean {
    return this.#generations().some((each) => each < number);
  }

  /**
   * Retires every generation before one: whoever made that may have ended too soon to do it. Only
   * with the lock of `locked`.
   * @returns how long their files were, bytes.
   */
  retireBefore(number: number): number {
    const before = this.#generations().filter((each) => each < number);
    return before.reduce((bytes, each) => bytes + this.#retire(each), 0);
  }

  /** Retires every generation. @returns and throws as `retireBefore` and `locked`. */
  remove(): Promise<number> {
    return this.locked(removalWaitMs, async () => this.retireBefore(Number.POSITIVE_INFINITY));
  }

  /** Numbers of the generations that are there, the newest first. */
  #generations(): number[] {
    const name = basename(this.#file);
    return namesIn(dirname(this.#file))
      .filter((it) => it.startsWith(`${name}.`))
      .map((it) => it.slice(name.length + 1))
      .filter((it) => /^[1-9]\d{0,14}$/.test(it))
      .map(Number)
      .sort((one, other) => other - one);
  }

  #pathOf(number: number): string {
    return join(dirname(this.#file), `${basename(this.#file)}.${String(number)}`);
  }

  #open(number: number, isWritable: boolean): OpenGeneration | undefined {
    const descriptor = this.#descriptorOf(number, isWritable);
    if (descriptor === undefined) return undefined;
    let opened: OpenGeneration | undefined;
    try {
      const read = this.#read(descriptor);
      if (!read.ok) this.#obstacle ??= { ...read, number };
      else if (!read.isRetired) opened = { descriptor, number, header: read.header };
      return opened;
    } finally {
      if (opened === undefined) closeSync(descriptor);
    }
  }

  #read(descriptor: number): ReadHeader {
    const stats = fstatSync(descriptor);
    if (isOpenToOthers(stats) || !this.#mayUse(stats)) {
      const problem = "the file belongs to another user, or other users can open it";
      return { ok: false, problem, isOtherLayout: false };
    }
    if (!isWhole(stats)) {
      const problem = "it is not a file that has all its memory";
      return { ok: false, problem, isOtherLayout: false };
    }
    const page = new ArrayBuffer(headerBytes);
    readSync(descriptor, new Uint8Array(page), { position: 0 });
    return readHeader(new TableMemory(page), stats.size);
  }

  /** Who is attached to it looks for the next one; its memory is free when the last has. */
  #retire(number: number): number {
    const descriptor = this.#descriptorOf(number, true);
    if (descriptor === undefined) return 0;
    const stats = fstatSync(descriptor);
    // Whoever planted a file here could cut it while it is mapped, which ends this process.
    if (stats.size >= headerBytes && isWhole(stats) && this.#mayUse(stats)) {
      const mapping = mapFile(descriptor, headerBytes, true);
      retire(new TableMemory(mapping.buffer));
      mapping.close();
    }
    closeSync(descriptor);
    try {
      rmSync(this.#pathOf(number), { force: true });
    } catch (error) {
      // In /dev/shm itself each user removes their own files. Its state tells who looks at it.
      if (!isCode(error, "EPERM") && !isCode(error, "EACCES")) throw error;
    }
    return stats.size;
  }

  #mayUse(stats: Stats): boolean {
    return this.#isAnybodys || isOurs(stats, this.#file);
  }

  /** Undefined: it was retired meanwhile, or is an `obstacle`. */
  #descriptorOf(number: number, isWritable: boolean): number | undefined {
    try {
      return openAsItIs(this.#pathOf(number), isWritable);
    } catch (error) {
      if (isCode(error, "ENOENT")) return undefined;
      if (!oddFileCodes.some((code) => isCode(error, code))) throw error;
      const problem = `${this.#pathOf(number)} is a link, a folder, a socket or a file of another user`;
      this.#obstacle ??= { problem, isOtherLayout: false, number };
      return undefined;
    }
  }
}

/**
 * Whether all memory of a file was given to it. A touch of the rest asks for it, and ends the
 * process where there is none left.
 */
function isWhole(stats: Stats): boolean {
  return stats.isFile() && stats.blocks * blockBytes >= stats.size;
}

/** A folder that is not there has none: whoever makes its table may make it too. */
function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch (error) {
    if (isCode(error, "ENOENT")) return [];
    throw error;
  }
}

/** What is there is no table that this process could use. */
export function unusable(file: string, { problem, isOtherLayout }: Obstacle): ShmError {
  const whose = isOtherLayout ? ", because another version of Spillway created it" : "";
  return new ShmError("TABLE_CORRUPT", `${file} cannot be used as a table: ${problem}${whose}`);
}
