/**
 * A set of hashed keys that expire, small enough for a million of them. The entries are appended
 * to blocks (key-block.ts), and a block is deleted when its newest entry has expired. A hash table
 * with linear probing has the address of each entry. So a key is no object, and costs the garbage
 * collector nothing.
 */
import { ChurnMap } from "../../../../runtime/pure/collections/churn-map.ts";
import { LinkedList } from "../../../../runtime/pure/collections/linked-list.ts";
import { recordBytes } from "../../core/memory-charge.ts";
import type { RecordOf, StateRecords } from "../state-records.ts";
import { blockLayout, type Hash, KeyBlock, type KeyEntry, wordOf } from "./key-block.ts";

/** Expired blocks are deleted this much later, so that they need few ticks of their own. */
const sweepDelayMs = 1_000;

/** The memory of a tenant's count. */
const tenantOverheadBytes = 64;

const leastSlots = 16;

/** The keys of one tenant. */
export interface TenantKeys {
  readonly tag: number;
  readonly count: number;
}

export class KeySet {
  readonly name: string;
  readonly #records: StateRecords;
  readonly #byAge = new LinkedList<KeyBlock>();
  readonly #byNumber: (KeyBlock | undefined)[] = [];
  readonly #freeNumbers: number[] = [];
  readonly #counts = new ChurnMap<number, number>();
  /** A slot is 0, or 1 + 64 × the number of a block + the index in it. At most half are in use. */
  #slots = new Uint32Array(leastSlots);
  #newest: KeyBlock | undefined;
  /** The tag of the tenant that has most. Undefined while it must be searched for. */
  #largestTag: number | undefined;
  #size = 0;
  #blockBytes = 0;

  /** @param name tells its records from those of the queue's other sets. */
  constructor(name: string, records: StateRecords) {
    this.name = name;
    this.#records = records;
  }

  /** It includes the expired keys of blocks that are not deleted yet. */
  get size(): number {
    return this.#size;
  }

  get recordCount(): number {
    return this.#byNumber.length - this.#freeNumbers.length;
  }

  /** Its charge is this and `payloadBytes`. */
  get heapBytes(): number {
    return this.recordCount * recordBytes.other + this.#counts.size * tenantOverheadBytes;
  }

  get payloadBytes(): number {
    return this.#size === 0 ? 0 : this.#blockBytes + this.#slots.byteLength;
  }

  countOf(tenantTag: number): number {
    return this.#counts.get(tenantTag) ?? 0;
  }

