/** Values that carry their key, a number and a checksum, so that a reader can detect torn reads. */
import { crc32 } from "node:zlib";

/** A value of this many bytes for a key. @param length at least key length + 10. */
export function checkedValue(key: string, count: number, length: number): Buffer {
  const value = Buffer.alloc(length, count & 0xff);
  value.writeUInt8(key.length, 0);
  value.write(key, 1, "latin1");
  value.writeUInt32LE(count, length - 8);
  value.writeUInt32LE(checksum(value, length - 4), length - 4);
  return value;
}

/** What is wrong with a value that was read for a key; undefined: nothing. */
export function faultOf(key: string, value: Uint8Array): string | undefined {
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
  if (bytes.length < 10) return `${key}: ${String(bytes.length)} bytes`;
  const found = bytes.toString("latin1", 1, 1 + bytes.readUInt8(0));
  if (found !== key) return `${key}: the value is of ${found}`;
  const end = bytes.length - 4;
  return bytes.readUInt32LE(end) === checksum(bytes, end) ? undefined : `${key}: torn`;
}

function checksum(bytes: Buffer, end: number): number {
  return crc32(bytes.subarray(0, end));
}
