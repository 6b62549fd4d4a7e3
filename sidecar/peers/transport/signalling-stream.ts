import { frameType, lengthBytes, writeU32 } from "./frames/frame.ts";
import { FrameDecoder } from "./frames/frame-decoder.ts";
import { FrameWriter } from "./frames/frame-writer.ts";
import { PrefaceReader } from "./frames/preface-reader.ts";
import type { SlabPool } from "./frames/slab-pool.ts";
import { malformed, type ProtocolViolation } from "./frames/protocol-violation.ts";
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
          this.#violate(malformed(`channel ${channel} is not allowed on the control lane`));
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
