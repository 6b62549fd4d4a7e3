/**
 * Schedules the reads of all connections in a fair queue, with a time slice for each tick of the
 * event loop. Node reads up to 2 MiB from each connection in one tick, and the sender controls how
 * long that takes: a fifth of a second for one-byte chunks, and seconds for TLS key updates.
 * Hundreds of such connections would block the process for minutes.
 */
import type { Server, Socket } from "node:net";
import { Duplex } from "node:stream";
import { Server as TlsServer } from "node:tls";
import { networkOf } from "../pure/client-network.ts";
import { FairQueue } from "../pure/collections/fair-queue.ts";
import { checkTlsInternals, underlyingStream } from "./node-internals.ts";

/** The time for reading in one tick. The remaining reads wait for the next tick. */
const timeSliceMs = 5;
/**
 * How much is passed to TLS at once. TLS retains buffers of this size until the connection closes.
 */
const tlsChunkBytes = 4_096;

/**
 * An entry of the queue. `read` is cleared when the chunk was read or its connection has closed.
 */
interface PendingRead {
  read?: () => void;
}

/** Takes over the reads of a server. */
export class ReadScheduler {
  /** At most one chunk of 64 KiB for each connection. Networks are served round robin. */
  readonly #queue = new FairQueue<PendingRead>();
  #spentMs = 0;
  #readUntilMs = 0;
  #hasAccepted = false;
  #nextTick: NodeJS.Immediate | undefined;

  /**
   * @param server must not be listening yet. With TLS, it must have only Node's own `connection`
   *   listener.
   */
  constructor(server: Server) {
    const streams = server instanceof TlsServer ? wrapSockets(server) : undefined;
    server.on("connection", (socket: Socket) => {
      this.#hasAccepted = true;
      const network = networkOf(socket.remoteAddress ?? "", socket.localAddress);
      const stream = streams?.get(socket);
      const push = socket.push.bind(socket);
      const pendingReads = new Map<PendingRead, Buffer>();
      // Thousands of connections can come and go while the queue advances once.
      socket.once("close", () => {
        for (const [pending, chunk] of pendingReads) {
          pending.read = undefined;
          if (chunk.length === chunk.buffer.byteLength) free(chunk);
        }
      });
      socket.push = (chunk: Buffer | null): boolean => {
        if (chunk === null) return push(chunk);
        // If the chunk has to wait, Node stops reading until the chunk has been consumed.
        let wantsMore = false;
        const pending: PendingRead = {};
        pending.read = () => {
          pending.read = undefined;
          pendingReads.delete(pending);
          if (socket.destroyed) return;
          const rest = stream?.passOn(chunk) ?? chunk;
          if (stream === undefined || rest.length === 0) wantsMore = push(rest);
          // HTTP/2 pauses for each response, even to a ping. The rest needs its own time slice.
          else stream.once("resume", () => socket.push(rest));
        };
        pendingReads.set(pending, chunk);
        this.#queue.add(network, pending);
        this.#read();
        return wantsMore;
      };
      // Without a `data` listener, HTTP bypasses the socket and reads from its handle.
      socket.on("data", () => undefined);
    });
  }

  #read(): void {
    while (!this.#queue.isEmpty && this.#spentMs < timeSliceMs) {
      const beganMs = performance.now();
      this.#queue.next()?.read?.();
      this.#readUntilMs = performance.now();
      this.#spentMs += this.#readUntilMs - beganMs;
    }
    if (this.#nextTick !== undefined) return;
    this.#nextTick = setImmediate(() => {
      this.#nextTick = undefined;
      // Node accepts one connection in a tick. While more arrive, accepting gets as much time as
      // reading had.
      const isAccepting =
        this.#hasAccepted && performance.now() < this.#readUntilMs + this.#spentMs;
      this.#hasAccepted = false;
      if (!isAccepting) this.#spentMs = 0;
      if (!this.#queue.isEmpty) this.#read();
    });
  }
}

/** TLS bypasses a socket and reads from its handle, but it cannot bypass another kind of stream. */
function wrapSockets(server: TlsServer): WeakMap<Socket, SocketStream> {
  checkTlsInternals(server);
  const streams = new WeakMap<Socket, SocketStream>();
  const handlers = server.listeners("connection");
  server.removeAllListeners("connection");
  server.on("connection", (socket: Socket) => {
    const stream = new SocketStream(socket);
    streams.set(socket, stream);
    for (const handler of handlers) Reflect.apply(handler, server, [stream]);
  });
  server.prependListener("secureConnection", (secured) => {
    const stream = underlyingStream(secured);
    if (!(stream instanceof SocketStream)) {
      secured.destroy();
      return;
    }
    const { remoteAddress, remotePort } = stream.socket;
    Object.defineProperties(secured, {
      remoteAddress: { value: remoteAddress },
      remotePort: { value: remotePort },
    });
  });
  return streams;
}

/** Frees a chunk's memory now. Chunks that have waited would be collected only at about 60 MiB. */
function free({ buffer }: Buffer): void {
  if (buffer instanceof ArrayBuffer) buffer.transfer(0);
}

/** Wraps a socket in a plain stream that closes with it. */
class SocketStream extends Duplex {
  readonly socket: Socket;

  constructor(socket: Socket) {
    super({ readableHighWaterMark: 1 });
    this.socket = socket.setNoDelay();
    socket.on("end", () => this.push(null));
    socket.on("error", () => undefined).on("close", () => this.destroy());
  }

  /**
   * @param chunk what Node has read at once, or the remainder of that.
   * @returns the part that was not passed on because TLS has paused.
   */
  passOn(chunk: Buffer): Buffer {
    for (let at = 0; at < chunk.length; at += tlsChunkBytes) {
      if (this.readableFlowing !== true) return chunk.subarray(at);
      this.push(chunk.subarray(at, at + tlsChunkBytes));
    }
    // TLS has copied the chunk.
    const { buffer, byteOffset, length } = chunk;
    const isDone = this.readableLength === 0 && buffer.byteLength === byteOffset + length;
    if (isDone) free(chunk);
    return Buffer.alloc(0);
  }

  override _read(): void {
    // The scheduler pushes the chunks.
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    // A failed write closes the socket.
    this.socket.write(chunk, () => {
      done();
    });
  }

  override _final(done: () => void): void {
    this.socket.end();
    done();
  }

  override _destroy(_error: Error | null, done: () => void): void {
    this.socket.destroy();
    done();
  }
}
