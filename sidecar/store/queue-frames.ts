/**
 * The format of the write-ahead log. Each frame has a length and a checksum, so that recovery can
 * detect a frame that a power cut or a kill has torn. Numbers are little-endian.
 *
 *     frame:  u32 length of the body · u32 CRC-32 of the body · body
 *     body:   u8 1 for a snapshot · u16 length of the queue's name · name · entries
 *     entry:  u16 length of the key · u32 length of the value, or `tombstone` · f64 time
 *             · key · value
 */
import { crc32 } from "node:zlib";

/** One entry of a frame. */
export interface WrittenItem {
  readonly key: string;
  /** Undefined for a tombstone. */
  readonly bytes: Uint8Array | undefined;
  /** Unix time. */
  readonly writtenAtMs: number;
}

/** Changes of one queue that are written atomically. */
export interface Frame {
  readonly queue: string;
  /** The frame is a snapshot: all other items of the queue are deleted. */
  readonly isWhole: boolean;
  readonly items: readonly WrittenItem[];
}

const headBytes = 8;
const entryHeadBytes = 14;
const gone = 0xffff_ffff;

/** @returns the offset of each entry from the start of the frame, and its size. */
export function placesOf({
  queue,
  items,
}: Pick<Frame, "queue" | "items">): { readonly at: number; readonly bytes: number }[] {
  let at = headBytes + 3 + Buffer.byteLength(queue);
  return items.map(({ key, bytes }) => {
    const place = { at, bytes: entryHeadBytes + Buffer.byteLength(key) + (bytes?.length ?? 0) };
    at += place.bytes;
    return place;
  });
}

export function bytesOfFrame(frame: Frame): Buffer {
  const { queue, isWhole, items } = frame;
  const places = placesOf(frame);
  const last = places.at(-1);
  const end = last === undefined ? headBytes + 3 + Buffer.byteLength(queue) : last.at + last.bytes;
  const group = Buffer.allocUnsafe(end);
  group.writeUInt8(Number(isWhole), headBytes);
  group.writeUInt16LE(Buffer.byteLength(queue), headBytes + 1);
  group.write(queue, headBytes + 3);
  for (const [index, { key, bytes, writtenAtMs }] of items.entries()) {
    const at = places[index]?.at ?? 0;
    group.writeUInt16LE(Buffer.byteLength(key), at);
    group.writeUInt32LE(bytes?.length ?? gone, at + 2);
    group.writeDoubleLE(writtenAtMs, at + 6);
    const valueAt = at + entryHeadBytes + group.write(key, at + entryHeadBytes);
    if (bytes !== undefined) group.set(bytes, valueAt);
  }
  group.writeUInt32LE(end - headBytes, 0);
  group.writeUInt32LE(crc32(group.subarray(headBytes)), 4);
  return group;
}

export interface ReadFrame extends Frame {
  /** The offsets of the frame in its segment. */
  readonly start: number;
  readonly end: number;
}

/**
 * Yields the frames with a valid checksum, up to the first impossible length. Values are views of
 * `file`.
 */
export function* framesOf(file: Buffer): Iterable<ReadFrame> {
  let start = 0;
  while (start + headBytes <= file.length) {
    const end = start + headBytes + file.readUInt32LE(start);
    const body = file.subarray(start + headBytes, end);
    // A run of zeros has a valid checksum, but is not a frame.
    if (end > file.length || body.length === 0) return;
    if (crc32(body) === file.readUInt32LE(start + 4)) yield { ...bodyOf(body), start, end };
    start = end;
  }
}

function bodyOf(body: Buffer): Frame {
  const itemsAt = 3 + body.readUInt16LE(1);
  const items: WrittenItem[] = [];
  for (let at = itemsAt; at < body.length; ) {
    const valueAt = at + entryHeadBytes + body.readUInt16LE(at);
    const length = body.readUInt32LE(at + 2);
    const end = valueAt + (length === gone ? 0 : length);
    items.push({
      key: body.toString("utf8", at + entryHeadBytes, valueAt),
      bytes: length === gone ? undefined : body.subarray(valueAt, end),
      writtenAtMs: body.readDoubleLE(at + 6),
    });
    at = end;
  }
  return { queue: body.toString("utf8", 3, itemsAt), isWhole: body.readUInt8(0) === 1, items };
}
