/**
 * The write-ahead log of the queues with `durability: Disk` or `dedicated.storage`. All Demands of
 * a node share one log.
 *
 * **The problem.** A queue lives in memory, and its acknowledged jobs must survive a crash of the
 * sidecar. Each job changes several times and is soon deleted, so writes must be cheap and the
 * space must be reclaimed. The volume must never fill up, because that would end the pod.
 *
 * **Layout.** The log is a series of *segments*, the files `queues.00000001` and so on. Only the
 * *active* segment is appended to. It is *sealed* (synced and closed) when the log closes, or at
 * 16 MiB or an eighth of the capacity, whichever is less. Each process starts a new one. A segment
 * consists of checksummed *frames* (log-frames.ts), each with changes of one queue. An entry is the
 * complete new state of a job, or a tombstone. A *snapshot* frame first deletes all jobs of its
 * queue. The last entry of a job is *live*, and all earlier ones are garbage. An index in memory
 * has the location of each live entry.
 *
 * **Commit.** `write` resolves when the kernel has the frames, and the queue holds back its replies
 * until then. A timer syncs the active segment a second later. Changes that happen during a write
 * go into the next one (group commit). A write of more than 1 MiB is split into several frames.
 * Each frame is atomic, but such a write is not. `commit` writes one frame, and syncs it at once.
 *
 * **Compaction.** When there is too much garbage, or too many small segments, the live entries of
 * the oldest segment are appended again. The active segment is then synced, and the oldest one
 * deleted. Writes continue between the frames of a compaction.
 *
 * **Capacity.** The log may use its volume except for 64 MiB. An add reserves its size first, and
 * is refused if live entries would exceed a share of the capacity. The rest is for garbage and for
 * changes of existing jobs. A frame that deletes, and adds at most a header, is never refused.
 *
 * **Lengths.** A segment that was cut short, or whose last frames are damaged, looks as if a power
 * cut had torn it. So the file `queues.lengths` has one frame that says how much of each segment is
 * synced. It is rewritten after the timer's sync and at the close. If it is lost or torn, recovery
 * does without it.
 *
 * **Invariants.**
 * - Replaying all segments in order gives the last written state of each job.
 * - Segments are deleted oldest first, so a tombstone or snapshot outlives the entries that it
 *   deletes.
 * - A segment is synced before the next one starts, so a power cut leaves no gap in the log.
 * - A segment is only deleted after the new copies of its live entries are synced.
 * - `queues.lengths` on the disk names no byte that is not synced, and no deleted segment, unless
 *   live entries were lost with it.
 * - Compaction checks that an entry is live and appends it under one lock, so it never overwrites a
 *   newer state.
 *
 * **Failures.**
 * - The process is killed: no completed write is lost. A kill during compaction leaves duplicates,
 *   of which the later one wins.
 * - The machine loses power: the writes of about the last second may be lost.
 * - A frame is torn or corrupt: recovery skips a frame with a wrong checksum, and stops reading a
 *   segment at an impossible length. It saves the segment as `NAME.unreadable`, logs an error, and
 *   truncates it after its last valid frame. The log `isDamaged` unless a torn write explains that,
 *   and so it is if a segment is missing or too short. Its replicas then count as incomplete.
 * - Compaction cannot read live entries: it logs an error. The queues have them in memory, but the
 *   next process finds the log damaged.
 * - A frame has an unknown version: the log is not opened, and so nothing is deleted.
 * - An append fails: the partial frame is truncated, or else the segment is sealed, and `write`
 *   rejects. A failed background sync makes the next write fail. The queue then refuses adds, and
 *   retries that write (sidecar/work/replication/replica-log.ts). Earlier
 *   writes that the failed sync covered are not repeated. A power cut can then lose them, even
 *   if they are copies whose original segment compaction has deleted.
 * - Compaction fails: it is logged, and tried again after the next write.
 *
 * The design is that of a log-structured store. See M. Rosenblum, J. Ousterhout, "The Design and
 * Implementation of a Log-Structured File System", 1992; J. Sheehy, D. Smith, "Bitcask", 2010.
 */
