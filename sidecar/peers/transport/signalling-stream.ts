import { frameType, lengthBytes, readU32, writeU32 } from "./frames/frame.ts";
import { maxPrefaceBytes } from "./frames/feature-offer.ts";
import { limitExceeded, malformed, type ProtocolViolation } from "./frames/protocol-violation.ts";
import { FrameDecoder } from "./frames/frame-decoder.ts";
import { FrameWriter } from "./frames/frame-writer.ts";
import type { SlabPool } from "./frames/slab-pool.ts";
import { maxControlFrameBytes } from "./frames/wire-limits.ts";
import type { ByteStream } from "./raw-connection.ts";

/** Pings are not answered while more than this is buffered, so a flood of them uses no memory. */
const maxUnsentBytes = 64 * 1024;

export interface SignallingStreamOwner {
  onActivity(): void;
  /** The peer's preface has arrived. */
  onPreface(preface: Uint8Array): void;
  /** @returns false to stop reading. */
  onFrame(type: number, body: Uint8Array): boolean;
  onViolation(violation: ProtocolViolation): void;
  /** One of the other callbacks threw. */
  onFailure(error: unknown): void;
  onStreamEnd(): void;
}

export interface SignallingStreamComponents {
  readonly byteStream: ByteStream;
  readonly owner: SignallingStreamOwner;
  readonly slabs: SlabPool;
}

/**
 * The first stream of a connection. Each side sends its preface, and then control frames (HELLO,
 * PING, PONG, GOODBYE) on channel 0.
 */
export class SignallingStream {
  readonly #byteStream: ByteStream;
  readonly #owner: SignallingStreamOwner;
  readonly #writer: FrameWriter;
  readonly #decoder: FrameDecoder;
  #prefaceReader: PrefaceReader | undefined = new PrefaceReader();
  #receivedBytes = 0;
  #failed = false;

  constructor(components: SignallingStreamComponents) {
    const { byteStream, owner } = components;
    this.#byteStream = byteStream;
    this.#owner = owner;
    this.#writer = new FrameWriter({
      slabs: components.slabs,
      headroomBytes: byteStream.headroomBytes,
      out: (batch, written) => {
        byteStream.write(batch, written);
      },
    });
    this.#decoder = new FrameDecoder({
      sink: {
        onFrame: (type, channel, body) => {
          if (channel === 0) return owner.onFrame(type, body);
          this.#violate(malformed(`channel ${channel} is not allowed on the signalling stream`));
          return false;
        },
      },
      maxFrameBytes: maxControlFrameBytes,
    });
  }

  get sentBytes(): number {
    return this.#writer.writtenBytes;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  listen(): void {
    this.#byteStream.onBytes((chunk) => {
      this.#onBytes(chunk);
    });
    this.#byteStream.onEnd(() => {
      this.#owner.onStreamEnd();
    });
  }

  /** Writes the preface, preceded by its length. */
  sendPreface(preface: Uint8Array): void {
    const length = new Uint8Array(lengthBytes);
    writeU32(length, 0, preface.length);
    this.#writer.raw(length);
    this.#writer.raw(preface);
  }

  /** Buffers a frame until `flush`. */
  sendFrame(type: number, body: Uint8Array): void {
    if (type === frameType.pong && this.#byteStream.bufferedBytes > maxUnsentBytes) return;
    this.#writer.frame(type, 0, body);
  }

  flush(): void {
    this.#writer.flush();
  }

  #onBytes(chunk: Uint8Array): void {
    if (this.#failed) return;
    this.#receivedBytes += chunk.length;
    this.#owner.onActivity();
    this.#guarded(() => {
      const frames = this.#readPreface(chunk);
      if (frames === undefined) return;
      const violation = this.#decoder.push(frames);
      if (violation !== undefined) this.#violate(violation);
    });
  }

  /** The callbacks run listeners of the connection. Their errors must not reach the transport. */
  #guarded(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#failed = true;
      this.#owner.onFailure(error);
    }
  }

  /** @returns the part of the chunk after the preface, or undefined if there is none. */
  #readPreface(chunk: Uint8Array): Uint8Array | undefined {
    if (this.#prefaceReader === undefined) return chunk;
    const progress = this.#prefaceReader.push(chunk);
    if (progress.type === "more") return undefined;
    if (progress.type === "violation") {
      this.#violate(progress.violation);
      return undefined;
    }
    this.#prefaceReader = undefined;
    this.#owner.onPreface(progress.preface);
    return progress.rest < chunk.length ? chunk.subarray(progress.rest) : undefined;
  }

  #violate(violation: ProtocolViolation): void {
    this.#failed = true;
    this.#owner.onViolation(violation);
  }
}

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
