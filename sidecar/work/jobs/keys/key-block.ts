/**
 * Up to 64 keys in one record, at 64 bytes each. An entry has no name, only hashes:
 *
 * | offset | bytes | field |
 * |---|---|---|
 * | 0 | 12 | the fingerprint: the start of the hash of tenant, kind and key |
 * | 12 | 4 | the index of its job id's prefix |
 * | 16 | 8 | the tag of its tenant |
 * | 24 | 8 | the time of its add, in ms after the block's start |
 * | 32 | 8 | the tag of its request's digest |
 * | 40 | 24 | the end of its job id, which has the sequence and the MAC, padded with zeros |
 *
 * Tags and times are little-endian doubles. Bytes that a record has shown never change, because a
 * message in flight refers to them.
 */
import type { Linked } from "../../../../runtime/pure/collections/linked-list.ts";
import type { QueueRecord, Recorded, RecordOf } from "../state-records.ts";

export const blockLayout = { entries: 64, entryBytes: 64 } as const;

const { entries: capacity, entryBytes } = blockLayout;
const offsets = { idPrefix: 12, tenant: 16, time: 24, digest: 32, idEnd: 40 } as const;
const fingerprintWords = 3;
const idEndLength = entryBytes - offsets.idEnd;

/** The memory of a string, besides its characters. */
const stringOverheadBytes = 40;

/** The result of `DemandComponents.hashOf`. */
export type Hash = string;

export interface KeyEntry {
  readonly tenantTag: number;
  readonly digestTag: number;
  readonly id: string;
  readonly addedAtMs: number;
}

/** Four bytes of a hash. */
export function wordOf(hash: Hash, index: number): number {
  const at = 4 * index;
  const low = hash.charCodeAt(at) | (hash.charCodeAt(at + 1) << 8);
  return low | (hash.charCodeAt(at + 2) << 16) | (hash.charCodeAt(at + 3) << 24);
}

/** 53 bits of a hash, as a whole number. */
export function tagOf(hash: Hash): number {
  return (wordOf(hash, 0) >>> 0) * 2 ** 21 + (wordOf(hash, 1) >>> 11);
}

export class KeyBlock implements Recorded, Linked<KeyBlock> {
  size = 0;
  newestAtMs = -Infinity;
  /** Its position in its set's table of blocks, and the sequence of its record. */
  number = -1;
  sequence: number | undefined;
  older: KeyBlock | undefined;
  newer: KeyBlock | undefined;
  readonly #set: string;
  readonly #startMs: number;
  readonly #idPrefixes: string[];
  #view: DataView;

  /** Without a record, it is empty and has room for 64 entries. Otherwise it has no more room. */
  constructor(set: string, startMs: number, record?: RecordOf<"keyBlock">) {
    const { entries = new Uint8Array(capacity * entryBytes), idPrefixes = [] } = record ?? {};
    this.#set = set;
    this.#startMs = startMs;
    this.#idPrefixes = [...idPrefixes];
    this.#view = new DataView(entries.buffer, entries.byteOffset, entries.length);
    if (record !== undefined) this.size = entries.length / entryBytes;
    for (let index = 0; index < this.size; index++) {
      this.newestAtMs = Math.max(this.newestAtMs, this.addedAtMs(index) || 0);
    }
  }

  get hasRoom(): boolean {
    return this.size * entryBytes < this.#view.byteLength;
  }

  /** The memory of its entries and their prefixes. */
  get sizeBytes(): number {
    let bytes = this.#view.byteLength;
    for (const { length } of this.#idPrefixes) bytes += stringOverheadBytes + length;
    return bytes;
  }

  /** The first word of a fingerprint. */
  wordAt(index: number): number {
    return this.#view.getInt32(index * entryBytes, true);
  }

  /** The fingerprint, which is enough to find the key. */
  hashAt(index: number): Hash {
    return String.fromCharCode(...this.#bytes(index * entryBytes, 4 * fingerprintWords));
  }

  matches(index: number, hash: Hash): boolean {
    for (let word = 0; word < fingerprintWords; word++) {
      const own = this.#view.getInt32(index * entryBytes + 4 * word, true);
      if (own !== wordOf(hash, word)) return false;
    }
    return true;
  }

  tenantTag(index: number): number {
    return this.#double(index, offsets.tenant);
  }

  addedAtMs(index: number): number {
    return this.#startMs + this.#double(index, offsets.time);
  }

  entry(index: number): KeyEntry {
    const at = index * entryBytes;
    const idEnd = this.#bytes(at + offsets.idEnd, idEndLength).filter((it) => it !== 0);
    const idPrefix = this.#idPrefixes[this.#view.getUint32(at + offsets.idPrefix, true)] ?? "";
    return {
      tenantTag: this.tenantTag(index),
      digestTag: this.#double(index, offsets.digest),
      id: idPrefix + String.fromCharCode(...idEnd),
      addedAtMs: this.addedAtMs(index),
    };
  }

  /** The block must have room. */
  append(hash: Hash, { tenantTag, digestTag, id, addedAtMs }: KeyEntry): void {
    const view = this.#view;
    const at = this.size * entryBytes;
    const split = Math.max(0, id.length - idEndLength);
    const idPrefix = id.slice(0, split);
    let prefixIndex = this.#idPrefixes.indexOf(idPrefix);
    if (prefixIndex < 0) prefixIndex = this.#idPrefixes.push(idPrefix) - 1;
    for (let word = 0; word < fingerprintWords; word++) {
      view.setInt32(at + 4 * word, wordOf(hash, word), true);
    }
    view.setUint32(at + offsets.idPrefix, prefixIndex, true);
    view.setFloat64(at + offsets.tenant, tenantTag, true);
    view.setFloat64(at + offsets.time, addedAtMs - this.#startMs, true);
    view.setFloat64(at + offsets.digest, digestTag, true);
    for (let char = split; char < id.length; char++) {
      view.setUint8(at + offsets.idEnd + char - split, id.charCodeAt(char));
    }
    this.size += 1;
    this.newestAtMs = Math.max(this.newestAtMs, addedAtMs);
  }

  /** Moves the other entries into a new buffer, which changes their indexes. */
  remove(indexes: readonly number[]): void {
    const kept = new Uint8Array(
      (this.hasRoom ? capacity : this.size - indexes.length) * entryBytes,
    );
    let at = 0;
    for (let index = 0; index < this.size; index++) {
      if (indexes.includes(index)) continue;
      kept.set(this.#bytes(index * entryBytes, entryBytes), at);
      at += entryBytes;
    }
    this.size -= indexes.length;
    this.#view = new DataView(kept.buffer);
  }

  record(nowMs: number): QueueRecord & { readonly case: "keyBlock" } {
    const value: RecordOf<"keyBlock"> = {
      $typeName: "spillway.queues.v1.KeyBlockRecord",
      set: this.#set,
      entries: this.#bytes(0, this.size * entryBytes),
      idPrefixes: [...this.#idPrefixes],
      startedMsAgo: nowMs - this.#startMs,
    };
    return { case: "keyBlock", value };
  }

  #double(index: number, offset: number): number {
    return this.#view.getFloat64(index * entryBytes + offset, true);
  }

  #bytes(at: number, length: number): Uint8Array {
    return new Uint8Array(this.#view.buffer, this.#view.byteOffset + at, length);
  }
}
