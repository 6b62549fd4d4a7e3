/**
 * The digests that anti-entropy compares, so that owners only transfer records that differ.
 * anti-entropy.ts has the protocol.
 *
 * A partition's digest has 32 buckets, chosen by key. Each is the XOR of its records' hashes, so
 * the order of records does not matter, and a few differences transfer only a few buckets. Values
 * are not hashed, because records with the same term, version and expiry have the same value.
 */
import { type Entry, latestExpiryMs, mix32 } from "../store/records/index.ts";

const bucketCount = 32;
const bucketBytes = 8;

/** The size of one partition's digest. */
export const digestBytes = bucketCount * bucketBytes;

/** The digests of consecutive partitions. */
export interface Digests {
  /**
   * `digestBytes` for each partition. Zeros mean no records, or too many to hash. If this is empty,
   * everything is requested.
   */
  readonly bytes: Uint8Array;
  /**
   * Only records that expire after this time are hashed, because owners purge the others at
   * different times. In ms since 1970.
   */
  readonly cutoffMs: number;
}

/** Shows the bits of a record's expiry and term. */
const doubles = new Float64Array(2);
const doubleWords = new Int32Array(doubles.buffer);

/**
 * Limits the work for one digest, because a pod could choose keys that all fall into one partition.
 * Each entry counts as `perEntry` bytes plus its value.
 */
const workLimit = { bytes: 64 * 1_048_576, perEntry: 8_192 } as const;

/** Shared, because most partitions of a small tier are empty. */
const emptyDigest = new Uint8Array(digestBytes);

/** Sent in place of a digest if no record of the partition is wanted. */
export const unwanted = new Uint8Array(digestBytes).fill(0xff);

export function isUnwanted(digest: Uint8Array): boolean {
  return unwanted.every((byte, at) => byte === digest[at]);
}

/** The digest of a partition's entries, in any order. Undefined if there are too many. */
export function digestOf(entries: Iterable<Entry>, cutoffMs: number): Uint8Array | undefined {
  let digest: DataView | undefined;
  let remainingBytes = workLimit.bytes;
  for (const entry of entries) {
    const [key, record] = entry;
    remainingBytes -= workLimit.perEntry + (record.value?.length ?? 0);
    if (remainingBytes < 0) return undefined;
    digest ??= new DataView(new ArrayBuffer(digestBytes));
    if (latestExpiryMs(record) <= cutoffMs) continue;
    const at = bucketBytes * bucketOf(key);
    digest.setUint32(at, digest.getUint32(at) ^ hashOf(entry, 0x9e37_79b1));
    digest.setUint32(at + 4, digest.getUint32(at + 4) ^ hashOf(entry, 0x7f4a_7c15));
  }
  return digest === undefined ? emptyDigest : new Uint8Array(digest.buffer);
}

/** Returns 32 bits. Each step is a bijection, so records that differ in one word never collide. */
function hashOf([key, record]: Entry, seed: number): number {
  const { firstVersion, version } = record;
  doubles[0] = record.expiresAtMs;
  doubles[1] = record.term ?? 0;
  let hash = seed;
  for (let at = 0; at < key.length; at += 1) hash = mix32(hash ^ key.charCodeAt(at));
  hash = mix32(mix32(hash ^ firstVersion.low) ^ firstVersion.high);
  hash = mix32(mix32(hash ^ version.low) ^ version.high);
  for (const word of doubleWords) hash = mix32(hash ^ word);
  return hash;
}

/** Keys end with a hash, so their last byte is evenly distributed. */
function bucketOf(key: string): number {
  return key.charCodeAt(key.length - 1) % bucketCount;
}

/** Concatenates the digests of consecutive partitions. */
export function joinDigests(all: readonly (Uint8Array | undefined)[]): Uint8Array {
  const bytes = new Uint8Array(digestBytes * all.length);
  // A partition that was too large to hash is sent as zeros, like an empty one.
  for (const [index, digest] of all.entries())
    if (digest !== undefined && digest !== emptyDigest) bytes.set(digest, digestBytes * index);
  return bytes;
}

/**
 * Compares two digests of a partition, which must use the same cutoff time.
 * @param own Undefined if it is not known. Every key may be lacking then.
 * @returns A filter for the keys that the other pod may lack, or undefined if it lacks none.
 */
export function diffDigests(
  own: Uint8Array | undefined,
  theirs: Uint8Array,
): ((key: string) => boolean) | undefined {
  if (own === emptyDigest) return undefined;
  if (own === undefined || theirs.length < digestBytes) return () => true;
  const differing = new Set<number>();
  for (let at = 0; at < digestBytes; at += 1) {
    if (own[at] !== theirs[at]) differing.add(Math.floor(at / bucketBytes));
  }
  return differing.size === 0 ? undefined : (key) => differing.has(bucketOf(key));
}
