/**
 * The format of the write-ahead log. Each frame has a length and a checksum, so that recovery can
 * detect a frame that a power cut or a kill has torn. Numbers are little-endian.
 *
 *     frame:  u32 length of the body · u32 CRC-32 of the body · body
 *     body:   u8 twice the version, plus 1 for a snapshot
 *             · u16 length of the queue's name · name · entries
 *     entry:  u16 length of the key · u32 length of the value, or `tombstone` · f64 time
 *             · key · value
 *
 * The version covers the values too. Every later one must keep a frame's first nine bytes.
 */
import { crc32 } from "node:zlib";
import { UnknownFormatError } from "../../../runtime/pure/unknown-format.ts";

/** One entry of a frame. */
export interface LogEntry {
  readonly key: string;
  /** Undefined for a tombstone. */
  readonly bytes: Uint8Array | undefined;
  /** Unix time. */
  readonly writtenAtMs: number;
}

/** Changes of one queue that are written atomically. */
export interface Frame {
  readonly queue: string;
  /** The frame is a snapshot: all other jobs of the queue are deleted. */
  readonly isSnapshot: boolean;
  readonly jobs: readonly LogEntry[];
}

/** Raise it when an older release would misread a frame, a job or a replica's header. */
const formatVersion = 0;
const headerBytes = 8;
const entryHeaderBytes = 14;
const tombstone = 0xffff_ffff;

/** @returns the offset of each entry from the start of the frame, and its size. */
export function layoutOf({
  queue,
  jobs,
}: Pick<Frame, "queue" | "jobs">): { readonly offset: number; readonly bytes: number }[] {
  let offset = headerBytes + 3 + Buffer.byteLength(queue);
  return jobs.map(({ key, bytes }) => {
    const location = {
      offset,
      bytes: entryHeaderBytes + Buffer.byteLength(key) + (bytes?.length ?? 0),
    };
    offset += location.bytes;
    return location;
  });
}

export function encodeFrame(frame: Frame): Buffer {
  const { queue, isSnapshot, jobs } = frame;
  const layout = layoutOf(frame);
  const last = layout.at(-1);
  const end =
    last === undefined ? headerBytes + 3 + Buffer.byteLength(queue) : last.offset + last.bytes;
  const buffer = Buffer.allocUnsafe(end);
  buffer.writeUInt8(2 * formatVersion + Number(isSnapshot), headerBytes);
  buffer.writeUInt16LE(Buffer.byteLength(queue), headerBytes + 1);
  buffer.write(queue, headerBytes + 3);
  for (const [index, { key, bytes, writtenAtMs }] of jobs.entries()) {
    const offset = layout[index]?.offset ?? 0;
    buffer.writeUInt16LE(Buffer.byteLength(key), offset);
    buffer.writeUInt32LE(bytes?.length ?? tombstone, offset + 2);
    buffer.writeDoubleLE(writtenAtMs, offset + 6);
    const valueOffset = offset + entryHeaderBytes + buffer.write(key, offset + entryHeaderBytes);
    if (bytes !== undefined) buffer.set(bytes, valueOffset);
  }
  buffer.writeUInt32LE(end - headerBytes, 0);
  buffer.writeUInt32LE(crc32(buffer.subarray(headerBytes)), 4);
  return buffer;
}

export interface DecodedFrame extends Frame {
  /** The offsets of the frame in its segment. */
  readonly start: number;
  readonly end: number;
}

/**
 * Yields the frames with a valid checksum, up to the first impossible length. Values are views of
 * `file`.
 * @throws {UnknownFormatError}
 */
export function* decodeFrames(file: Buffer): Iterable<DecodedFrame> {
  let start = 0;
  while (start + headerBytes <= file.length) {
    const end = start + headerBytes + file.readUInt32LE(start);
    const body = file.subarray(start + headerBytes, end);
    // A run of zeros has a valid checksum, but is not a frame.
    if (end > file.length || body.length === 0) return;
    if (crc32(body) === file.readUInt32LE(start + 4)) yield { ...decodeBody(body), start, end };
    start = end;
  }
}

/** Whether the first bytes of a segment name another version. Only the checksum proves it. */
export function seemsUnknown(head: Buffer): boolean {
  return (head[headerBytes] ?? 2 * formatVersion) >> 1 !== formatVersion;
}

function decodeBody(body: Buffer): Frame {
  const version = body.readUInt8(0) >> 1;
  if (version !== formatVersion) {
    throw new UnknownFormatError("the log with its queues", version, [formatVersion]);
  }
  const jobsOffset = 3 + body.readUInt16LE(1);
  const jobs: LogEntry[] = [];
  for (let offset = jobsOffset; offset < body.length; ) {
    const valueOffset = offset + entryHeaderBytes + body.readUInt16LE(offset);
    const length = body.readUInt32LE(offset + 2);
    const end = valueOffset + (length === tombstone ? 0 : length);
    jobs.push({
      key: body.toString("utf8", offset + entryHeaderBytes, valueOffset),
      bytes: length === tombstone ? undefined : body.subarray(valueOffset, end),
      writtenAtMs: body.readDoubleLE(offset + 6),
    });
    offset = end;
  }
  return {
    queue: body.toString("utf8", 3, jobsOffset),
    isSnapshot: body.readUInt8(0) % 2 === 1,
    jobs,
  };
}
