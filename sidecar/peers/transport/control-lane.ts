import { frameType, lengthBytes, writeU32 } from "./frames/frame.ts";
import { FrameDecoder } from "./frames/frame-decoder.ts";
import { FrameWriter } from "./frames/frame-writer.ts";
import { OpeningReader } from "./frames/opening-reader.ts";
import type { SlabPool } from "./frames/slab-pool.ts";
import { malformed, type WireBreach } from "./frames/wire-breach.ts";
import { openingFrameBytes } from "./frames/wire-limits.ts";
import type { ByteLane } from "./carrier.ts";

/** Pings are not answered while more than this is buffered, so a flood of them uses no memory. */
const maxUnsentBytes = 64 * 1024;

export interface ControlLaneOwner {
  onHeard(): void;
  /** The peer's preface has arrived. */
  onBlob(blob: Uint8Array): void;
  /** @returns false to stop reading. */
  onFrame(type: number, body: Uint8Array): boolean;
  onBreach(breach: WireBreach): void;
  /** One of the other callbacks threw. */
  onFailure(error: unknown): void;
  onLaneEnd(): void;
}

export interface ControlLaneComponents {
  readonly byteLane: ByteLane;
  readonly owner: ControlLaneOwner;
  readonly slabs: SlabPool;
}

/**
 * The first stream of a connection. Each side sends its preface, and then control frames (HELLO,
 * PING, PONG, GOODBYE) on channel 0.
 */
export class ControlLane {
  readonly #byteLane: ByteLane;
  readonly #owner: ControlLaneOwner;
  readonly #writer: FrameWriter;
  readonly #decoder: FrameDecoder;
  #opening: OpeningReader | undefined = new OpeningReader();
  #receivedBytes = 0;
  #failed = false;

  constructor(components: ControlLaneComponents) {
    const { byteLane, owner } = components;
    this.#byteLane = byteLane;
    this.#owner = owner;
    this.#writer = new FrameWriter({
      slabs: components.slabs,
      headerRoomBytes: byteLane.headerRoomBytes,
      out: (batch, written) => {
        byteLane.write(batch, written);
      },
    });
    this.#decoder = new FrameDecoder({
      sink: {
        onFrame: (type, channel, body) => {
          if (channel === 0) return owner.onFrame(type, body);
          this.#breach(malformed(`channel ${channel} is not allowed on the control lane`));
          return false;
        },
      },
      maxFrameBytes: openingFrameBytes,
    });
  }

  get sentBytes(): number {
    return this.#writer.writtenBytes;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  listen(): void {
    this.#byteLane.onBytes((chunk) => {
      this.#onBytes(chunk);
    });
    this.#byteLane.onEnd(() => {
      this.#owner.onLaneEnd();
    });
  }

  /** Writes the preface, preceded by its length. */
  sendBlob(blob: Uint8Array): void {
    const length = new Uint8Array(lengthBytes);
    writeU32(length, 0, blob.length);
    this.#writer.raw(length);
    this.#writer.raw(blob);
  }

  /** Buffers a frame until `flush`. */
  sendFrame(type: number, body: Uint8Array): void {
    if (type === frameType.pong && this.#byteLane.bufferedBytes > maxUnsentBytes) return;
    this.#writer.frame(type, 0, body);
  }

  flush(): void {
    this.#writer.flush();
  }

  #onBytes(chunk: Uint8Array): void {
    if (this.#failed) return;
    this.#receivedBytes += chunk.length;
    this.#owner.onHeard();
    this.#guarded(() => {
      const frames = this.#readOpening(chunk);
      if (frames === undefined) return;
      const breach = this.#decoder.push(frames);
      if (breach !== undefined) this.#breach(breach);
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
  #readOpening(chunk: Uint8Array): Uint8Array | undefined {
    if (this.#opening === undefined) return chunk;
    const progress = this.#opening.push(chunk);
    if (progress.type === "more") return undefined;
    if (progress.type === "breach") {
      this.#breach(progress.breach);
      return undefined;
    }
    this.#opening = undefined;
    this.#owner.onBlob(progress.blob);
    return progress.rest < chunk.length ? chunk.subarray(progress.rest) : undefined;
  }

  #breach(breach: WireBreach): void {
    this.#failed = true;
    this.#owner.onBreach(breach);
  }
}
