/**
 * Frees large buffers right after their use, by detaching them. Left to V8, they pile up until a
 * collection, and count towards the next major one. Every view of a detached buffer is empty, so
 * only a buffer that nobody else has may be freed, and never one that a program has passed in.
 */
import { isMarkedAsUntransferable } from "node:worker_threads";

/** A smaller buffer costs less than freeing it does. */
const minFreedBytes = 8_192;

/** Frees the bytes if they are large, and have their buffer to themselves. */
export function freeBytes({ buffer, length }: Uint8Array): void {
  if (buffer.byteLength === length) freeBuffer(buffer);
}

/** Frees the buffers that Node allocates for the reads of an HTTP/2 connection with one stream. */
export class ReadBuffers {
  #last: ArrayBufferLike | undefined;

  /**
   * Call this with each chunk, of which no view may be retained. Several chunks share the buffer of
   * one read, and Node still parses it during their events. So it is freed at the next read.
   */
  next({ buffer }: Uint8Array): void {
    if (this.#last !== undefined && this.#last !== buffer) freeBuffer(this.#last);
    this.#last = buffer;
  }
}

function freeBuffer(buffer: ArrayBufferLike): void {
  if (!(buffer instanceof ArrayBuffer) || buffer.byteLength < minFreedBytes) return;
  // Node marks its pool of small buffers, which belongs to the whole process.
  if (!isMarkedAsUntransferable(buffer)) buffer.transfer(0);
}
