/**
 * The digests that anti-entropy compares, so that owners only transfer records that differ.
 * anti-entropy.ts has the protocol.
 *
 * A partition's digest has 32 buckets, chosen by key. Each is the XOR of its records' hashes, so
 * the order of records does not matter, and a few differences transfer only a few buckets. Values
 * are not hashed, because records with the same term, version and expiry have the same value.
 */
import { keyHash } from "./key-hash.ts";
import type { Entry } from "./messages.ts";
import { latestExpiryMs } from "./record.ts";

const sliceCount = 32;
const sliceBytes = 8;

/** The size of one partition's digest. */
export const sumBytes = sliceCount * sliceBytes;

/** The digests of consecutive partitions. */
export interface Sums {
  /**
   * `digestBytes` for each partition. Zeros mean no records, or too many to hash. If this is empty,
   * everything is requested.
   */
  readonly bytes: Uint8Array;
  /**
   * Only records that expire after this time are hashed, because owners purge the others at
   * different times. In ms since 1970.
   */
  readonly endsAfterMs: number;
}

const headBytes = 32;

/**
 * Limits the work for one digest, because a pod could choose keys that all fall into one partition.
 * Each entry counts as `perEntry` bytes plus its value.
 */
const most = { bytes: 64 * 1_048_576, ofEntry: 8_192 } as const;

/** Shared, because most partitions of a small tier are empty. */
const sumsOfNone = new Uint8Array(sumBytes);

/** Sent in place of a digest if no record of the partition is wanted. */
export const unwanted = new Uint8Array(sumBytes).fill(0xff);

export function isUnwanted(sums: Uint8Array): boolean {
  return unwanted.every((byte, at) => byte === sums[at]);
}

/** The digest of a partition's entries, in any order. Undefined if there are too many. */
export function sumsOf(entries: Iterable<Entry>, endsAfterMs: number): Uint8Array | undefined {
  let sums: DataView | undefined;
  let view = new DataView(new ArrayBuffer(0));
  let bytes = new Uint8Array(0);
  let restBytes = most.bytes;
  for (const [key, record] of entries) {
    const { term = 0, began, stamp, endsAtMs, value } = record;
    restBytes -= most.ofEntry + (value?.length ?? 0);
    if (restBytes < 0) return undefined;
    sums ??= new DataView(new ArrayBuffer(sumBytes));
    if (latestExpiryMs(record) <= endsAfterMs) continue;
    if (bytes.length !== headBytes + key.length) {
      bytes = new Uint8Array(headBytes + key.length);
      view = new DataView(bytes.buffer);
    }
    const words = [began.low, began.high, stamp.low, stamp.high];
    for (const [index, word] of words.entries()) view.setInt32(4 * index, word);
    view.setFloat64(16, endsAtMs);
    view.setFloat64(24, term);
    for (let at = 0; at < key.length; at += 1) bytes[headBytes + at] = key.charCodeAt(at);
    const { high, low } = keyHash(bytes);
    const at = sliceBytes * sliceOf(key);
    sums.setUint32(at, sums.getUint32(at) ^ high);
    sums.setUint32(at + 4, sums.getUint32(at + 4) ^ low);
  }
  return sums === undefined ? sumsOfNone : new Uint8Array(sums.buffer);
}

/** Keys end with a hash, so their last byte is evenly distributed. */
function sliceOf(key: string): number {
  return key.charCodeAt(key.length - 1) % sliceCount;
}

/** Concatenates the digests of consecutive partitions. */
export function joinSums(all: readonly (Uint8Array | undefined)[]): Uint8Array {
  const bytes = new Uint8Array(sumBytes * all.length);
  // A partition that was too large to hash is sent as zeros, like an empty one.
  for (const [index, sums] of all.entries())
    if (sums !== undefined && sums !== sumsOfNone) bytes.set(sums, sumBytes * index);
  return bytes;
}

/**
 * Compares two digests of a partition, which must use the same cutoff time.
 * @param own Undefined if it is not known. Every key may be lacking then.
 * @returns A filter for the keys that the other pod may lack, or undefined if it lacks none.
 */
export function lackingBy(
  own: Uint8Array | undefined,
  theirs: Uint8Array,
): ((key: string) => boolean) | undefined {
  if (own === sumsOfNone) return undefined;
  if (own === undefined || theirs.length < sumBytes) return () => true;
  const differing = new Set<number>();
  for (let at = 0; at < sumBytes; at += 1) {
    if (own[at] !== theirs[at]) differing.add(Math.floor(at / sliceBytes));
  }
  return differing.size === 0 ? undefined : (key) => differing.has(sliceOf(key));
}