import { closeSync, openSync, readdirSync, readFileSync, readSync } from "node:fs";
import { basename, join } from "node:path";
import type { Logger } from "../../../runtime/index.ts";
import { UnknownFormatError } from "../../../runtime/pure/unknown-format.ts";
import { type LogFileHandle, type LogFileSystem, nodeFileSystem } from "./log-file-system.ts";
import {
  encodeFrame,
  type Frame,
  decodeFrames,
  layoutOf,
  type DecodedFrame,
  type LogEntry,
  seemsUnknown,
} from "./log-frames.ts";

/** Space that the log leaves free. The volume has other files, and a full one would end the pod. */
const headroomBytes = 64 * 1_048_576;
/** A segment is also limited to an eighth of the capacity. */
const maxSegmentBytes = 16 * 1_048_576;
/** A frame is closed at this size. Writes and compaction can alternate between frames. */
const frameBytes = 1_048_576;
/** Each change of a queue comes with the queue's header, which is at most this large. */
const maxHeaderBytes = 4_096;
/** The delay between a write and its sync. */
const syncDelayMs = 1_000;

/** More partly filled segments than this trigger a compaction. Each restart leaves one. */
const maxSmallSegments = 16;
/** Compaction starts before the segments take more than this share of the capacity. */
const compactionShare = 0.9;
/** The digits in a segment's file name. */
const numberDigits = 8;
const segmentName = /^queues\.\d{8}$/;
const lengthsName = "queues.lengths";

interface Changes {
  /** A job without bytes is deleted. */
  readonly jobs: readonly Omit<LogEntry, "writtenAtMs">[];
  /** The jobs are a snapshot: all other jobs of the queue are deleted. */
  readonly isSnapshot: boolean;
}

interface Segment {
  readonly path: string;
  bytes: number;
  /** What `queues.lengths` may say of it. */
  syncedBytes: number;
}

interface ActiveSegment {
  readonly segment: Segment;
  readonly handle: LogFileHandle;
}

/** The location of a job's live entry. */
interface Location {
  readonly segment: Segment;
  readonly offset: number;
  readonly bytes: number;
}

/** The write-ahead log in one folder. The constructor recovers it. */
export class WriteAheadLog {
  readonly #folder: string;
  readonly #logger: Logger;
  readonly #fs: LogFileSystem;
  readonly #capacityBytes: number;
  readonly #maxSegmentBytes: number;
  readonly #index = new Map<string, Map<string, Location>>();
  /** Oldest first. */
  readonly #segments: Segment[] = [];
  /** The segments that compaction has deleted although it could not read all live entries. */
  readonly #lostSegments: Segment[] = [];
  #totalBytes = 0;
  #liveBytes = 0;
  #lastNumber: number;
  /** If undefined, the next append starts a new segment. */
  #active: ActiveSegment | undefined;
  readonly #writeLock = new Mutex();
  /**
   * Held for one frame. It is separate from `#writeLock`, because a write may wait for compaction.
   */
  readonly #appendLock = new Mutex();
  readonly #lengthsLock = new Mutex();
  #compaction: Promise<void> | undefined;
  #isClosed = false;
  #reservedBytes = 0;
  #syncTimer: NodeJS.Timeout | undefined;
  /** The number of background syncs in flight. */
  #syncs = 0;
  /** The error of a background sync, which the next write throws. */
  #syncError: Error | undefined;
  #isDamaged = false;

  /**
   * @param folder must exist. No other process may write a log there.
   * @param volumeBytes the size limit of the volume. The default is the size of its file system.
   * @throws Node's file system errors.
   */
  constructor(folder: string, logger: Logger, volumeBytes?: number, fs = nodeFileSystem) {
    this.#folder = folder;
    this.#logger = logger;
    this.#fs = fs;
    const { bsize, blocks } = this.#fs.statfsSync(folder);
    this.#capacityBytes = Math.min(volumeBytes ?? Infinity, bsize * blocks) - headroomBytes;
    this.#maxSegmentBytes = Math.min(maxSegmentBytes, this.#capacityBytes / 8);
    const all = this.#fs.readdirSync(folder);
    const names = all.filter((name) => segmentName.test(name)).sort();
    this.#lastNumber = Number(names.at(-1)?.slice(-numberDigits) ?? 0);
    for (const name of names) this.#recover(join(folder, name), name === names.at(-1));
    this.#syncRecovered();
    if (all.includes(lengthsName)) this.#checkLengths();
  }

