/**
 * Throttles an HTTP/2 connection to the loopback port until its client has authenticated.
 *
 * One read of 64 KiB can hold 4,000 requests, and Node creates a stream for each before any can be
 * refused. A few hundred such connections took a gigabyte. So until a call has presented the token,
 * HTTP/2 gets only a few bytes in each tick, and a few unauthorized calls close the connection.
 */
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { maxRequests } from "../../../runtime/listener/index.ts";

/** At most 28 frames. */
const sliceBytes = 256;

/** Wraps a socket in a plain stream that closes with it. */
export class PreAuthThrottle extends Duplex {
  readonly #socket: Socket;
  #isAuthorized = false;
  #unauthorizedCalls = 0;

  constructor(socket: Socket) {
    super();
    this.#socket = socket;
    socket.on("close", () => this.destroy()).on("data", (chunk: Buffer) => this.#passOn(chunk));
  }

  /** Counts a call, even one that its client has already reset. */
  countCall(hasToken: boolean): void {
    if (hasToken) this.#isAuthorized = true;
    else this.#unauthorizedCalls += 1;
    if (this.#unauthorizedCalls > maxRequests) this.#socket.destroy();
  }

  override _read(): void {
    setImmediate(() => this.#socket.resume());
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    // A write that fails closes the socket.
    this.#socket.write(chunk, () => done());
  }

  override _final(done: () => void): void {
    this.#socket.end();
    done();
  }

  override _destroy(_error: Error | null, done: () => void): void {
    this.#socket.destroy();
    done();
  }

  #passOn(chunk: Buffer): void {
    if (this.#socket.destroyed) return;
    if (this.#isAuthorized) {
      if (!this.push(chunk)) this.#socket.pause();
      return;
    }
    this.#socket.pause();
    if (chunk.length > sliceBytes) this.#socket.unshift(chunk.subarray(sliceBytes));
    this.push(chunk.subarray(0, sliceBytes));
  }
}
