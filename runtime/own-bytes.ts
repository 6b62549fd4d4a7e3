/**
 * Copies bytes into memory that they share with nothing else. A program that posts a view to a
 * thread posts all the memory behind it, which may hold the data of other users.
 */
export function ownBytes(bytes: Uint8Array): Buffer {
  const own = Buffer.allocUnsafeSlow(bytes.length);
  own.set(bytes);
  return own;
}
