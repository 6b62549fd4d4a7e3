import { lengthBytes, readU32 } from "./frame.ts";
import { maxPrefaceBytes } from "./feature-offer.ts";
import { limitExceeded, type ProtocolViolation } from "./protocol-violation.ts";

/**
 * The result of `PrefaceReader.push`. `rest` is the offset in the last chunk where frames begin.
 */
export type PrefaceProgress =
  | { readonly type: "more" }
  | { readonly type: "violation"; readonly violation: ProtocolViolation }
  | { readonly type: "done"; readonly preface: Uint8Array; readonly rest: number };

/** Reads the preface (u32 LE length | bytes) from the start of the signalling stream. */
export class PrefaceReader {
  readonly #length = new Uint8Array(lengthBytes);
  #lengthFilled = 0;
  #preface: Uint8Array | undefined;
  #prefaceFilled = 0;

  /** Reads the next chunk. Must not be called again after `done` or `violation`. */
  push(chunk: Uint8Array): PrefaceProgress {
    let at = 0;
    while (this.#lengthFilled < lengthBytes) {
      if (at === chunk.length) return { type: "more" };
      this.#length[this.#lengthFilled++] = chunk[at++] ?? 0;
    }
    if (this.#preface === undefined) {
      const size = readU32(this.#length, 0);
      if (size > maxPrefaceBytes) {
        const reason = `the opening has ${size} bytes; allowed: ${maxPrefaceBytes}`;
        return { type: "violation", violation: limitExceeded(reason) };
      }
      this.#preface = new Uint8Array(size);
    }
    const preface = this.#preface;
    const take = Math.min(preface.length - this.#prefaceFilled, chunk.length - at);
    preface.set(chunk.subarray(at, at + take), this.#prefaceFilled);
    this.#prefaceFilled += take;
    if (this.#prefaceFilled < preface.length) return { type: "more" };
    return { type: "done", preface, rest: at + take };
  }
}
