import { lengthBytes, readU32, readVarint, varintSize } from "./frame.ts";
import { limitExceeded, malformed, type ProtocolViolation } from "./protocol-violation.ts";
import { segmentBufferBytes } from "./wire-limits.ts";

/** Receives frames. It is an object and not a closure, so that chunks allocate nothing. */
export interface FrameSink {
  /**
   * @param body A view that is valid only during the call.
   * @returns false to stop. The rest of the chunk and all later chunks are then dropped.
   */
  onFrame(type: number, channel: number, body: Uint8Array): boolean;
}

export interface FrameDecoderOptions {
  readonly sink: FrameSink;
  /** The largest frame, without its length prefix. A larger one is a protocol violation. */
  readonly maxFrameBytes: number;
}

const noBytes = new Uint8Array(0);

/**
 * Splits a byte stream into frames. A frame within one chunk is passed on as a view of the chunk,
 * and a frame that spans chunks is copied once. It allocates one view for each frame.
 */
export class FrameDecoder {
  readonly #sink: FrameSink;
  readonly #maxFrameBytes: number;
  /** The bytes of a length prefix that spans chunks. */
  readonly #length = new Uint8Array(lengthBytes);
  #lengthFilled = 0;
  /** A frame that spans chunks, without its length prefix. */
  #partial: Uint8Array | undefined;
  /** The reusable buffer for `#partial`. It grows as needed, up to `segmentBufferBytes`. */
  #scratch = noBytes;
  #partialFilled = 0;
  #stopped = false;

  constructor(options: FrameDecoderOptions) {
    this.#sink = options.sink;
    this.#maxFrameBytes = options.maxFrameBytes;
  }

  /**
   * Decodes the next chunk. Invalid input never throws.
   * @returns the violation that must close the connection, if there is one.
   */
  push(chunk: Uint8Array): ProtocolViolation | undefined {
    let at = 0;
    const end = chunk.length;
    while (at < end && !this.#stopped) {
      if (this.#partial !== undefined) {
        at = this.#fillPartial(this.#partial, chunk, at);
        const violation = this.#finishPartial(this.#partial);
        if (violation !== undefined) return this.#stop(violation);
        continue;
      }
      if (this.#lengthFilled > 0 || end - at < lengthBytes) {
        at = this.#fillLength(chunk, at);
        if (this.#lengthFilled < lengthBytes) return undefined;
        this.#lengthFilled = 0;
        const violation = this.#beginPartial(readU32(this.#length, 0));
        if (violation !== undefined) return this.#stop(violation);
        continue;
      }
      const size = readU32(chunk, at);
      const next = at + lengthBytes + size;
      if (next > end) {
        const violation = this.#beginPartial(size);
        if (violation !== undefined) return this.#stop(violation);
        at += lengthBytes;
        continue;
      }
      const violation = this.#frame(chunk, at + lengthBytes, size);
      if (violation !== undefined) return this.#stop(violation);
      at = next;
    }
    return undefined;
  }

  #stop(violation: ProtocolViolation): ProtocolViolation {
    this.#stopped = true;
    return violation;
  }

  #fillLength(chunk: Uint8Array, from: number): number {
    let at = from;
    while (at < chunk.length && this.#lengthFilled < lengthBytes) {
      this.#length[this.#lengthFilled++] = chunk[at++] ?? 0;
    }
    return at;
  }

  /** Allocates the buffer for a frame that has not arrived completely. */
  #beginPartial(size: number): ProtocolViolation | undefined {
    const violation = this.#checkSize(size);
    if (violation !== undefined) return violation;
    this.#partial = this.#allocate(size);
    this.#partialFilled = 0;
    return undefined;
  }

  #allocate(sizeBytes: number): Uint8Array {
    if (sizeBytes > segmentBufferBytes) return Buffer.allocUnsafeSlow(sizeBytes);
    if (this.#scratch.length < sizeBytes) this.#scratch = Buffer.allocUnsafeSlow(sizeBytes);
    return this.#scratch.subarray(0, sizeBytes);
  }

  #fillPartial(partial: Uint8Array, chunk: Uint8Array, from: number): number {
    const take = Math.min(partial.length - this.#partialFilled, chunk.length - from);
    partial.set(chunk.subarray(from, from + take), this.#partialFilled);
    this.#partialFilled += take;
    return from + take;
  }

  #finishPartial(partial: Uint8Array): ProtocolViolation | undefined {
    if (this.#partialFilled < partial.length) return undefined;
    this.#partial = undefined;
    return this.#frame(partial, 0, partial.length);
  }

  #checkSize(size: number): ProtocolViolation | undefined {
    if (size > this.#maxFrameBytes) {
      return limitExceeded(`a frame has ${size} bytes; allowed: ${this.#maxFrameBytes}`);
    }
    return size < 2 ? malformed(`a frame has ${size} bytes; it needs at least 2`) : undefined;
  }

  #frame(source: Uint8Array, start: number, size: number): ProtocolViolation | undefined {
    const sizeViolation = this.#checkSize(size);
    if (sizeViolation !== undefined) return sizeViolation;
    const end = start + size;
    const first = source[start + 1] ?? 0;
    // Almost every channel number fits into one byte.
    const channel = first < 0x80 ? first : readVarint(source, start + 1, end);
    if (channel < 0) return malformed("the channel of a frame is not a number");
    const bodyStart = start + 1 + varintSize(channel);
    const body = new Uint8Array(source.buffer, source.byteOffset + bodyStart, end - bodyStart);
    if (!this.#sink.onFrame(source[start] ?? 0, channel, body)) this.#stopped = true;
    return undefined;
  }
}