  /** Whether it has lost more than the unsynced end of the log, which a torn write explains. */
  get isDamaged(): boolean {
    return this.#isDamaged;
  }

  /** Reserves space until `release`. @returns false if jobs would exceed this `share`. */
  tryReserve(sizeBytes: number, share: number): boolean {
    const usedBytes = this.#liveBytes + this.#reservedBytes;
    if (usedBytes + sizeBytes > share * this.#capacityBytes) return false;
    this.#reservedBytes += sizeBytes;
    return true;
  }

  release(sizeBytes: number): void {
    this.#reservedBytes -= sizeBytes;
  }

  /** The jobs of a queue, in any order. */
  *list(queue: string): Iterable<LogEntry & { readonly bytes: Uint8Array }> {
    const locations = [...(this.#index.get(queue)?.values() ?? [])];
    for (const segment of new Set(locations.map((location) => location.segment))) {
      for (const frame of decodeFrames(this.#fs.readFileSync(segment.path))) {
        if (frame.queue !== queue) continue;
        for (const { key, bytes, writtenAtMs } of this.#liveEntries(segment, frame)) {
          // A view would keep the whole file in memory.
          if (bytes !== undefined) yield { key, bytes: Buffer.from(bytes), writtenAtMs };
        }
      }
    }
  }

  /**
   * Writes changed jobs, after those of earlier calls.
   * @throws Node's file system errors, or an error if the volume is full.
   */
  async write(queue: string, { jobs, isSnapshot }: Changes, nowEpochMs: number): Promise<void> {
    await this.#writeLock.run(async () => {
      let isFirst = true;
      for (const group of splitIntoFrames(jobs)) {
        const written = group.map(({ key, bytes }) => ({ key, bytes, writtenAtMs: nowEpochMs }));
        await this.#writeFrame({ queue, isSnapshot: isSnapshot && isFirst, jobs: written });
        isFirst = false;
      }
    });
  }

  /** Like `write`, but all or nothing is written, and once it resolves it survives a power cut. */
  async commit(queue: string, { jobs, isSnapshot }: Changes, nowEpochMs: number): Promise<void> {
    const written = jobs.map(({ key, bytes }) => ({ key, bytes, writtenAtMs: nowEpochMs }));
    await this.#writeLock.run(() => this.#writeFrame({ queue, isSnapshot, jobs: written }, true));
  }

  /** Resolves when everything is synced, including the writes that are still pending. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#writeLock.run(async () => {
      await this.#compaction;
      await this.#appendLock.run(() => this.#seal());
      await this.#saveLengths(false).catch(() => undefined);
    });
    clearTimeout(this.#syncTimer);
  }

  #recover(path: string, isLast: boolean): void {
    const bytes = this.#fs.readFileSync(path);
    const segment = { path, bytes: 0, syncedBytes: 0 };
    let lostBytes = bytes.length;
    for (const frame of decodeFrames(bytes)) {
      lostBytes -= frame.end - frame.start;
      this.#updateIndex(frame, { segment, offset: frame.start });
      segment.bytes = frame.end;
    }
    this.#segments.push(segment);
    this.#totalBytes += segment.bytes;
    segment.syncedBytes = segment.bytes;
    if (lostBytes === 0) return;
    this.#isDamaged ||= !isLast || lostBytes > bytes.length - segment.bytes;
    // Even if only the tail is unreadable: a corrupt length looks just like a torn write.
    const aside = `${path}.unreadable`;
    this.#fs.copyFileSync(path, aside);
    this.#logger.error({ aside, lostBytes }, "a part of a queue file cannot be read");
    this.#fs.truncateSync(path, segment.bytes);
  }

  #checkLengths(): void {
    const [frame] = decodeFrames(this.#fs.readFileSync(join(this.#folder, lengthsName)));
    const found = new Map(this.#segments.map(({ path, bytes }) => [basename(path), bytes]));
    for (const { key: name, bytes = [] } of frame?.jobs ?? []) {
      const lostBytes = Number(Buffer.from(bytes).toString()) - (found.get(name) ?? 0);
      if (lostBytes <= 0) continue;
      this.#isDamaged = true;
      const path = join(this.#folder, name);
      this.#logger.error({ path, lostBytes }, "a queue file is missing, or has lost its end");
    }
  }

  /** @throws if the file may still have its former contents. */
  async #saveLengths(flush: boolean): Promise<void> {
    const path = join(this.#folder, lengthsName);
    await this.#lengthsLock.run(async () => {
      const jobs = [...this.#lostSegments, ...this.#segments].map((it) => ({
        key: basename(it.path),
        bytes: Buffer.from(String(it.syncedBytes)),
        writtenAtMs: 0,
      }));
      if (jobs.length === 0) return;
      const bytes = encodeFrame({ queue: "", isSnapshot: true, jobs });
      // Compaction must work on a full volume.
      await this.#fs
        .writeFile(path, bytes, { flush })
        .catch(() => this.#fs.rm(path, { force: true }));
    });
  }

  /** The previous process may not have sealed its last segment, or recovery has truncated it. */
  #syncRecovered(): void {
    const last = this.#segments.at(-1);
    if (last === undefined) return;
    const fd = this.#fs.openSync(last.path, "r");
    try {
      this.#fs.fdatasyncSync(fd);
    } finally {
      this.#fs.closeSync(fd);
    }
  }

  async #writeFrame(frame: Frame, isSynced = false): Promise<void> {
    const bytes = encodeFrame(frame);
    const deletes = frame.jobs.some((job) => job.bytes === undefined);
    const dataBytes = frame.jobs.reduce((sum, job) => sum + (job.bytes?.length ?? 0), 0);
    const addsData = dataBytes > (deletes ? maxHeaderBytes : 0);
    const isFull = (): boolean => addsData && this.#totalBytes + bytes.length > this.#capacityBytes;
    if (isFull()) await this.#compaction;
    if (isFull()) throw new Error("the volume is full");
    // Only a write reports a failed sync. Compaction could not pass the error on to the queue.
    this.#throwSyncError();
    await this.#appendLock.run(async () => {
      await this.#append(frame, bytes);
      if (isSynced) await syncSegment(this.#active);
    });
    this.#compaction ??= this.#compact().finally(() => {
      this.#compaction = undefined;
    });
  }

  async #append(frame: Frame, bytes = encodeFrame(frame)): Promise<void> {
    const { segment, handle } = await this.#activeFor(bytes.length);
    try {
      // A write to the page cache is fast. During a sync it could block the event loop.
      const written = this.#syncs > 0 ? 0 : this.#fs.writeSync(handle.fd, bytes);
      if (written < bytes.length) await handle.appendFile(bytes.subarray(written));
    } catch (error) {
      // A part of the frame may have been written.
      await handle.truncate(segment.bytes).catch(() => this.#seal());
      throw error;
    }
    this.#updateIndex(frame, { segment, offset: segment.bytes });
    segment.bytes += bytes.length;
    this.#totalBytes += bytes.length;
    this.#syncTimer ??= setTimeout(() => void this.#sync(), syncDelayMs).unref();
  }

  readonly #sync = async (): Promise<void> => {
    this.#syncTimer = undefined;
    this.#syncs += 1;
    try {
      await syncSegment(this.#active);
    } catch (cause) {
      this.#syncError = new Error("the disk did not save what was written", { cause });
    }
    this.#syncs -= 1;
    if (!this.#isClosed) await this.#saveLengths(false).catch(() => undefined);
  };

  #throwSyncError(): void {
    const error = this.#syncError;
    this.#syncError = undefined;
    if (error !== undefined) throw error;
  }

  /** The active segment. A new one is started if the frame would not fit. */
  async #activeFor(sizeBytes: number): Promise<ActiveSegment> {
    const isFull = (this.#active?.segment.bytes ?? 0) + sizeBytes > this.#maxSegmentBytes;
    if (isFull) await this.#seal();
    const active = (this.#active ??= await this.#startSegment());
    // An empty segment is new, or an earlier sync of its folder has failed.
    if (active.segment.bytes === 0) await this.#syncFolder();
    return active;
  }

  async #startSegment(): Promise<ActiveSegment> {
    this.#lastNumber += 1;
    const name = `queues.${String(this.#lastNumber).padStart(numberDigits, "0")}`;
    const segment = { path: join(this.#folder, name), bytes: 0, syncedBytes: 0 };
    const handle = await this.#fs.open(segment.path, "ax", 0o600);
    this.#segments.push(segment);
    return { segment, handle };
  }

  /** Makes the creation and the deletion of segments durable. */
  async #syncFolder(): Promise<void> {
    const folder = await this.#fs.open(this.#folder);
    try {
      await folder.sync();
    } finally {
      await folder.close();
    }
  }

  /** Syncs and closes the active segment. */
  async #seal(): Promise<void> {
    const active = this.#active;
    this.#active = undefined;
    try {
      await syncSegment(active);
    } finally {
      await active?.handle.close();
    }
  }

  #updateIndex(
    { queue, isSnapshot, jobs }: Frame,
    { segment, offset }: Pick<Location, "segment" | "offset">,
  ): void {
    const entries = this.#index.get(queue) ?? new Map<string, Location>();
    this.#index.set(queue, entries);
    if (isSnapshot) {
      for (const { bytes } of entries.values()) this.#liveBytes -= bytes;
      entries.clear();
    }
    for (const [index, location] of layoutOf({ queue, jobs }).entries()) {
      const { key = "", bytes } = jobs[index] ?? {};
      this.#liveBytes -= entries.get(key)?.bytes ?? 0;
      if (bytes === undefined) {
        entries.delete(key);
        continue;
      }
      entries.set(key, { segment, offset: offset + location.offset, bytes: location.bytes });
      this.#liveBytes += location.bytes;
    }
  }

  /** The entries of a frame that are still live. */
  #liveEntries(segment: Segment, frame: DecodedFrame): readonly LogEntry[] {
    const locations = layoutOf(frame);
    const entries = this.#index.get(frame.queue);
    return frame.jobs.filter(({ key }, index) => {
      const location = entries?.get(key);
      return (
        location?.segment === segment &&
        location.offset === frame.start + (locations[index]?.offset ?? 0)
      );
    });
  }

  /**
   * The log tolerates as much garbage as live data, plus two segments, and less if capacity is
   * short. It also limits the number of segments, because each restart starts a new one.
   */
  get #needsCompaction(): boolean {
    if (this.#isClosed) return false;
    const fullSegments = this.#totalBytes / this.#maxSegmentBytes;
    if (this.#segments.length > maxSmallSegments + 4 * fullSegments) return true;
    const maxGarbageBytes = Math.min(
      this.#liveBytes + 2 * this.#maxSegmentBytes,
      compactionShare * this.#capacityBytes - this.#liveBytes,
    );
    const garbageBytes = this.#totalBytes - this.#liveBytes;
    return garbageBytes > Math.max(maxGarbageBytes, this.#maxSegmentBytes);
  }

  async #compact(): Promise<void> {
    try {
      while (this.#needsCompaction) await this.#compactOldest();
    } catch (error) {
      // The next write tries again, and fails itself if the volume is full.
      this.#logger.warn({ err: error }, "cannot remove an old queue file");
    }
  }

  /**
   * Moves the live entries of the oldest segment to the end of the log, and deletes the segment.
   */
  async #compactOldest(): Promise<void> {
    const [oldest] = this.#segments;
    if (oldest === undefined) return;
    if (this.#active?.segment === oldest) await this.#appendLock.run(() => this.#seal());
    let readBytes = 0;
    for (const frame of decodeFrames(await this.#fs.readFile(oldest.path))) {
      readBytes += frame.end - frame.start;
      await this.#appendLock.run(async () => {
        const jobs = this.#liveEntries(oldest, frame);
        if (jobs.length > 0) await this.#append({ queue: frame.queue, isSnapshot: false, jobs });
      });
    }
    await this.#appendLock.run(() => syncSegment(this.#active));
    if (readBytes < oldest.bytes) this.#dropUnread(oldest);
    oldest.syncedBytes = 0;
    await this.#saveLengths(true);
    // A power cut could otherwise undo the previous deletion, but not this one.
    await this.#syncFolder();
    await this.#fs.rm(oldest.path);
    this.#segments.shift();
    this.#totalBytes -= oldest.bytes;
  }

  /** Forgets the live entries that compaction has left in a segment. */
  #dropUnread(segment: Segment): void {
    let lostEntries = 0;
    for (const entries of this.#index.values()) {
      for (const [key, location] of entries) {
        if (location.segment !== segment) continue;
        entries.delete(key);
        this.#liveBytes -= location.bytes;
        lostEntries += 1;
      }
    }
    if (lostEntries === 0) return;
    this.#isDamaged = true;
    this.#lostSegments.push({ ...segment, syncedBytes: segment.bytes });
    const { path } = segment;
    this.#logger.error({ path, lostEntries }, "a part of a queue file cannot be read");
  }
}

