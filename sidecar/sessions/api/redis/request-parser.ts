/**
 * Parses the requests of one connection. It accepts flat arrays of bulk strings, empty lines, which
 * `redis-cli --pipe` sends, and the line `PING` of probes. There are no other inline commands, so
 * no HTTP request that a web page or a proxy sends can carry a command.
 */

/** The limits of one request. */
export const requestLimits = { bytes: 4 * 1_048_576, strings: 16_384 } as const;

/** Why the bytes are no request. Nothing after them can be parsed. */
export type ParseFailure = "malformed" | "tooMany" | "tooLarge";

const code = { array: 0x2a, bulk: 0x24, zero: 0x30, cr: 0x0d, lf: 0x0a } as const;
/** The most digits of a length. */
const maxDigits = 10;
const inlineLines = ["\n", "\r\n", "PING\n", "PING\r\n"];
const noBytes: Buffer = Buffer.alloc(0);

/** The time that it takes grows with the bytes, however they are cut into chunks. */
export class RequestParser {
  /** No byte before `#end` is ever overwritten, because strings are views of it. */
  #bytes = noBytes;
  #at = 0;
  #end = 0;
  /** The strings of the current request so far. */
  #strings: Buffer[] = [];
  /** How many it has. 0 before its header. */
  #count = 0;
  /** The length of its next string. -1 before that string's header. */
  #length = -1;
  #requestBytes = 0;

  /** The memory for requests that `next` has not returned. */
  get heldBytes(): number {
    return this.#bytes.length + this.#requestBytes;
  }

  push(chunk: Buffer): void {
    if (this.#at === this.#end) {
      this.#bytes = chunk;
      this.#at = 0;
      this.#end = chunk.length;
      return;
    }
    if (this.#end + chunk.length > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(2 * (this.#end - this.#at) + chunk.length);
      this.#end = this.#bytes.copy(larger, 0, this.#at, this.#end);
      this.#at = 0;
      this.#bytes = larger;
    }
    this.#end += chunk.copy(this.#bytes, this.#end);
  }

  /** @returns the name and the arguments of a request, or undefined until one is complete. */
  next(): Buffer[] | ParseFailure | undefined {
    if (this.#count === 0) {
      while (this.#at < this.#end && this.#bytes[this.#at] !== code.array) {
        const text = this.#bytes.toString("latin1", this.#at, Math.min(this.#at + 6, this.#end));
        const line = inlineLines.find((it) => text.startsWith(it) || it.startsWith(text));
        if (line === undefined) return "malformed";
        if (line.length > text.length) return undefined;
        this.#at += line.length;
        if (line.startsWith("PING")) return [Buffer.from("PING")];
      }
      const count = this.#header(code.array);
      if (typeof count !== "number") return count;
      if (count === 0) return "malformed";
      if (count > requestLimits.strings) return "tooMany";
      this.#count = count;
    }
    while (this.#strings.length < this.#count) {
      if (this.#length < 0) {
        const length = this.#header(code.bulk);
        if (typeof length !== "number") return length;
        if (this.#requestBytes + length > requestLimits.bytes) return "tooLarge";
        this.#length = length;
      }
      const end = this.#at + this.#length;
      if (end + 2 > this.#end) return undefined;
      if (this.#bytes[end] !== code.cr || this.#bytes[end + 1] !== code.lf) return "malformed";
      this.#strings.push(this.#bytes.subarray(this.#at, end));
      this.#requestBytes += this.#length;
      this.#at = end + 2;
      this.#length = -1;
    }
    const strings = this.#strings;
    this.#strings = [];
    this.#count = 0;
    this.#requestBytes = 0;
    if (this.#at === this.#end) this.#bytes = noBytes;
    return strings;
  }

  /** Consumes a type, a number and a line break, once all of them have arrived. */
  #header(type: number): number | "malformed" | undefined {
    const bytes = this.#bytes;
    if (this.#at === this.#end) return undefined;
    if (bytes[this.#at] !== type) return "malformed";
    const first = this.#at + 1;
    let number = 0;
    for (let at = first; at < this.#end; at += 1) {
      const byte = bytes[at] ?? 0;
      if (byte === code.cr && at > first) {
        if (at + 1 === this.#end) return undefined;
        if (bytes[at + 1] !== code.lf) return "malformed";
        this.#at = at + 2;
        return number;
      }
      const digit = byte - code.zero;
      if (digit < 0 || digit > 9 || at - first === maxDigits) return "malformed";
      number = 10 * number + digit;
    }
    return undefined;
  }
}
