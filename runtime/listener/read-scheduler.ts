/**
 * Schedules the reads of all connections in a fair queue, with a time slice for each tick of the
 * event loop. Node reads 2 MiB of each connection in one tick, and the sender decides how long that
 * takes: a fifth of a second in chunks of one byte, and seconds in TLS key updates. With hundreds
 * of connections nothing else would happen for minutes.
 */
import type { Server, Socket } from "node:net";
import { Duplex } from "node:stream";
import { Server as TlsServer } from "node:tls";
import { networkOf } from "../pure/client-network.ts";
import { FairLines } from "../pure/fair-lines.ts";
import { checkTlsInternals, streamBeneath } from "./node-internals.ts";

/** When reading has taken so long in one tick, the rest waits for the next one. */
const timeSliceMs = 5;
/** Given to TLS at once: it keeps buffers of this size for as long as the connection. */
const tlsBytes = 4_096;

/** An entry of the queue. It is empty once its piece was read, or its connection has ended. */
interface PendingRead {
  read?: () => void;
}

/** Takes over the reads of a server. */
export class ReadScheduler {
  /** At most one piece of 64 KiB for each connection. Networks are served round robin. */
  readonly #waiting = new FairLines<PendingRead>();
  #tookMs = 0;
  #readUntilMs = 0;
  #hasAccepted = false;
  #nextTick: NodeJS.Immediate | undefined;

  /** @param server not listening yet. With TLS, only Node listens for its connections so far. */
  constructor(server: Server) {
    const streams = server instanceof TlsServer ? putStreamsBeneath(server) : undefined;
    server.on("connection", (socket: Socket) => {
      this.#hasAccepted = true;
      const network = networkOf(socket.remoteAddress ?? "", socket.localAddress);
      const stream = streams?.get(socket);
      const push = socket.push.bind(socket);
      const pendingReads = new Map<PendingRead, Buffer>();
      // Thousands of connections can come and go while the queue advances once.
      socket.once("close", () => {
        for (const [pending, piece] of pendingReads) {
          pending.read = undefined;
          if (piece.length === piece.buffer.byteLength) free(piece);
        }
      });
      socket.push = (piece: Buffer | null): boolean => {
        if (piece === null) return push(piece);
        // Where the piece has to wait, Node reads on when it was taken.
        let wantsMore = false;
        const pending: PendingRead = {};
        pending.read = () => {
          pending.read = undefined;
          pendingReads.delete(pending);
          if (socket.destroyed) return;
          const rest = stream?.passOn(piece) ?? piece;
          if (stream === undefined || rest.length === 0) wantsMore = push(rest);
          // HTTP/2 pauses for each answer, also to a ping. What follows needs its own time slice.
          else stream.once("resume", () => socket.push(rest));
        };
        pendingReads.set(pending, piece);
        this.#waiting.add(network, pending);
        this.#read();
        return wantsMore;
      };
      // Without a listener HTTP reads past the socket.
      socket.on("data", () => undefined);
    });
  }

  #read(): void {
    while (!this.#waiting.isEmpty && this.#tookMs < timeSliceMs) {
      const beganMs = performance.now();
      this.#waiting.next()?.read?.();
      this.#readUntilMs = performance.now();
      this.#tookMs += this.#readUntilMs - beganMs;
    }
    if (this.#nextTick !== undefined) return;
    this.#nextTick = setImmediate(() => {
      this.#nextTick = undefined;
      // Node accepts one connection in a tick. While some wait, that has as long as reading had.
      const isAccepting = this.#hasAccepted && performance.now() < this.#readUntilMs + this.#tookMs;
      this.#hasAccepted = false;
      if (!isAccepting) this.#tookMs = 0;
      if (!this.#waiting.isEmpty) this.#read();
    });
  }
}

/** TLS reads past a socket, but not past any other stream. */
function putStreamsBeneath(server: TlsServer): WeakMap<Socket, SocketStream> {
  checkTlsInternals(server);
  const streams = new WeakMap<Socket, SocketStream>();
  const handlers = server.listeners("connection");
  server.removeAllListeners("connection");
  server.on("connection", (socket: Socket) => {
    const stream = new SocketStream(socket);
    streams.set(socket, stream);
    for (const handler of handlers) handler.call(server, stream);
  });
  server.prependListener("secureConnection", (secured) => {
    const stream = streamBeneath(secured);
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

/** Without this, pieces that have waited are collected late, at some 60 MiB. */
function free({ buffer }: Buffer): void {
  if (buffer instanceof ArrayBuffer) buffer.transfer(0);
}

/** A socket as a plain stream, which ends with it. */
class SocketStream extends Duplex {
  readonly socket: Socket;

  constructor(socket: Socket) {
    super({ readableHighWaterMark: 1 });
    this.socket = socket.setNoDelay();
    socket.on("end", () => this.push(null));
    socket.on("error", () => undefined).on("close", () => this.destroy());
  }

  /**
   * @param piece all that Node has read at once, or the rest of it.
   * @returns what is left of it because TLS has paused.
   */
  passOn(piece: Buffer): Buffer {
    for (let at = 0; at < piece.length; at += tlsBytes) {
      if (this.readableFlowing !== true) return piece.subarray(at);
      this.push(piece.subarray(at, at + tlsBytes));
    }
    // TLS has copied it.
    const { buffer, byteOffset, length } = piece;
    const isDone = this.readableLength === 0 && buffer.byteLength === byteOffset + length;
    if (isDone) free(piece);
    return Buffer.alloc(0);
  }

  override _read(): void {
    // Pieces come when it is their turn.
  }

  override _write(piece: Buffer, _encoding: string, done: () => void): void {
    // One that fails closes the socket.
    this.socket.write(piece, () => {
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
