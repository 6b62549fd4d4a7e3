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
  type HashSeed,
  headerBytes,
  layoutOf,
  type HeaderResult,
  readHeader,
  retire,
  type TableHeader,
  TableMemory,
  writeHeader,
} from "../table/index.ts";
import { allocateFile } from "./allocation.ts";
import { mapFile, tryLockFile } from "./libc.ts";
import {
  hasErrorCode,
  isOpenToOthers,
  isTrusted,
  createShared,
  openNoFollow,
  openShared,
} from "./open-shared.ts";
import { ShmError } from "./shm-error.ts";

/** How long a removal waits for a process that is creating a generation. */
const removalTimeoutMs = 10_000;
/** The highest generation number. File names with more digits are ignored. */
const maxGeneration = 999_999_999_999_999;
/** How often the file lock is tried while another process holds it. */
const lockPeriodMs = 10;

/** The unit of `Stats.blocks`, whatever the file system's block size. */
const blockBytes = 512;
/** The errors from opening a link, a folder, a socket or another user's file. */
const unusableFileCodes = ["ELOOP", "EISDIR", "ENXIO", "EACCES"] as const;

/** An open generation file with a valid header. */
export interface OpenGeneration {
  readonly descriptor: number;
  readonly number: number;
  readonly header: TableHeader;
}

/** Why a file with the name of a generation cannot be used. */
export interface UnusableFile {
  /** The actual and the expected value. */
  readonly problem: string;
  /** Present if its header has the layout version of another release. */
  readonly otherLayout?: { readonly seed: HashSeed };
  /** The generation number. */
  readonly number: number;
}

/** The lock file, the slot file and the generations of one table. table-opener.ts explains them. */
export class TableFiles {
  readonly #file: string;
  readonly #allowsAnyOwner: boolean;
  #unusableFile: UnusableFile | undefined;

  /**
   * @param file The table's path, without a suffix.
   * @param options.allowsAnyOwner Accepts other users' tables too. The caller must not trust their
   *   content.
   * @throws {ShmError} `FILE_REFUSED` if the path names a folder.
   */
  constructor(
    file: string,
    { allowsAnyOwner = false }: { readonly allowsAnyOwner?: boolean } = {},
  ) {
    if (file === "" || file.endsWith("/")) {
      throw new ShmError(
        "FILE_REFUSED",
        `"${file}" is a folder. Add the name of the table, such as /dev/shm/spillway/sessions`,
      );
    }
    this.#file = file;
    this.#allowsAnyOwner = allowsAnyOwner;
  }

