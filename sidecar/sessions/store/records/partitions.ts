import { keyHash } from "./key-hash.ts";

/** Keys are divided into partitions. A partition moves between pods as a whole. */
export const partitionCount = 1_024;

/** The low 32 bits of the hash of a Latin-1 string, which has one character for each byte. */
export function hashLatin1(text: string): number {
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at += 1) bytes[at] = text.charCodeAt(at);
  return keyHash(bytes).low;
}

/** Caches the last result, because each key is looked up several times in a row. */
let last = { key: "", partition: hashLatin1("") % partitionCount };

/** @param key A Latin-1 string. */
export function partitionOf(key: string): number {
  if (last.key !== key) last = { key, partition: hashLatin1(key) % partitionCount };
  return last.partition;
}
