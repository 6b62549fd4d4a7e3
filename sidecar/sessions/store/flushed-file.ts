/**
 * How an LMDB file whose commits do not wait for the disk survives a power cut.
 *
 * **The problem.** An fsync takes thirty times as long as a write. Without one, the file stays
 * intact if the process is killed, because the kernel has all writes. But if the machine loses
 * power, any subset of its pages is on the disk. LMDB's `overlappingSync` does not help: it still
 * flushes each synchronous transaction before that returns.
 *
 * **Checkpoints.** LMDB copies on write, so its two meta pages are a snapshot of the whole file. A
 * checkpoint *pins* the newest snapshot with a read transaction, which keeps its pages from being
 * reused. It flushes the file in the background, then saves the meta pages in `FILE.checkpoint`.
 * Only when these are flushed too is the previous snapshot unpinned. `FILE.checkpoint` has two
 * checksummed slots that are overwritten alternately, so a torn write leaves the other intact, and
 * the write succeeds even on a full volume.
 *
 * **Invariant.** All pages that the newest valid slot on disk refers to are flushed and unchanged.
 *
 * **Recovery.** `FILE.state` names the boot and the pod that use the file, or says `flushed` after
 * a clean close. Any other content means a power cut, or a volume that was restored from a
 * snapshot. The saved meta pages are then written back, which undoes all later commits, and the
 * owner counts as a new store (ring/owner.ts). A file without a checkpoint is deleted. Meta pages
 * that have changed since a clean close are damaged, and are written back too.
 *
 * **Versions.** `FILE.format` has the version of all these files. It is read before any is changed.
 *
 * Source: the mode SAFE_NOSYNC of libmdbx.
 */
