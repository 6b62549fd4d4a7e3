/**
 * A non-blocking log destination. pino's own (sonic-boom 4.2) retries a write forever in
 * `flushSync` when the reader is gone (EPIPE), and calls `flushSync` at process exit. A sidecar
 * whose parent was killed would then never exit. This destination gives up at the first error other
 * than EAGAIN.
 */
import { write } from "node:fs";
import type { DestinationStream } from "pino";

/** How much is buffered for a slow reader. Further lines are dropped and counted. */
export const maxBufferedCharacters = 1024 * 1024;

/** The retry delay when the reader's buffer is full. */
const retryMs = 20;

/** Writes lines to a file descriptor. */
export class LogOutput implements DestinationStream {
  readonly #fd: number;
  #buffer: string[] = [];
  #bufferedCharacters = 0;
  #writing = false;
  #broken = false;
  #dropped = 0;
  #onEmpty: (() => void)[] = [];

  /** @param fd 1 for standard output. */
  constructor(fd: number) {
    this.#fd = fd;
  }

  /** Lines that were dropped because the reader was slow or gone. */
  get droppedCount(): number {
    return this.#dropped;
  }

  write(line: string): void {
    if (this.#broken || this.#bufferedCharacters + line.length > maxBufferedCharacters) {
      this.#dropped += 1;
      return;
    }
    this.#buffer.push(line);
    this.#bufferedCharacters += line.length;
    if (!this.#writing) this.#writeBatch();
  }

  /** Resolves when the buffer is empty, or after `timeoutMs` if the reader has stalled. */
  flush(timeoutMs: number): Promise<void> {
    if (!this.#writing) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, timeoutMs);
      this.#onEmpty.push(() => {
        clearTimeout(timer);
        resolve();
      });
    });
  }

  #writeBatch(): void {
    if (this.#buffer.length === 0) {
      this.#writing = false;
      for (const empty of this.#onEmpty.splice(0)) empty();
      return;
    }
    this.#writing = true;
    const batch = Buffer.from(this.#buffer.join(""));
    this.#buffer = [];
    this.#bufferedCharacters = 0;
    this.#writeAll(batch);
  }

  #writeAll(rest: Buffer): void {
    write(this.#fd, rest, (error, writtenBytes) => {
      if (error === null) {
        if (writtenBytes < rest.length) this.#writeAll(rest.subarray(writtenBytes));
        else this.#writeBatch();
      } else if (error.code === "EAGAIN") {
        setTimeout(() => {
          this.#writeAll(rest);
        }, retryMs).unref();
      } else {
        this.#broken = true;
        this.#dropped += this.#buffer.length;
        this.#buffer = [];
        this.#writeBatch();
      }
    });
  }
}