  get #lockPath(): string {
    return `${this.#file}.lock`;
  }

  /** The file in which processes hold their slots. */
  get livePath(): string {
    return `${this.#file}.live`;
  }

  /**
   * Whether a table ever had this path. If not, numbered files belong to something else, such as
   * logs.
   */
  get isUsed(): boolean {
    return existsSync(this.#lockPath) || existsSync(this.livePath);
  }

  /** The first unusable file that the last call of `current` skipped. */
  get unusableFile(): UnusableFile | undefined {
    return this.#unusableFile;
  }

  /**
   * Opens the current generation.
   * @returns undefined if there is no usable one. `unusableFile` may say why.
   */
  current(isWritable: boolean): OpenGeneration | undefined {
    this.#unusableFile = undefined;
    for (const number of this.#generations()) {
      const opened = this.#open(number, isWritable);
      if (opened !== undefined) return opened;
    }
    return undefined;
  }

  /**
   * Creates the next generation and retires the earlier ones. Call it only inside `locked`.
   * @param fill Gets the new generation before other processes can see it, and must close its
   *   descriptor.
   * @throws {ShmError} `VOLUME_TOO_SMALL`, `MEMORY_LIMIT_TOO_SMALL`. Nothing was changed then.
   */
  async create(
    header: TableHeader,
    fill?: (created: OpenGeneration) => Promise<void>,
  ): Promise<void> {
    const number = (this.#generations()[0] ?? 0) + 1;
    if (number > maxGeneration) {
      throw new ShmError(
        "FILE_REFUSED",
        `${this.#pathOf(maxGeneration)} has the last number that there is; remove it`,
      );
    }
    const unfinished = `${this.#file}.tmp`;
    // A process that died while creating a generation may have left it.
    rmSync(unfinished, { force: true });
    const descriptor = createShared(unfinished);
    try {
      const { fileBytes } = layoutOf(header.geometry);
      await allocateFile(descriptor, fileBytes);
      const mapping = mapFile(descriptor, fileBytes, true);
      await mapping.useHugePages();
      writeHeader(new TableMemory(mapping.buffer), header);
      mapping.close();
      await fill?.({ descriptor: openNoFollow(unfinished, true), number, header });
      // In this order, no process reads an old generation after the new one was written to.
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
   * Runs `action` under the file lock, so that no other process creates a generation meanwhile.
   * @param waitMs How long to wait for the lock.
   * @param signal Aborts the wait.
   * @throws {ShmError} `TABLE_MISSING` if the wait times out.
   */
  async locked<T>(waitMs: number, action: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const descriptor = openShared(this.#lockPath, this.#allowsAnyOwner);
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
      return await action();
    } finally {
      closeSync(descriptor);
    }
  }

  /** Whether a generation with a lower number exists. */
  hasBefore(number: number): boolean {
    return this.#generations().some((each) => each < number);
  }

  /**
   * Retires all generations with a lower number. Call it only inside `locked`.
   * @returns The total size of their files, in bytes.
   */
  retireBefore(number: number): number {
    const before = this.#generations().filter((each) => each < number);
    return before.reduce((bytes, each) => bytes + this.#retire(each), 0);
  }

  /** Retires all generations. Returns like `retireBefore`, and throws like `locked`. */
  remove(): Promise<number> {
    return this.locked(removalTimeoutMs, async () => this.retireBefore(Number.POSITIVE_INFINITY));
  }

  /** The numbers of the existing generations, the newest first. */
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
      if (!read.ok) this.#unusableFile ??= { ...read, number };
      else if (!read.isRetired) opened = { descriptor, number, header: read.header };
      return opened;
    } finally {
      if (opened === undefined) closeSync(descriptor);
    }
  }

  #read(descriptor: number): HeaderResult {
    const stats = fstatSync(descriptor);
    if (isOpenToOthers(stats) || !this.#mayUse(stats)) {
      const problem = "the file belongs to another user, or other users can open it";
      return { ok: false, problem };
    }
    if (!isFullyAllocated(stats)) {
      const problem = "it is not a file that has all its memory";
      return { ok: false, problem };
    }
    const page = new ArrayBuffer(headerBytes);
    readSync(descriptor, new Uint8Array(page), { position: 0 });
    return readHeader(new TableMemory(page), stats.size);
  }

  /** Attached processes move to the new table. The old one is freed when the last has left. */
  #retire(number: number): number {
    const descriptor = this.#descriptorOf(number, true);
    if (descriptor === undefined) return 0;
    const stats = fstatSync(descriptor);
    // The owner of a planted file could truncate it while it is mapped, which kills this process.
    if (stats.size >= headerBytes && isFullyAllocated(stats) && this.#mayUse(stats)) {
      const mapping = mapFile(descriptor, headerBytes, true);
      retire(new TableMemory(mapping.buffer));
      mapping.close();
    }
    closeSync(descriptor);
    try {
      rmSync(this.#pathOf(number), { force: true });
    } catch (error) {
      // In /dev/shm only a file's owner can remove it. Its header still says that it is retired.
      if (!hasErrorCode(error, "EPERM") && !hasErrorCode(error, "EACCES")) throw error;
    }
    return stats.size;
  }

  #mayUse(stats: Stats): boolean {
    return this.#allowsAnyOwner || isTrusted(stats, this.#file);
  }

  /** Returns undefined if the file was removed meanwhile, or is unusable. */
  #descriptorOf(number: number, isWritable: boolean): number | undefined {
    try {
      return openNoFollow(this.#pathOf(number), isWritable);
    } catch (error) {
      if (hasErrorCode(error, "ENOENT")) return undefined;
      if (!unusableFileCodes.some((code) => hasErrorCode(error, code))) throw error;
      const problem = `${this.#pathOf(number)} is a link, a folder, a socket or a file of another user`;
      this.#unusableFile ??= { problem, number };
      return undefined;
    }
  }
}

/**
 * Whether a file has no holes. Touching a hole allocates memory, and kills the process if there is
 * none left.
 */
function isFullyAllocated(stats: Stats): boolean {
  return stats.isFile() && stats.blocks * blockBytes >= stats.size;
}

/** A missing folder counts as empty, because the table's creator may still create it. */
function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch (error) {
    if (hasErrorCode(error, "ENOENT")) return [];
    throw error;
  }
}

export function unusableTableError(file: string, { problem, otherLayout }: UnusableFile): ShmError {
  const message = `${file} cannot be used as a table: ${problem}`;
  if (otherLayout === undefined) return new ShmError("TABLE_CORRUPT", message);
  return new ShmError(
    "OTHER_LAYOUT",
    `${message}, because another version of Spillway created it. Run one version in all programs ` +
      "that name its path",
  );
}
