/**
 * Queues that outlive their process: the items of all Demands of a node, as a log. Each change is
 * written at the end, without waiting for the disk, which has it a second later: a process that is
 * killed loses nothing, a power cut the last second. What still counts of the oldest file is
 * written again at the end, before that file is removed.
 */
import {
  copyFileSync,
  readdirSync,
  readFileSync,
  statfsSync,
  truncateSync,
  writeSync,
} from "node:fs";
import { type FileHandle, open, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Logger } from "../../runtime/index.ts";
import {
  bytesOfFrame,
  type Frame,
  framesOf,
  placesOf,
  type ReadFrame,
  type WrittenItem,
} from "./queue-frames.ts";

/** The volume has other files too, and one that is full would end the pod. */
const leftFreeBytes = 64 * 1_048_576;
/**
 * Items may take this part of the room before nothing is added: what is there can still change, and
 * room is left for what does not count any more.
 */
const fullShare = 0.75;
/** Of one file, where the room has eight of them at least. */
const longestFileBytes = 16 * 1_048_576;
/** Of one group: others write between two of them. */
const groupBytes = 1_048_576;
/** The disk is to have what was written after this, ms. */
const syncMs = 1_000;

/** Files that are not full, such as those of earlier starts; more are cleaned. */
const mostShortFiles = 16;
/** The log is cleaned before its files take more than this part of the room. */
const cleanedShare = 0.9;
/** Of a file's name. */
const numberDigits = 8;
const fileName = /^queues\.\d{8}$/;

/** Changed items of a queue, by their keys. */
interface Changed {
  /** Without bytes: the item is not kept any more. */
  readonly items: readonly Omit<WrittenItem, "writtenAtMs">[];
  /** What is not among them goes. */
  readonly isWhole: boolean;
}

/** A file of the log. */
interface LogFile {
  readonly path: string;
  bytes: number;
}

/** Where an item was written last. */
interface Place {
  readonly file: LogFile;
  readonly at: number;
  readonly bytes: number;
}

/** See the head of the file. */
export class QueueLog {
  readonly #folder: string;
  readonly #logger: Logger;
  readonly #roomBytes: number;
  readonly #longestFileBytes: number;
  readonly #queues = new Map<string, Map<string, Place>>();
  /** The oldest first. */
  readonly #files: LogFile[] = [];
  #fileBytes = 0;
  /** Of items that are kept. */
  #liveBytes = 0;
  #lastNumber: number;
  /** Where changes are written; undefined: the next one begins a file. */
  #end: { readonly file: LogFile; readonly handle: FileHandle } | undefined;
  readonly #writes = new OneByOne();
  /** Those of a write, and of the cleaning that it may wait for. */
  readonly #groups = new OneByOne();
  #cleaning: Promise<void> | undefined;
  #isClosed = false;
  /** Of items that room is kept for. */
  #askedBytes = 0;
  #syncTimer: NodeJS.Timeout | undefined;
  /** How often the disk is being waited for now. */
  #syncs = 0;
  /** The disk has not taken what it was given. */
  #syncError: Error | undefined;

  /**
   * @param folder has to be there. Nobody else may write there.
   * @param volumeBytes what the volume may hold. Absent: what it is made for.
   * @throws Node's errors of the file system.
   */
  constructor(folder: string, logger: Logger, volumeBytes?: number) {
    this.#folder = folder;
    this.#logger = logger;
    const { bsize, blocks } = statfsSync(folder);
    this.#roomBytes = Math.min(volumeBytes ?? Infinity, bsize * blocks) - leftFreeBytes;
    this.#longestFileBytes = Math.min(longestFileBytes, this.#roomBytes / 8);
    const names = readdirSync(folder).filter((name) => fileName.test(name));
    names.sort();
    this.#lastNumber = Number(names.at(-1)?.slice(-numberDigits) ?? 0);
    for (const name of names) this.#read(join(folder, name));
  }

