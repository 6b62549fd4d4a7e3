/**
 * Copies values out of the table. Allocating an ArrayBuffer for each value would cost more than the
 * rest of a read, so copies are cut from slabs. Up to 512 bytes, a loop over words is faster than
 * a typed array's `set`.
 */
import type { TableMemory } from "./table-memory.ts";

const slabWords = 8_192;
/** A longer value gets its own slab. */
const maxSharedWords = 1_024;
const maxLoopWords = 64;

/** The memory of a slab. Its offset must be a multiple of 8 bytes. */
export interface SlabBytes<Value extends Uint8Array> {
  readonly buffer: ArrayBufferLike;
  readonly byteOffset: number;
  subarray(begin: number, end: number): Value;
}

/** Allocates a slab, filled with zeros. */
export type AllocateSlab<Value extends Uint8Array> = (byteLength: number) => SlabBytes<Value>;

/** Two views of the same memory: words for copying, and bytes for handing out. */
class Slab<Value extends Uint8Array> {
  readonly words: BigInt64Array;
  readonly bytes: SlabBytes<Value>;

  constructor(allocateSlab: AllocateSlab<Value>, words: number) {
    this.bytes = allocateSlab(words * 8);
    this.words = new BigInt64Array(this.bytes.buffer, this.bytes.byteOffset, words);
  }

  /** Copies `count` words from index `first` of `from` to index `to` of this slab. */
  copy(from: BigInt64Array, first: number, count: number, to: number): void {
    const { words } = this;
    if (count > maxLoopWords) words.set(from.subarray(first, first + count), to);
    else for (let word = 0; word < count; word += 1) words[to + word] = from[first + word] ?? 0n;
  }
}

/** Copies values into slabs. A slab stays in memory as long as any of its values is referenced. */
export class ValueCopier<Value extends Uint8Array> {
  readonly #allocateSlab: AllocateSlab<Value>;
  #slab: Slab<Value>;
  #usedWords = 0;
  #viewSlab: Slab<Value>;
  #view: Value | undefined;
  #viewWords = 0;

  constructor(allocateSlab: AllocateSlab<Value>) {
    this.#allocateSlab = allocateSlab;
    this.#slab = new Slab(allocateSlab, slabWords);
    this.#viewSlab = new Slab(allocateSlab, 0);
  }

  /** Copies the bytes from `at` up to `end`. The copy shares its slab with other values. */
  copy(memory: TableMemory, at: number, end: number): Value {
    // Whole words are copied, so the copy has the same alignment as its source.
    const first = Math.floor(at / 8);
    const count = Math.ceil(end / 8) - first;
    const isLong = count > maxSharedWords;
    if (!isLong && this.#usedWords + count > slabWords) {
      this.#slab = new Slab(this.#allocateSlab, slabWords);
      this.#usedWords = 0;
    }
    const slab = isLong ? new Slab(this.#allocateSlab, count) : this.#slab;
    const to = isLong ? 0 : this.#usedWords;
    if (!isLong) this.#usedWords += count;
    slab.copy(memory.longs, first, count, to);
    const begin = to * 8 + at - first * 8;
    return slab.bytes.subarray(begin, begin + end - at);
  }

  /** Like `copy`, but the next call overwrites the bytes, and may return the same object. */
  view(memory: TableMemory, at: number, end: number): Value {
    const first = Math.floor(at / 8);
    const count = Math.ceil(end / 8) - first;
    if (count > this.#viewSlab.words.length) {
      this.#viewSlab = new Slab(this.#allocateSlab, count);
      this.#view = undefined;
    }
    this.#viewSlab.copy(memory.longs, first, count, 0);
    // A view shows its whole slab to a program, so nothing of an earlier value may remain there.
    if (count < this.#viewWords) this.#viewSlab.words.fill(0n, count, this.#viewWords);
    this.#viewWords = count;
    const { bytes } = this.#viewSlab;
    const begin = at - first * 8;
    if (this.#view?.length !== end - at || this.#view.byteOffset !== bytes.byteOffset + begin) {
      this.#view = bytes.subarray(begin, begin + end - at);
    }
    return this.#view;
  }
}
