/**
 * The file in which a queue in memory waits between two runs of `spillway up` or `spillway run`.
 *
 * **Format.** One line of JSON, the header. Then each `Record` of queues.proto, after its length.
 * Last the CRC-32 of all that. Lengths and the checksum are uint32, little-endian.
 *
 * **Protocol.** The file exists only while no primary has the queue, so it is never out of date.
 * - The last primary writes what a new backup would get, syncs it, and renames it into place.
 * - The next primary restores it like an old replica. The records' ages grow by the time between,
 *   and jobs that were running run again.
 * - Every primary deletes the file before its first tick. So a crash during the restore loses
 *   nothing, and no file repeats jobs or undoes an erasure.
 */
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { crc32 } from "node:zlib";
import { recordCodec } from "../../../proto/gen/codecs/queues-queues.ts";
import type { Record as QueueRecord } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { SlabAllocator } from "../../../runtime/pure/collections/slab-allocator.ts";

export const queueFileSuffix = ".queue";
/** A file has this further suffix while it is written. */
export const unfinishedSuffix = ".next";

const version = 1;
const maxHeaderBytes = 4_096;
const chunkBytes = 1_048_576;

export interface QueueFileHeader {
  /** The names of the contract's message types. */
  readonly request: string;
  readonly response: string;
  readonly queueId: number;
  /** See `Term.finishedSince`. */
  readonly finishedSince: number;
  /** These two are the `QueueNumbers`. */
  readonly lastSequence: number;
  readonly lastOutcome: number;
  readonly savedEpochMs: number;
  readonly unfinishedJobs: number;
  readonly deadJobs: number;
}

export function queueFileOf(folder: string, demand: string): string {
  return join(folder, demand + queueFileSuffix);
}

/** Replaces the file atomically. @throws the errors of the file system. */
export function writeQueueFile(
  path: string,
  header: QueueFileHeader,
  records: Iterable<Parameters<typeof recordCodec.encode>[0]>,
): void {
  fs.mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  const unfinished = path + unfinishedSuffix;
  const descriptor = fs.openSync(unfinished, "w", 0o600);
  let parts: Uint8Array[] = [Buffer.from(`${JSON.stringify({ version, ...header })}\n`)];
  let [sizeBytes, checksum] = [0, 0];
  const flush = (): void => {
    const chunk = Buffer.concat(parts);
    checksum = crc32(chunk, checksum);
    fs.writeFileSync(descriptor, chunk);
    [parts, sizeBytes] = [[], 0];
  };
  try {
    for (const record of records) {
      const bytes = recordCodec.encode(record);
      parts.push(uint32(bytes.length), bytes);
      sizeBytes += bytes.length;
      if (sizeBytes >= chunkBytes) flush();
    }
    flush();
    fs.writeFileSync(descriptor, uint32(checksum));
    fs.fsyncSync(descriptor);
    fs.renameSync(unfinished, path);
    syncFolderOf(path);
  } finally {
    fs.closeSync(descriptor);
    fs.rmSync(unfinished, { force: true });
  }
}

/**
 * Checks the whole file.
 * @param onRecord gets each record, but only if the file is whole.
 * @returns undefined if there is no file.
 * @throws {Error} whose message is a clause about "it", or an error of the file system.
 */
export function readQueueFile(
  path: string,
  onRecord?: (record: QueueRecord) => void,
): QueueFileHeader | undefined {
  if (!fs.existsSync(path)) return undefined;
  const descriptor = fs.openSync(path, "r");
  try {
    const end = Math.max(0, fs.fstatSync(descriptor).size - 4);
    const start = read(descriptor, 0, Math.min(end, maxHeaderBytes));
    // Another version may have another checksum.
    const [, found = version] = /^\{"version":(\d+),/.exec(start.toString()) ?? [];
    if (Number(found) !== version) {
      throw new Error(`it has version ${found}, and this release reads only version ${version}`);
    }
    if (end === 0 || !uint32(checksumOf(descriptor, end)).equals(read(descriptor, end, 4))) {
      throw new Error("it is damaged or incomplete: its checksum is wrong");
    }
    const headerBytes = start.indexOf("\n") + 1;
    const slabs = new SlabAllocator();
    for (let at = headerBytes; onRecord !== undefined && at < end;) {
      const length = read(descriptor, at, 4).readUInt32LE();
      onRecord(recordCodec.decode(read(descriptor, at + 4, length), slabs));
      at += 4 + length;
    }
    return JSON.parse(start.toString("utf8", 0, headerBytes)) as QueueFileHeader;
  } finally {
    fs.closeSync(descriptor);
  }
}

/** Also removes what a killed writer has left. Neither comes back after a power cut. */
export function removeQueueFile(path: string): void {
  for (const it of [path, path + unfinishedSuffix]) {
    if (!fs.existsSync(it)) continue;
    fs.rmSync(it, { force: true });
    syncFolderOf(it);
  }
}

function checksumOf(descriptor: number, end: number): number {
  let checksum = 0;
  for (let at = 0; at < end; at += chunkBytes) {
    checksum = crc32(read(descriptor, at, Math.min(chunkBytes, end - at)), checksum);
  }
  return checksum;
}

function read(descriptor: number, at: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  return bytes.subarray(0, fs.readSync(descriptor, bytes, 0, length, at));
}

function uint32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

function syncFolderOf(path: string): void {
  const descriptor = fs.openSync(dirname(path), "r");
  try {
    fs.fsyncSync(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
}