import {
  closeSync,
  constants,
  existsSync,
  fdatasync,
  fdatasyncSync,
  fsyncSync,
  openSync,
  readFileSync,
  readSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { crc32 } from "node:zlib";
import type { RootDatabase } from "lmdb";
import type { Clock } from "../../../runtime/pure/ports.ts";
import { UnknownFormatError } from "../../../runtime/pure/unknown-format.ts";
import { DamagedFileError } from "./checked-table.ts";

/** Raise it when the files, the databases in them or the saved state change. */
const formatVersion = 2;
/** The size of LMDB's pages, on every host. */
export const pageBytes = 4_096;
/** A slot has a CRC-32 of the rest, a sequence number at 8, and the meta pages in its end. */
const slotBytes = 3 * pageBytes;
const flushed = "flushed";

/** The process that opens a file. */
export interface FileUser {
  /** Identifies the current boot of the host. */
  readonly boot: string;
  /** The same after a restart of the container. */
  readonly pod: string;
}

/** Changes each time the machine boots. */
export function bootId(): string {
  return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
}

/**
 * Rolls the file back if it may be torn, and marks it as in use. Call it before the file is opened.
 * @param onRollback Called first, so that it is repeated if the process dies meanwhile.
 * @throws {UnknownFormatError}, {DamagedFileError} and the file system's errors.
 */
export function recoverFile(file: string, { boot, pod }: FileUser, onRollback: () => void): void {
  const format = existsSync(file) ? textOf(`${file}.format`).trim() : "";
  if (format === "") writeFileSync(`${file}.format`, `${formatVersion}\n`, { flush: true });
  else if (!/^\d+$/.test(format)) throw new DamagedFileError("its version is not a number");
  else if (format !== String(formatVersion)) {
    throw new UnknownFormatError("the file with its sessions", format.slice(0, 9), [formatVersion]);
  }
  const state = textOf(`${file}.state`);
  const slot = existsSync(file) ? newestSlotOf(file) : undefined;
  const hasChanged = state === flushed && slot?.metaPages.equals(metaPagesOf(file)) === false;
  if (hasChanged || !isIntact(file, pod, boot)) {
    onRollback();
    if (slot !== undefined) writeFileSync(file, slot.metaPages, { flag: "r+", flush: true });
    else for (const it of [`${file}.checkpoint`, file]) rmSync(it, { force: true });
  }
  const inUse = `${boot} ${pod}`;
  if (state !== inUse) writeFileSync(`${file}.state`, inUse, { flush: true });
}

/** Whether the file exists, and has all its commits. */
export function isIntact(file: string, pod: string, boot = bootId()): boolean {
  return existsSync(file) && [flushed, `${boot} ${pod}`].includes(textOf(`${file}.state`));
}

/** Whether the last process has flushed and closed the file. */
export function isClosedCleanly(file: string): boolean {
  return existsSync(file) && textOf(`${file}.state`) === flushed;
}

/** Call it when the file is closed. If it was not flushed, the next process rolls it back. */
export function markClosed(file: string, isFlushed: boolean): void {
  writeFileSync(`${file}.state`, isFlushed ? flushed : "", { flush: true });
}

function textOf(path: string): string {
  return existsSync(path) ? readFileSync(path, "utf8") : "";
}

function metaPagesOf(file: string): Buffer {
  const fd = openSync(file, "r");
  const bytes = Buffer.alloc(2 * pageBytes);
  try {
    return bytes.subarray(0, readSync(fd, bytes));
  } finally {
    closeSync(fd);
  }
}

function newestSlotOf(file: string) {
  if (!existsSync(`${file}.checkpoint`)) return undefined;
  const bytes = readFileSync(`${file}.checkpoint`);
  return [0, slotBytes]
    .map((first) => bytes.subarray(first, first + slotBytes))
    .filter((it) => it.length === slotBytes && it.readUInt32LE() === crc32(it.subarray(4)))
    .map((it) => ({ sequence: it.readDoubleLE(8), metaPages: it.subarray(pageBytes) }))
    .sort((one, other) => other.sequence - one.sequence)[0];
}

interface Snapshot {
  readonly slot: Buffer;
  readonly pin: { done(): void };
  readonly position: number;
  /** The time of its first commit that no earlier snapshot has. */
  readonly changedAtMs: number | undefined;
}

/** The checkpoints of an open file. A *position* is any number that grows with its commits. */
export class Checkpoints {
  /** The position of the newest snapshot that a power cut would leave. */
  position = 0;
  /** After a failed flush the kernel may have dropped pages, so no later checkpoint counts. */
  failure: { readonly error: unknown } | undefined;
  readonly #root: Pick<RootDatabase, "useReadTransaction">;
  readonly #clock: Clock;
  readonly #data: number;
  readonly #slots: number;
  #sequence: number;
  #pin: Snapshot["pin"] | undefined;
  /** The snapshot that is being flushed, unless `take` has overtaken it. */
  #flushing: Snapshot | undefined;
  #background: Promise<void> | undefined;
  /** The time of the first commit after the last snapshot. */
  #changedAtMs: number | undefined;

  /** Takes a checkpoint, because the pin of the previous process is gone. Write nothing before. */
  constructor(file: string, root: Pick<RootDatabase, "useReadTransaction">, clock: Clock) {
    this.#root = root;
    this.#clock = clock;
    this.#sequence = newestSlotOf(file)?.sequence ?? 0;
    this.#data = openSync(file, "r");
    this.#slots = openSync(`${file}.checkpoint`, constants.O_CREAT | constants.O_RDWR, 0o600);
    const folder = openSync(dirname(file), "r");
    try {
      // The previous process may not have flushed its last slot.
      if (this.#sequence > 0) fdatasyncSync(this.#slots);
      this.take(0);
      fsyncSync(folder);
    } catch (error) {
      void this.close();
      throw error;
    } finally {
      closeSync(folder);
    }
  }

  /** The age of the oldest commit that a power cut would undo. 0 if there is none. */
  get ageMs(): number {
    const nowMs = this.#clock.nowMs();
    return nowMs - (this.#flushing?.changedAtMs ?? this.#changedAtMs ?? nowMs);
  }

  get isRunning(): boolean {
    return this.#background !== undefined;
  }

  /** Call it after each commit. */
  committed(): void {
    this.#changedAtMs ??= this.#clock.nowMs();
  }

  /** Begins a checkpoint in the background, unless one is running. An error sets `failure`. */
  begin(position: number): void {
    if (this.isRunning || this.failure !== undefined) return;
    this.#flushing = this.#snapshot(position);
    this.#background = this.#flush(this.#flushing)
      .catch((error: unknown) => void (this.failure ??= { error }))
      .finally(() => (this.#background = undefined));
  }

  /** Takes a checkpoint, and blocks meanwhile. @throws the file system's errors. */
  take(position: number): void {
    if (this.failure !== undefined) throw this.failure.error;
    const snapshot = this.#snapshot(position);
    try {
      fdatasyncSync(this.#data);
      this.#writeSlot(snapshot);
      fdatasyncSync(this.#slots);
    } catch (error) {
      this.failure = { error };
      throw error;
    }
    this.#finish(snapshot);
  }

  /** Write nothing afterwards. The snapshots are unpinned before it returns. */
  async close(): Promise<void> {
    for (const pin of [this.#pin, this.#flushing?.pin]) pin?.done();
    this.#flushing = undefined;
    await this.#background;
    for (const it of [this.#data, this.#slots]) closeSync(it);
  }

  async #flush(snapshot: Snapshot): Promise<void> {
    await promisify(fdatasync)(this.#data);
    if (this.#flushing !== snapshot) return;
    this.#writeSlot(snapshot);
    await promisify(fdatasync)(this.#slots);
    if (this.#flushing === snapshot) this.#finish(snapshot);
  }

  #snapshot(position: number): Snapshot {
    const slot = Buffer.alloc(slotBytes);
    readSync(this.#data, slot, pageBytes, 2 * pageBytes, 0);
    slot.writeDoubleLE(this.#sequence + 1, 8);
    slot.writeUInt32LE(crc32(slot.subarray(4)));
    const changedAtMs = this.#changedAtMs;
    this.#changedAtMs = undefined;
    return { slot, pin: this.#root.useReadTransaction(), position, changedAtMs };
  }

  #writeSlot({ slot }: Snapshot): void {
    // The first checkpoint allocates both slots.
    if (this.#sequence === 0) writeSync(this.#slots, Buffer.alloc(slotBytes), 0, slotBytes, 0);
    writeSync(this.#slots, slot, 0, slotBytes, ((this.#sequence + 1) % 2) * slotBytes);
  }

  #finish(snapshot: Snapshot): void {
    if (this.#flushing !== snapshot) this.#flushing?.pin.done();
    this.#pin?.done();
    this.#flushing = undefined;
    this.#pin = snapshot.pin;
    this.#sequence += 1;
    this.position = snapshot.position;
  }
}
