import { HalfSipHash, type HashSeed } from "./half-sip-hash.ts";
import type { TagHash } from "./revocations.ts";
import { TableError } from "./table-limits.ts";

/** In bytes of UTF-8. */
export const maxKeyBytes = 255;

/**
 * A key in the table's format: UTF-8 packed into words, with its hash and its two sets. The object
 * is reused to avoid allocation: each `load` overwrites it.
 */
export class TableKey {
  /** The last word is padded with zeros. */
  readonly words = new Int32Array(64);
  byteLength = 0;
  /** The set whose lock protects the key. */
  home = 0;
  /** The second set in which the key may be. It is never `home`. */
  alternate = 0;
  /** 16 bits of the hash, 1 … 65,535. 0 marks a free way. */
  fingerprint = 0;
  readonly #bytes = new Uint8Array(this.words.buffer);
  readonly #hash: HalfSipHash;
  readonly #sets: number;
  readonly #kind: string;

  /**
   * @param sets At least 2.
   * @param kind Used in error messages.
   */
  constructor(seed: HashSeed, sets: number, kind: "key" | "tag" = "key") {
    this.#hash = new HalfSipHash(seed);
    this.#sets = sets;
    this.#kind = kind;
  }

  /** @throws {TableError} `KEY_REFUSED`. */
  load(text: string): void {
    // Untyped callers may pass numbers, which would all become the same key.
    if (typeof text !== "string") throw this.#refused(`is a ${typeof text}, but must be a string`);
    if (!this.#loadAscii(text)) this.#loadUnicode(text);
    this.#hash.hash(this.words, this.byteLength);
    this.#chooseSets();
  }

  /** Loads a key as another table has stored it. */
  loadBytes(bytes: Uint8Array): void {
    this.words[bytes.length >>> 2] = 0;
    this.#bytes.set(bytes);
    this.byteLength = bytes.length;
    this.#hash.hash(this.words, this.byteLength);
    this.#chooseSets();
  }

  /** The hash, which is the same in every table with this seed. */
  get hash(): HashSeed {
    const { low, high } = this.#hash;
    return { low, high };
  }

  /** Loads only a key's hash, which is enough to find its sets and fingerprint. */
  loadHash({ low, high }: HashSeed): void {
    this.byteLength = 0;
    this.#hash.low = low;
    this.#hash.high = high;
    this.#chooseSets();
  }

  #chooseSets(): void {
    const hash = this.#hash;
    const sets = this.#sets;
    this.home = Math.floor(((hash.low >>> 0) * sets) / 4_294_967_296);
    const alternate = Math.floor(((hash.high >>> 0) * (sets - 1)) / 4_294_967_296);
    this.alternate = alternate < this.home ? alternate : alternate + 1;
    const fingerprint = hash.low & 0xffff;
    this.fingerprint = fingerprint === 0 ? 1 : fingerprint;
  }

  /** The hash in the form in which entries store a tag. */
  get asTag(): TagHash {
    const { low, high } = this.#hash;
    return { low: low === 0 ? 1 : low, high };
  }

  #loadAscii(text: string): boolean {
    const { length } = text;
    if (length === 0 || length > maxKeyBytes) return false;
    const { words } = this;
    // The OR of all characters, so that one comparison at the end detects non-ASCII input.
    let all = 0;
    const fullWords = length >> 2;
    for (let word = 0; word < fullWords; word += 1) {
      const at = word << 2;
      const first = text.charCodeAt(at);
      const second = text.charCodeAt(at + 1);
      const third = text.charCodeAt(at + 2);
      const fourth = text.charCodeAt(at + 3);
      all |= first | second | third | fourth;
      words[word] = first | (second << 8) | (third << 16) | (fourth << 24);
    }
    let rest = 0;
    for (let at = fullWords << 2; at < length; at += 1) {
      const unit = text.charCodeAt(at);
      all |= unit;
      rest |= unit << ((at & 3) << 3);
    }
    if ((length & 3) !== 0) words[fullWords] = rest;
    this.byteLength = length;
    return all <= 0x7f;
  }

  #loadUnicode(text: string): void {
    if (text.length === 0) throw this.#refused("is empty. It must have 1 to 255 bytes");
    if (text.length > maxKeyBytes) throw this.#tooLong(text.length);
    if (!text.isWellFormed()) {
      throw this.#refused("is not valid Unicode: it has half of a surrogate pair");
    }
    this.words.fill(0);
    let at = 0;
    for (const character of text) {
      const code = character.codePointAt(0) ?? 0;
      const length = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x1_0000 ? 3 : 4;
      if (at + length > maxKeyBytes) throw this.#tooLong(at + length);
      this.#encodeCodePoint(code, at, length);
      at += length;
    }
    this.byteLength = at;
  }

  /** Encodes one code point as UTF-8. Source: RFC 3629, section 3. */
  #encodeCodePoint(code: number, at: number, length: number): void {
    if (length === 1) {
      this.#bytes[at] = code;
      return;
    }
    for (let index = length - 1; index > 0; index -= 1) {
      this.#bytes[at + index] = 0x80 | ((code >> (6 * (length - 1 - index))) & 0x3f);
    }
    const leadingBits = length === 2 ? 0xc0 : length === 3 ? 0xe0 : 0xf0;
    this.#bytes[at] = leadingBits | (code >> (6 * (length - 1)));
  }

  #tooLong(byteLength: number): TableError {
    return this.#refused(
      `has at least ${String(byteLength)} bytes in UTF-8, but at most ${String(maxKeyBytes)} ` +
        "are allowed. Use a shorter one, such as its hash",
    );
  }

  #refused(why: string): TableError {
    return new TableError("KEY_REFUSED", `a ${this.#kind} ${why}`);
  }
}
