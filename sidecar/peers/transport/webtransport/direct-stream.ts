import type { ByteStream } from "../raw-connection.ts";
import { maxDataHeaderBytes } from "./capsule.ts";
import type { FlowWindow } from "./flow-window.ts";

/** Data that has to be queued is copied into blocks of this size. */
const blockBytes = 64 * 1024;

/** Bytes that were written but not sent yet. */
export interface PendingWrite {
  bytes: Uint8Array;
  /** Whether the bytes before `bytes` in its ArrayBuffer are free for a header. */
  hasHeadroom: boolean;
  /** See `ByteStream.write`. */
  readonly written: ((error?: Error | null) => void) | undefined;
}

/** The operations that a stream needs from its WebTransport session. */
export interface StreamSession {
  /**
   * Sends as much of `pending.bytes` as the flow-control windows and the HTTP/2 stream allow.
   * @returns the number of bytes sent, possibly 0.
   */
  sendNow(stream: DirectStream, pending: PendingWrite): number;
  /** Records that bytes were read, and raises the peer's limits when that is due. */
  consumed(stream: DirectStream, bytes: number): void;
  /** The bytes that are buffered in the HTTP/2 stream. */
  readonly http2BufferedBytes: number;
}

/**
 * A WebTransport stream that bypasses the package's web streams. It sends at once if nothing is
 * queued, and receives without a promise or a copy. Unread bytes do not count as consumed, so the
 * peer stops sending on an unread stream after one window.
 */
export class DirectStream implements ByteStream {
  readonly headroomBytes = maxDataHeaderBytes;
  readonly id: number;
  readonly window: FlowWindow;
  readonly #session: StreamSession;
  #sink: ((chunk: Uint8Array) => void) | undefined;
  #endListener: (() => void) | undefined;
  /** Copies of the chunks that arrived before there was a sink. The window limits them. */
  #inbox: Uint8Array[] = [];
  /** Writes that the windows or the HTTP/2 stream did not accept. Channel credit limits them. */
  #queue: PendingWrite[] = [];
  #queuedBytes = 0;
  /** The free bytes in the last block of the queue. */
  #freeBytes = 0;
  #ended = false;

  constructor(id: number, window: FlowWindow, session: StreamSession) {
    this.id = id;
    this.window = window;
    this.#session = session;
  }

  get bufferedBytes(): number {
    return this.#queuedBytes + this.#session.http2BufferedBytes;
  }

  /** Whether bytes are waiting for a window or for the HTTP/2 stream. */
  get hasQueued(): boolean {
    return this.#queue.length > 0;
  }

  write(bytes: Uint8Array, written?: (error?: Error | null) => void): void {
    if (this.#ended || bytes.length === 0) return;
    this.#queuedBytes += bytes.length;
    const pending = { bytes, hasHeadroom: true, written };
    if (this.#queue.length === 0 && this.#send(pending)) return;
    // A partly sent view is still in use, so it is queued as it is. It is always the first.
    if (pending.hasHeadroom) {
      this.#queueCopy(bytes);
      written?.();
    } else {
      this.#queue.push(pending);
    }
  }

  onBytes(sink: (chunk: Uint8Array) => void): void {
    this.#sink = sink;
    const inbox = this.#inbox;
    this.#inbox = [];
    for (const chunk of inbox) this.#deliver(sink, chunk);
  }

  onEnd(listener: () => void): void {
    this.#endListener = listener;
    if (this.#ended) listener();
  }

  /** Delivers received bytes. The view may be reused after the call. */
  receive(bytes: Uint8Array): void {
    if (this.#ended) return;
    if (this.#sink === undefined) this.#inbox.push(Uint8Array.from(bytes));
    else this.#deliver(this.#sink, bytes);
  }

  /** Sends queued bytes, as far as the windows and the HTTP/2 stream allow. */
  flush(): void {
    for (let first = this.#queue[0]; first !== undefined; first = this.#queue[0]) {
      if (!this.#send(first)) return;
      this.#queue.shift();
    }
    this.#freeBytes = 0;
  }

  /** Ends the stream. Queued bytes are dropped, and received ones stay until a sink takes them. */
  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#endListener?.();
  }

  /** Queues a copy, because even a tiny view would pin its whole slab while the peer stalls. */
  #queueCopy(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      let last = this.#queue.at(-1);
      if (last === undefined || this.#freeBytes === 0) {
        const empty = new Uint8Array(blockBytes).subarray(0, 0);
        last = { bytes: empty, hasHeadroom: false, written: undefined };
        this.#queue.push(last);
        this.#freeBytes = blockBytes;
      }
      const part = bytes.subarray(at, at + this.#freeBytes);
      const { buffer, byteOffset, length } = last.bytes;
      last.bytes = new Uint8Array(buffer, byteOffset, length + part.length);
      last.bytes.set(part, length);
      this.#freeBytes -= part.length;
      at += part.length;
    }
  }

  /** @returns true if everything was sent. Otherwise the rest is left in `pending`. */
  #send(pending: PendingWrite): boolean {
    const taken = this.#session.sendNow(this, pending);
    this.#queuedBytes -= taken;
    if (taken === pending.bytes.length) return true;
    if (taken > 0) {
      pending.bytes = pending.bytes.subarray(taken);
      // The bytes before the rest are still being sent.
      pending.hasHeadroom = false;
    }
    return false;
  }

  #deliver(sink: (chunk: Uint8Array) => void, bytes: Uint8Array): void {
    sink(bytes);
    this.#session.consumed(this, bytes.length);
  }
}
