/**
 * What a node has of a partition, in a few bytes: whoever has the same need not send it. Values are
 * left out, since records of the same stamps and end have the same. Each partition has several
 * sums, by key: where a few records differ, few are sent.
 */
import { keyHash } from "./key-hash.ts";
import type { Entry } from "./messages.ts";
import { latestExpiryMs } from "./record.ts";

const sliceCount = 32;
const sliceBytes = 8;

/** Bytes of one partition's sums. */
export const sumBytes = sliceCount * sliceBytes;

/** Partitions in a row, as the one who asks for their records has them. */
export interface Sums {
  /** `sumBytes` for each partition; all 0: it has nothing of it. Empty: it tells nothing. */
  readonly bytes: Uint8Array;
  /** Only records that end later count, ms since 1970: others are forgotten at different times. */
  readonly endsAfterMs: number;
}

const headBytes = 32;

/** What is summed in one go at most. A pod can choose keys that all fall into one partition. */
const most = { bytes: 64 * 1_048_576, ofEntry: 8_192 } as const;

/** Most partitions are empty where few sessions are. */
const sumsOfNone = new Uint8Array(sumBytes);

/** In the place of a partition's sums: no record of it is to be sent. */
export const unwanted = new Uint8Array(sumBytes).fill(0xff);

/** Whether the sums of one partition are `unwanted`. */
export function isUnwanted(sums: Uint8Array): boolean {
  return unwanted.every((byte, at) => byte === sums[at]);
}

/** @returns the sums of all entries, in whatever order; undefined if they are too many. */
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

/** Keys end with a hash. */
function sliceOf(key: string): number {
  return key.charCodeAt(key.length - 1) % sliceCount;
}

/** Joins sums of partitions in a row. */
export function joinSums(all: readonly (Uint8Array | undefined)[]): Uint8Array {
  const bytes = new Uint8Array(sumBytes * all.length);
  // Of what is too much nothing is told.
  for (const [index, sums] of all.entries())
    if (sums !== undefined && sums !== sumsOfNone) bytes.set(sums, sumBytes * index);
  return bytes;
}

/**
 * Finds what another node lacks.
 * @param own sums of a partition here. @param theirs of the same, by the same time.
 * @returns whether a record may be lacking, by its key; undefined: none is.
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
