/**
 * The memory of a table. Every store goes through this class, so that a test can stop a writer
 * between any two stores. Words that synchronize processes (locks, `writing`) are accessed
 * atomically or in order. Everything else is protected by a lock.
 */
export class TableMemory {
  readonly words: Int32Array;
  readonly halves: Uint16Array;
  readonly bytes: Uint8Array;
  readonly doubles: Float64Array;
  readonly longs: BigInt64Array;

  readonly #keepsOrder: boolean;
  /** A private word, used only for barriers. */
  readonly #scratch = new Int32Array(1);

  /**
   * @param buffer The whole file, a multiple of 8 bytes.
   * @param options `keepsOrder`: whether the processor keeps loads, and stores, in program order
   *   (total store order). x86 does, and arm64 does not.
   */
  constructor(buffer: ArrayBufferLike, { keepsOrder = true } = {}) {
    this.#keepsOrder = keepsOrder;
    this.words = new Int32Array(buffer);
    this.halves = new Uint16Array(buffer);
    this.bytes = new Uint8Array(buffer);
    this.doubles = new Float64Array(buffer);
    this.longs = new BigInt64Array(buffer);
  }

  /** Loads a word that other processes change. The load is not reordered with other reads. */
  load(word: number): number {
    if (!this.#keepsOrder) return Atomics.load(this.words, word);
    // The processor keeps the order, but V8 may merge or delay loads. It cannot move them across a
    // store that might alias them. `Atomics.load` would be a function call.
    this.#scratch[0] = word;
    const value = this.words[word] ?? 0;
    this.#scratch[0] = value;
    return value;
  }

  /** A read barrier: earlier reads complete before the next `load`. */
  readBarrier(): void {
    // An atomic store waits for all earlier loads, and an atomic load waits for that store.
    if (!this.#keepsOrder) Atomics.store(this.#scratch, 0, 0);
  }

  /** A store barrier: other processes see all earlier stores before the next `load`. */
  storeBarrier(): void {
    Atomics.store(this.#scratch, 0, 0);
  }

  store(word: number, value: number): void {
    Atomics.store(this.words, word, value);
  }

  /** A store that other processes see after all earlier stores, and before all later ones. */
  storeInOrder(word: number, value: number): void {
    if (this.#keepsOrder) {
      this.words[word] = value;
      return;
    }
    Atomics.store(this.words, word, value);
    // Later plain stores may overtake an atomic store, but not an atomic load that follows it.
    Atomics.load(this.words, word);
  }

  /** Returns whether the word had the expected value, and so was replaced. */
  compareAndSwap(word: number, expected: number, value: number): boolean {
    return Atomics.compareExchange(this.words, word, expected, value) === expected;
  }

  setWord(word: number, value: number): void {
    this.words[word] = value;
  }

  setHalf(half: number, value: number): void {
    this.halves[half] = value;
  }

  setByte(byte: number, value: number): void {
    this.bytes[byte] = value;
  }

  setDouble(double: number, value: number): void {
    this.doubles[double] = value;
  }

  /** @param at A byte offset in the file. */
  setBytes(at: number, source: Uint8Array): void {
    this.bytes.set(source, at);
  }

  /** Copies `count` words. The last one may overlap bytes that the caller writes next. */
  setWords(word: number, source: Int32Array, count: number): void {
    for (let index = 0; index < count; index += 1) this.words[word + index] = source[index] ?? 0;
  }

  wipe(at: number, length: number): void {
    this.bytes.fill(0, at, at + length);
  }
}
