/** A pull parser that reads JSON token by token, without building objects. Source: RFC 8259. */
import { plainBytesAt } from "../../runtime/pure/value-count.ts";
import { PayloadError } from "./payload-rules.ts";

/** The type of the next value, judged by its first character. */
export type JsonKind = "object" | "array" | "string" | "number" | "boolean" | "null";

const literal = /^(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)$/;
const quote = 0x22;
const comma = 0x2c;
const colon = 0x3a;
const backslash = 0x5c;

const escapedCharacters = new Set(Buffer.from('"\\/bfnrt'));
const unicodeEscape = /^u[0-9a-fA-F]{4}$/;

/** The length of the byte order mark at the beginning of a text: 3 or 0. */
export function byteOrderMarkBytes(bytes: Uint8Array): number {
  return bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf ? 3 : 0;
}

/** Its methods throw a `PayloadError` on invalid JSON. It recurses, so check the depth first. */
export class JsonReader {
  /** Offset of the next byte. */
  at = 0;
  readonly #bytes: Buffer;

  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    this.at = byteOrderMarkBytes(bytes);
  }

  /** Steps to the beginning of the next value. */
  kind(): JsonKind {
    const byte = this.#peek();
    if (byte === quote) return "string";
    if (byte === 0x7b) return "object";
    if (byte === 0x5b) return "array";
    if (byte === 0x6e) return "null";
    return byte === 0x74 || byte === 0x66 ? "boolean" : "number";
  }

  /** Reads an object. `member` must read the value. @param isQuoted see `quotedString`. */
  object(member: (name: string) => void, isQuoted = false): void {
    this.#expect(0x7b);
    if (this.#take(0x7d)) return;
    do {
      const name = isQuoted ? this.quotedString() : this.string();
      this.#expect(colon);
      member(name);
    } while (this.#take(comma));
    this.#expect(0x7d);
  }

  /** Reads an array. `element` must read the value. @returns its length. */
  array(element: (index: number) => void): number {
    this.#expect(0x5b);
    let length = 0;
    if (this.#take(0x5d)) return length;
    do element(length++);
    while (this.#take(comma));
    this.#expect(0x5d);
    return length;
  }

  string(): string {
    this.#expect(quote);
    const start = this.at;
    if (this.#stepOverString()) return this.#unescaped(start);
    return this.#decoded(start, this.at - 1);
  }

  /** Reads a string. @returns it as `JSON.stringify` writes it, which changes only escapes. */
  quotedString(): string {
    this.#expect(quote);
    const start = this.at;
    if (this.#stepOverString()) return JSON.stringify(this.#unescaped(start));
    return this.#decoded(start - 1, this.at);
  }

  /** Reads a number, a boolean or null. @returns its source text, with all digits. */
  literal(): string {
    this.#peek();
    const start = this.at;
    let end = start;
    while (isLiteralByte(this.#bytes[end] ?? 0)) end += 1;
    const source = this.#decoded(start, end);
    if (!literal.test(source)) throw this.#unexpected();
    this.at = end;
    return source;
  }

  /**
   * Validates a value and steps over it.
   * @param onMember called before the value of each member, at any depth.
   */
  skip(onMember?: (name: string, objectAt: number) => void): void {
    const kind = this.kind();
    const { at } = this;
    if (kind === "object" && onMember === undefined) {
      this.#skipObject();
    } else if (kind === "object") {
      this.object((name) => {
        onMember?.(name, at);
        this.skip(onMember);
      });
    } else if (kind === "array") {
      this.array(() => this.skip(onMember));
    } else if (this.#take(quote)) {
      this.#stepOverString();
    } else {
      this.literal();
    }
  }

  /** Nothing but white space may follow. */
  end(): void {
    if (this.#peek() !== undefined) throw this.#unexpected();
  }

  /** Unlike `object`, it decodes no names. */
  #skipObject(): void {
    this.#expect(0x7b);
    if (this.#take(0x7d)) return;
    do {
      this.#expect(quote);
      this.#stepOverString();
      this.#expect(colon);
      this.skip();
    } while (this.#take(comma));
    this.#expect(0x7d);
  }

  /** Steps over the rest of a string. @returns whether it has escapes. */
  #stepOverString(): boolean {
    const bytes = this.#bytes;
    let hasEscapes = false;
    const start = this.at;
    let at = start;
    for (let byte = bytes[at] ?? 0; byte !== quote && byte >= 0x20; byte = bytes[at] ?? 0) {
      if (byte === backslash) {
        hasEscapes = true;
        this.#checkEscape(++at);
      } else if (((at - start) & 511) === 511) at += plainBytesAt(bytes, at + 1);
      at += 1;
    }
    this.at = at;
    if (bytes[at] !== quote) throw this.#unexpected();
    this.at += 1;
    return hasEscapes;
  }

  /** @param at the offset of the byte after a backslash. */
  #checkEscape(at: number): void {
    if (escapedCharacters.has(this.#bytes[at] ?? 0)) return;
    if (unicodeEscape.test(this.#decoded(at, at + 5))) return;
    throw new PayloadError(`is not valid JSON: the string at byte ${this.at} has a wrong escape`);
  }

  #decoded(start: number, end: number): string {
    // For a few characters, a loop is faster than a call into Node.
    let ascii = "";
    let at = start;
    for (; end - start < 12 && at < end && (this.#bytes[at] ?? 0) < 0x80; at++) {
      ascii += String.fromCharCode(this.#bytes[at] ?? 0);
    }
    return at === end ? ascii : this.#bytes.toString("utf8", start, end);
  }

  #unescaped(start: number): string {
    const value = String(JSON.parse(this.#bytes.toString("utf8", start - 1, this.at)));
    if (value.isWellFormed()) return value;
    throw new PayloadError("has half of a surrogate pair, which UTF-8 cannot encode");
  }

  #peek(): number | undefined {
    let byte = this.#bytes[this.at];
    while (byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09) {
      byte = this.#bytes[++this.at];
    }
    return byte;
  }

  #take(byte: number): boolean {
    const isNext = this.#peek() === byte;
    if (isNext) this.at += 1;
    return isNext;
  }

  #expect(byte: number): void {
    if (!this.#take(byte)) throw this.#unexpected();
  }

  #unexpected(): PayloadError {
    const isAtEnd = this.at >= this.#bytes.length;
    const what = isAtEnd ? "it ends too early" : `byte ${this.at + 1} is not allowed there`;
    return new PayloadError(`is not valid JSON: ${what}`);
  }
}

/** Digits, letters and `+-.`. */
function isLiteralByte(byte: number): boolean {
  const isLetter = (byte | 0x20) >= 0x61 && (byte | 0x20) <= 0x7a;
  return (
    isLetter || (byte >= 0x30 && byte <= 0x39) || byte === 0x2b || byte === 0x2d || byte === 0x2e
  );
}
