/** A key as the table has it: UTF-8, packed into words, with its hash and its two sets. */
import { HalfSipHash, type HashSeed } from "./half-sip-hash.ts";
import type { TagHash } from "./revocations.ts";
import { TableError } from "./table-error.ts";

/** Longest key, bytes of UTF-8. */
export const maxKeyBytes = 255;

/** One key at a time: the next `take` overwrites it. */
export class TableKey {
  /** Behind the last byte of the key there are zeros up to the end of its word. */
  readonly words = new Int32Array(64);
  byteLength = 0;
  /** The set that the key's lock is of. */
  home = 0;
  /** The other set that it may be in; never `home`. */
  other = 0;
  /** 16 bits of the hash, 1 … 65,535; 0 stands for a free way. */
  fingerprint = 0;
  readonly #bytes = new Uint8Array(this.words.buffer);
  readonly #hash: HalfSipHash;
  readonly #sets: number;
  readonly #what: string;

  /**
   * @param sets 2 or more.
   * @param what it is, for refusals.
   */
  constructor(seed: HashSeed, sets: number, what: "key" | "tag" = "key") {
    this.#hash = new HalfSipHash(seed);
    this.#sets = sets;
    this.#what = what;
  }

  /** @throws {TableError} `KEY_REFUSED`. */
  take(text: string): void {
    // Programs without types give numbers, which would all be one key.
    if (typeof text !== "string") throw this.#refused(`is a ${typeof text}, but must be a string`);
    if (!this.#takeAscii(text)) this.#takeAny(text);
    this.#hash.hash(this.words, this.byteLength);
    this.#place();
  }

  /** Takes a key as another table has stored it. */
  takeBytes(bytes: Uint8Array): void {
    this.words[bytes.length >>> 2] = 0;
    this.#bytes.set(bytes);
    this.byteLength = bytes.length;
    this.#hash.hash(this.words, this.byteLength);
    this.#place();
  }

  /** Its hash, which another table of the same seed has too. */
  get hash(): HashSeed {
    const { low, high } = this.#hash;
    return { low, high };
  }

  /** Takes a key of which only the hash is known: enough for where it would be. */
  takeHash({ low, high }: HashSeed): void {
    this.byteLength = 0;
    this.#hash.low = low;
    this.#hash.high = high;
    this.#place();
  }

  #place(): void {
    const hash = this.#hash;
    const sets = this.#sets;
    this.home = Math.floor(((hash.low >>> 0) * sets) / 4_294_967_296);
    const other = Math.floor(((hash.high >>> 0) * (sets - 1)) / 4_294_967_296);
    this.other = other < this.home ? other : other + 1;
    const fingerprint = hash.low & 0xffff;
    this.fingerprint = fingerprint === 0 ? 1 : fingerprint;
  }

  /** The text as a tag that entries bear: its whole hash. */
  get asTag(): TagHash {
    const { low, high } = this.#hash;
    return { low: low === 0 ? 1 : low, high };
  }

  #takeAscii(text: string): boolean {
    const { length } = text;
    if (length === 0 || length > maxKeyBytes) return false;
    const { words } = this;
    // All characters in one number, so that one look at the end tells whether they are ASCII.
    let all = 0;
    const whole = length >> 2;
    for (let word = 0; word < whole; word += 1) {
      const at = word << 2;
      const first = text.charCodeAt(at);
      const second = text.charCodeAt(at + 1);
      const third = text.charCodeAt(at + 2);
      const fourth = text.charCodeAt(at + 3);
      all |= first | second | third | fourth;
      words[word] = first | (second << 8) | (third << 16) | (fourth << 24);
    }
    let rest = 0;
    for (let at = whole << 2; at < length; at += 1) {
      const unit = text.charCodeAt(at);
      all |= unit;
      rest |= unit << ((at & 3) << 3);
    }
    if ((length & 3) !== 0) words[whole] = rest;
    this.byteLength = length;
    return all <= 0x7f;
  }

  #takeAny(text: string): void {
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
      this.#put(code, at, length);
      at += length;
    }
    this.byteLength = at;
  }

  /** One character in UTF-8. Source: RFC 3629, section 3. */
  #put(code: number, at: number, length: number): void {
    if (length === 1) {
      this.#bytes[at] = code;
      return;
    }
    for (let index = length - 1; index > 0; index -= 1) {
      this.#bytes[at + index] = 0x80 | ((code >> (6 * (length - 1 - index))) & 0x3f);
    }
    const mark = length === 2 ? 0xc0 : length === 3 ? 0xe0 : 0xf0;
    this.#bytes[at] = mark | (code >> (6 * (length - 1)));
  }

  #tooLong(byteLength: number): TableError {
    return this.#refused(
      `has at least ${String(byteLength)} bytes in UTF-8, but at most ${String(maxKeyBytes)} ` +
        "are allowed. Use a shorter one, such as its hash",
    );
  }

  #refused(why: string): TableError {
    return new TableError("KEY_REFUSED", `a ${this.#what} ${why}`);
  }
}
