/**
 * The value of a record that is a Redis hash. Each field is its name and then its value, both as a
 * 32-bit little-endian length and the bytes.
 */

/** Fields in the order of their creation. A name has one character for each byte (Latin-1). */
export type HashFields = ReadonlyMap<string, Uint8Array>;

const lengthBytes = 4;

/** Returns new bytes, which the caller owns. */
export function encodeHash(fields: HashFields): Uint8Array {
  let sizeBytes = 0;
  for (const [name, value] of fields) sizeBytes += 2 * lengthBytes + name.length + value.length;
  const bytes = new Uint8Array(sizeBytes);
  const view = new DataView(bytes.buffer);
  let at = 0;
  for (const [name, value] of fields) {
    view.setUint32(at, name.length, true);
    at += lengthBytes;
    for (let index = 0; index < name.length; index += 1) bytes[at + index] = name.charCodeAt(index);
    at += name.length;
    view.setUint32(at, value.length, true);
    bytes.set(value, at + lengthBytes);
    at += lengthBytes + value.length;
  }
  return bytes;
}

/** The values are views of `bytes`. A field that is cut off is left out. */
export function decodeHash(bytes: Uint8Array): Map<string, Uint8Array> {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const endOf = (at: number): number =>
    at + lengthBytes > bytes.length ? Infinity : at + lengthBytes + view.getUint32(at, true);
  const fields = new Map<string, Uint8Array>();
  for (let at = 0; at < bytes.length;) {
    const nameEnd = endOf(at);
    const end = endOf(nameEnd);
    if (end > bytes.length) break;
    const name = latin1Of(bytes.subarray(at + lengthBytes, nameEnd));
    fields.set(name, bytes.subarray(nameEnd + lengthBytes, end));
    at = end;
  }
  return fields;
}

/** One character for each byte. */
export function latin1Of(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return text;
}