async function syncSegment(active: ActiveSegment | undefined): Promise<void> {
  if (active === undefined) return;
  const { segment, handle } = active;
  const { bytes } = segment;
  await handle.datasync();
  segment.syncedBytes = Math.max(segment.syncedBytes, bytes);
}

/**
 * Reads the log in a folder without changing it.
 * @returns the jobs of each wanted queue, by key.
 * @throws Node's file system errors.
 */
export function readQueues(
  folder: string,
  isWanted: (queue: string) => boolean,
): ReadonlyMap<string, ReadonlyMap<string, Uint8Array>> {
  const queues = new Map<string, Map<string, Uint8Array>>();
  const names = readdirSync(folder).filter((name) => segmentName.test(name));
  for (const name of names.sort()) {
    for (const { queue, isSnapshot, jobs } of decodeFrames(readFileSync(join(folder, name)))) {
      if (!isWanted(queue)) continue;
      const stored = (isSnapshot ? undefined : queues.get(queue)) ?? new Map<string, Uint8Array>();
      queues.set(queue, stored);
      for (const { key, bytes } of jobs) {
        if (bytes === undefined) stored.delete(key);
        else stored.set(key, bytes);
      }
    }
  }
  return queues;
}

/**
 * Why the log in a folder cannot be opened, if another release has written it. Each process starts
 * its own segments, so their first frames tell.
 */