  /** The tenant that has most. It scans all tenants if that one has lost a key. */
  largest(): TenantKeys {
    if (this.#largestTag === undefined) {
      let largest = 0;
      for (const tag of this.#counts.keys()) {
        if (this.countOf(tag) > this.countOf(largest)) largest = tag;
      }
      this.#largestTag = largest;
    }
    return { tag: this.#largestTag, count: this.countOf(this.#largestTag) };
  }

  /** @returns the entry of a key that was added after `sinceMs`. */
  find(hash: Hash, sinceMs: number): KeyEntry | undefined {
    const address = this.#addressOf(hash, sinceMs);
    return this.#blockAt(address)?.entry(indexAt(address));
  }

  /** The caller has found that the key is absent or has expired. */
  add(hash: Hash, entry: KeyEntry): void {
    const block =
      this.#newest?.hasRoom === true
        ? this.#newest
        : this.#link(new KeyBlock(this.name, entry.addedAtMs));
    this.#blockBytes -= block.sizeBytes;
    block.append(hash, entry);
    this.#blockBytes += block.sizeBytes;
    block.sequence = this.#records.put(block, block.sequence);
    this.#count(entry.tenantTag, 1);
    this.#index(block, block.size - 1);
    this.#resize();
  }

  /** The records of its blocks, the oldest first. */
  *records(nowMs: number): Generator<RecordOf<"keyBlock">> {
    for (let block = this.#byAge.peek(); block !== undefined; block = block.newer) {
      yield block.record(nowMs).value;
    }
  }

  /** Adds a block of another queue. Of two entries for one key, the later one stays. */
  merge(record: RecordOf<"keyBlock">, nowMs: number): void {
    const block = new KeyBlock(this.name, nowMs - record.startedMsAgo, record);
    const known: number[] = [];
    for (let index = 0; index < block.size; index++) {
      const hash = block.hashAt(index);
      if (this.#addressOf(hash, block.addedAtMs(index)) === 0) this.delete(hash);
      else known.push(index);
    }
    if (known.length === block.size) return;
    if (known.length > 0) block.remove(known);
    this.#insert(block);
  }

  restore(record: RecordOf<"keyBlock">, recordedAtMs: number, sequence?: number): void {
    this.#insert(new KeyBlock(this.name, recordedAtMs - record.startedMsAgo, record), sequence);
  }

  #insert(block: KeyBlock, sequence?: number): void {
    for (let index = 0; index < block.size; index++) this.#count(block.tenantTag(index), 1);
    this.#resize();
    this.#link(block).sequence = this.#records.put(block, sequence);
    for (let index = 0; index < block.size; index++) this.#index(block, index);
  }

  /** Deletes every entry of a key, also those that have expired. */
  delete(hash: Hash): void {
    for (;;) {
      const address = this.#addressOf(hash, -Infinity);
      const block = this.#blockAt(address);
      if (block === undefined) return;
      this.#remove(block, [indexAt(address)]);
    }
  }

  /** Deletes the `most` oldest keys of a tenant, or without a tag those of all. */
  deleteOldest(tenantTag: number | undefined, most: number): void {
    let left = Math.min(most, tenantTag === undefined ? this.#size : this.countOf(tenantTag));
    for (let block = this.#byAge.peek(); block !== undefined && left > 0;) {
      const { newer, size } = block;
      const indexes: number[] = [];
      for (let index = 0; index < size && indexes.length < left; index++) {
        if (tenantTag === undefined || Object.is(block.tenantTag(index), tenantTag)) {
          indexes.push(index);
        }
      }
      left -= indexes.length;
      if (indexes.length > 0) this.#remove(block, indexes);
      block = newer;
    }
  }

  expire(maxAgeMs: number, nowMs: number): void {
    for (let it = this.#byAge.peek(); it && it.newestAtMs + maxAgeMs <= nowMs;) {
      this.#remove(it, [...Array(it.size).keys()]);
      it = this.#byAge.peek();
    }
  }

  nextDeadlineMs(maxAgeMs: number): number {
    return (this.#byAge.peek()?.newestAtMs ?? Infinity) + maxAgeMs + sweepDelayMs;
  }

  #link(block: KeyBlock): KeyBlock {
    block.number = this.#freeNumbers.pop() ?? this.#byNumber.length;
    this.#byNumber[block.number] = block;
    this.#byAge.put(block);
    this.#blockBytes += block.sizeBytes;
    this.#newest = block;
    return block;
  }

  #remove(block: KeyBlock, indexes: readonly number[]): void {
    for (let index = 0; index < block.size; index++) this.#unindex(block, index);
    for (const index of indexes) this.#count(block.tenantTag(index), -1);
    this.#blockBytes -= block.sizeBytes;
    if (indexes.length < block.size) {
      block.remove(indexes);
      this.#blockBytes += block.sizeBytes;
      for (let index = 0; index < block.size; index++) this.#index(block, index);
      this.#records.put(block, block.sequence);
    } else {
      if (block === this.#newest) this.#newest = undefined;
      this.#byAge.remove(block);
      this.#byNumber[block.number] = undefined;
      this.#freeNumbers.push(block.number);
      this.#records.remove(block.sequence);
    }
    this.#resize();
  }

  #count(tag: number, change: 1 | -1): void {
    const count = this.countOf(tag) + change;
    this.#size += change;
    if (count === 0) this.#counts.delete(tag);
    else this.#counts.set(tag, count);
    const largest = this.#largestTag;
    if (largest === undefined) return;
    if (tag === largest) this.#largestTag = change > 0 ? tag : undefined;
    else if (count > this.countOf(largest)) this.#largestTag = tag;
  }

  /** @returns 0 if the key is absent, or has only expired entries. */
  #addressOf(hash: Hash, sinceMs: number): number {
    const mask = this.#slots.length - 1;
    for (let slot = wordOf(hash, 0) & mask; ; slot = (slot + 1) & mask) {
      const address = this.#slots[slot] ?? 0;
      const block = this.#blockAt(address);
      if (block === undefined) return 0;
      const index = indexAt(address);
      if (block.matches(index, hash) && block.addedAtMs(index) > sinceMs) return address;
    }
  }

  #blockAt(address: number): KeyBlock | undefined {
    if (address === 0) return undefined;
    return this.#byNumber[Math.floor((address - 1) / blockLayout.entries)];
  }

  #index(block: KeyBlock, index: number): void {
    const mask = this.#slots.length - 1;
    let slot = block.wordAt(index) & mask;
    while (this.#slots[slot] !== 0) slot = (slot + 1) & mask;
    this.#slots[slot] = addressOf(block, index);
  }

  /** Moves later entries of the cluster back into the gap (Knuth, TAOCP 6.4, algorithm R). */
  #unindex(block: KeyBlock, index: number): void {
    const slots = this.#slots;
    const mask = slots.length - 1;
    let gap = block.wordAt(index) & mask;
    while (slots[gap] !== addressOf(block, index)) gap = (gap + 1) & mask;
    for (let slot = (gap + 1) & mask; slots[slot] !== 0; slot = (slot + 1) & mask) {
      const address = slots[slot] ?? 0;
      const home = this.#blockAt(address)?.wordAt(indexAt(address)) ?? 0;
      if (((slot - home) & mask) < ((slot - gap) & mask)) continue;
      slots[gap] = address;
      gap = slot;
    }
    slots[gap] = 0;
  }

  /** Keeps between an eighth and half of the slots in use. */
  #resize(): void {
    let { length } = this.#slots;
    while (2 * this.#size > length) length *= 2;
    while (8 * this.#size < length && length > leastSlots) length /= 2;
    if (length === this.#slots.length) return;
    this.#slots = new Uint32Array(length);
    for (let block = this.#byAge.peek(); block !== undefined; block = block.newer) {
      for (let index = 0; index < block.size; index++) this.#index(block, index);
    }
  }
}

function addressOf({ number }: KeyBlock, index: number): number {
  return 1 + number * blockLayout.entries + index;
}

function indexAt(address: number): number {
  return (address - 1) % blockLayout.entries;
}