  /** Whether an item of this size may be added. The room is kept until `release`. */
  hasRoomFor(sizeBytes: number): boolean {
    const neededBytes = this.#liveBytes + this.#askedBytes + sizeBytes;
    if (neededBytes > fullShare * this.#roomBytes) return false;
    this.#askedBytes += sizeBytes;
    return true;
  }

  /** The item was added, or is none: once what is being written is there, others have the room. */
  async release(sizeBytes: number): Promise<void> {
    await this.#writes.run(async () => {
      this.#askedBytes -= sizeBytes;
    });
  }

  /** Items of a queue, in whatever order. */
  *list(queue: string): Iterable<WrittenItem & { readonly bytes: Uint8Array }> {
    const places = [...(this.#queues.get(queue)?.values() ?? [])];
    for (const file of new Set(places.map((place) => place.file))) {
      for (const frame of framesOf(readFileSync(file.path))) {
        if (frame.queue !== queue) continue;
        for (const { key, bytes, writtenAtMs } of this.#liveOf(file, frame)) {
          // A view would keep the whole file in memory.
          if (bytes !== undefined) yield { key, bytes: Buffer.from(bytes), writtenAtMs };
        }
      }
    }
  }

  /**
   * Writes changed items, after those of earlier calls.
   * @throws Node's errors of the file system, or that the volume is full.
   */
  async write(queue: string, { items, isWhole }: Changed, nowEpochMs: number): Promise<void> {
    await this.#writes.run(async () => {
      let isFirst = true;
      for (const group of groupsOf(items)) {
        const written = group.map(({ key, bytes }) => ({ key, bytes, writtenAtMs: nowEpochMs }));
        await this.#add({ queue, isWhole: isWhole && isFirst, items: written });
        isFirst = false;
      }
    });
  }

  /** Ends once the disk has everything, also what earlier calls are still writing. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#writes.run(async () => {
      await this.#cleaning;
      await this.#groups.run(() => this.#endFile());
    });
    clearTimeout(this.#syncTimer);
  }

  #read(path: string): void {
    const bytes = readFileSync(path);
    const file = { path, bytes: 0 };
    let lostBytes = bytes.length;
    for (const frame of framesOf(bytes)) {
      lostBytes -= frame.end - frame.start;
      this.#placed(frame, { file, at: frame.start });
      file.bytes = frame.end;
    }
    this.#files.push(file);
    this.#fileBytes += file.bytes;
    if (lostBytes === 0) return;
    // Also at the end of the log: a wrong length looks like a write that a power cut ended.
    const aside = `${path}.unreadable`;
    copyFileSync(path, aside);
    this.#logger.error({ aside, lostBytes }, "a part of a queue file cannot be read");
    truncateSync(path, file.bytes);
  }

  async #add(frame: Frame): Promise<void> {
    const bytes = bytesOfFrame(frame);
    const isMore = frame.items.some((item) => item.bytes !== undefined);
    const isFull = (): boolean => isMore && this.#fileBytes + bytes.length > this.#roomBytes;
    if (isFull()) await this.#cleaning;
    if (isFull()) throw new Error("the volume is full");
    await this.#groups.run(() => this.#append(frame, bytes));
    this.#cleaning ??= this.#clean().finally(() => {
      this.#cleaning = undefined;
    });
  }

  async #append(frame: Frame, bytes = bytesOfFrame(frame)): Promise<void> {
    const { file, handle } = await this.#endFor(bytes.length);
    try {
      this.#throwSyncError();
      // The kernel takes it at once, unless its disk is busy: then nobody else is to wait.
      const written = this.#syncs > 0 ? 0 : writeSync(handle.fd, bytes);
      if (written < bytes.length) await handle.appendFile(bytes.subarray(written));
    } catch (error) {
      // A part of it may be there.
      await handle.truncate(file.bytes).catch(() => this.#endFile());
      throw error;
    }
    this.#placed(frame, { file, at: file.bytes });
    file.bytes += bytes.length;
    this.#fileBytes += bytes.length;
    this.#syncTimer ??= setTimeout(() => void this.#sync(), syncMs).unref();
  }

  readonly #sync = async (): Promise<void> => {
    this.#syncTimer = undefined;
    this.#syncs += 1;
    try {
      await this.#end?.handle.datasync();
    } catch (cause) {
      this.#syncError = new Error("the disk did not save what was written", { cause });
    }
    this.#syncs -= 1;
  };

  #throwSyncError(): void {
    const error = this.#syncError;
    this.#syncError = undefined;
    if (error !== undefined) throw error;
  }

  /** Where so many bytes can be written. */
  async #endFor(
    sizeBytes: number,
  ): Promise<{ readonly file: LogFile; readonly handle: FileHandle }> {
    const isFull = (this.#end?.file.bytes ?? 0) + sizeBytes > this.#longestFileBytes;
    if (isFull) await this.#endFile();
    if (this.#end !== undefined) return this.#end;
    this.#lastNumber += 1;
    const name = `queues.${String(this.#lastNumber).padStart(numberDigits, "0")}`;
    const file = { path: join(this.#folder, name), bytes: 0 };
    const end = { file, handle: await open(file.path, "ax", 0o600) };
    this.#end = end;
    this.#files.push(file);
    const folder = await open(this.#folder);
    try {
      // So that the disk knows its name too.
      await folder.sync();
    } finally {
      await folder.close();
    }
    return end;
  }

  /** All before the last file is on the disk. */
  async #endFile(): Promise<void> {
    const handle = this.#end?.handle;
    this.#end = undefined;
    try {
      await handle?.datasync();
    } finally {
      await handle?.close();
    }
  }

  #placed({ queue, isWhole, items }: Frame, { file, at }: Pick<Place, "file" | "at">): void {
    const known = this.#queues.get(queue) ?? new Map<string, Place>();
    this.#queues.set(queue, known);
    if (isWhole) {
      for (const { bytes } of known.values()) this.#liveBytes -= bytes;
      known.clear();
    }
    for (const [index, place] of placesOf({ queue, items }).entries()) {
      const { key = "", bytes } = items[index] ?? {};
      this.#liveBytes -= known.get(key)?.bytes ?? 0;
      if (bytes === undefined) {
        known.delete(key);
        continue;
      }
      known.set(key, { file, at: at + place.at, bytes: place.bytes });
      this.#liveBytes += place.bytes;
    }
  }

  /** What still counts of a group. */
  #liveOf(file: LogFile, frame: ReadFrame): readonly WrittenItem[] {
    const places = placesOf(frame);
    const known = this.#queues.get(frame.queue);
    return frame.items.filter(({ key }, index) => {
      const place = known?.get(key);
      return place?.file === file && place.at === frame.start + (places[index]?.at ?? 0);
    });
  }

  /**
   * As much as counts may lie there that does not, and less where there is little room. Each start
   * begins a file, however short the one before is.
   */
  get #isTooLong(): boolean {
    if (this.#isClosed) return false;
    const fullFiles = this.#fileBytes / this.#longestFileBytes;
    if (this.#files.length > mostShortFiles + 4 * fullFiles) return true;
    const mostBytes = Math.min(
      this.#liveBytes + 2 * this.#longestFileBytes,
      cleanedShare * this.#roomBytes - this.#liveBytes,
    );
    const overBytes = this.#fileBytes - this.#liveBytes;
    return overBytes > Math.max(mostBytes, this.#longestFileBytes);
  }

  async #clean(): Promise<void> {
    try {
      while (this.#isTooLong) await this.#moveOldest();
    } catch (error) {
      // The next write tries again, and is told if it fails too.
      this.#logger.warn({ err: error }, "cannot remove an old queue file");
    }
  }

  /** Others write in between. */
  async #moveOldest(): Promise<void> {
    const [oldest] = this.#files;
    if (oldest === undefined) return;
    if (this.#end?.file === oldest) await this.#groups.run(() => this.#endFile());
    for (const frame of framesOf(await readFile(oldest.path))) {
      await this.#groups.run(async () => {
        const items = this.#liveOf(oldest, frame);
        if (items.length > 0) await this.#append({ queue: frame.queue, isWhole: false, items });
      });
    }
    await this.#groups.run(async () => this.#end?.handle.datasync());
    await rm(oldest.path);
    this.#files.shift();
    this.#fileBytes -= oldest.bytes;
  }
}

/**
 * Reads the log in a folder without changing it.
 * @returns the items of each wanted queue, by their keys.
 * @throws Node's errors of the file system.
 */
export function readQueues(
  folder: string,
  isWanted: (queue: string) => boolean,
): ReadonlyMap<string, ReadonlyMap<string, Uint8Array>> {
  const queues = new Map<string, Map<string, Uint8Array>>();
  const names = readdirSync(folder).filter((name) => fileName.test(name));
  for (const name of names.sort()) {
    for (const { queue, isWhole, items } of framesOf(readFileSync(join(folder, name)))) {
      if (!isWanted(queue)) continue;
      const stored = (isWhole ? undefined : queues.get(queue)) ?? new Map<string, Uint8Array>();
      queues.set(queue, stored);
      for (const { key, bytes } of items) {
        if (bytes === undefined) stored.delete(key);
        else stored.set(key, bytes);
      }
    }
  }
  return queues;
}

/** Runs jobs in the order in which they come, also after one that fails. */
class OneByOne {
  #last: Promise<unknown> = Promise.resolve();

  async run(job: () => Promise<void>): Promise<void> {
    const turn = this.#last.then(job);
    this.#last = turn.catch(() => undefined);
    await turn;
  }
}

/** Changes that are written together; at least one group. */
function* groupsOf(items: Changed["items"]): Iterable<Changed["items"]> {
  let [first, sizeBytes] = [0, 0];
  for (const [index, { bytes }] of items.entries()) {
    sizeBytes += bytes?.length ?? 0;
    if (sizeBytes < groupBytes) continue;
    yield items.slice(first, index + 1);
    [first, sizeBytes] = [index + 1, 0];
  }
  if (first < items.length || items.length === 0) yield items.slice(first);
}

/** Made with the first queue that is to be on the disk. */
export class LateQueueLog {
  readonly #place: { readonly stateFolder: string; readonly stateBytes: bigint };
  readonly #logger: Logger;
  #log: QueueLog | undefined;

  constructor(
    place: { readonly stateFolder: string; readonly stateBytes: bigint },
    logger: Logger,
  ) {
    this.#place = place;
    this.#logger = logger;
  }

  /** The volume of a pod goes with it, and says how large it is. */
  get isStateKept(): boolean {
    return this.#place.stateBytes === 0n;
  }

  /** @throws where nothing is kept, and Node's errors of the file system. */
  readonly open = (): QueueLog => {
    const { stateFolder, stateBytes } = this.#place;
    if (stateFolder === "") {
      throw new Error("a queue can be on a disk only where the sidecar has a state folder");
    }
    const volumeBytes = stateBytes === 0n ? undefined : Number(stateBytes);
    this.#log ??= new QueueLog(stateFolder, this.#logger, volumeBytes);
    return this.#log;
  };

  async close(): Promise<void> {
    await this.#log?.close();
  }
}