export function unknownFormatIn(folder: string): string | undefined {
  try {
    for (const name of readdirSync(folder).filter((it) => segmentName.test(it))) {
      const path = join(folder, name);
      const head = Buffer.alloc(16);
      const fd = openSync(path, "r");
      try {
        readSync(fd, head);
      } finally {
        closeSync(fd);
      }
      if (seemsUnknown(head)) Array.from(decodeFrames(readFileSync(path)));
    }
  } catch (error) {
    // Opening the log reports any other error.
    if (error instanceof UnknownFormatError) return error.message;
  }
  return undefined;
}

/** Runs jobs one at a time, in order. A job that fails does not affect the next. */
class Mutex {
  #last: Promise<unknown> = Promise.resolve();

  async run(job: () => Promise<void>): Promise<void> {
    const result = this.#last.then(job);
    this.#last = result.catch(() => undefined);
    await result;
  }
}

/** Splits changes into the contents of frames. It yields at least one, which may be empty. */
function* splitIntoFrames(jobs: Changes["jobs"]): Iterable<Changes["jobs"]> {
  let first = 0;
  let sizeBytes = 0;
  for (const [index, { bytes }] of jobs.entries()) {
    sizeBytes += bytes?.length ?? 0;
    if (sizeBytes < frameBytes) continue;
    yield jobs.slice(first, index + 1);
    first = index + 1;
    sizeBytes = 0;
  }
  if (first < jobs.length || jobs.length === 0) yield jobs.slice(first);
}

/** Opens the log only when the first queue needs it. */
export class LazyWriteAheadLog {
  readonly #config: { readonly stateFolder: string; readonly stateBytes: bigint };
  readonly #logger: Logger;
  #log: WriteAheadLog | undefined;

  constructor(
    config: { readonly stateFolder: string; readonly stateBytes: bigint },
    logger: Logger,
  ) {
    this.#config = config;
    this.#logger = logger;
  }

  /**
   * Whether the folder outlives this process. Only a volume that is deleted with its pod has a
   * size.
   */
  get isPersistent(): boolean {
    return this.#config.stateBytes === 0n;
  }

  /** @throws if there is no state folder, and Node's file system errors. */
  readonly open = (): WriteAheadLog => {
    const { stateFolder, stateBytes } = this.#config;
    if (stateFolder === "") {
      throw new Error("a queue can be on a disk only where the sidecar has a state folder");
    }
    const volumeBytes = stateBytes === 0n ? undefined : Number(stateBytes);
    this.#log ??= new WriteAheadLog(stateFolder, this.#logger, volumeBytes);
    return this.#log;
  };

  async close(): Promise<void> {
    await this.#log?.close();
  }
}
