/**
 * Connection admission: limits how many connections a listener has whose clients have not
 * authenticated, and for how long. `ConnectionTable` chooses which one is evicted.
 */
import type { Server, Socket } from "node:net";
import type { Timers } from "../clock.ts";
import { ConnectionTable } from "./connection-table.ts";

/** The limits on a listener's connections. */
export interface AdmissionOptions {
  /** Connections at once, without those that are kept. One more ends another one. */
  readonly max: number;
  /** How long each may wait until it is kept. @default as long as the server itself lets it */
  readonly wait?: {
    /** Above 0. */
    readonly maxMs: number;
    /** The timers that enforce the deadline. */
    readonly timers: Timers;
  };
  /** Called before one is ended: there were too many, or it waited too long. @default nothing */
  readonly onEnding?: (why: "full" | "late", end: OtherEnd) => void;
}

/** The other end of a connection, as every kind of socket shows it; a unix socket has none. */
export interface OtherEnd {
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
}

/** Counts connections from their first packet on, those in their handshake included. */
export class ConnectionAdmission {
  readonly #options: AdmissionOptions;
  readonly #table: ConnectionTable<Socket>;
  readonly #sockets = new Map<string | OtherEnd, Socket>();
  readonly #cancelWait = new Map<Socket, () => void>();

  /** @param server not listening yet. */
  constructor(server: Server, options: AdmissionOptions) {
    this.#options = options;
    this.#table = new ConnectionTable(options.max);
    server.on("connection", (socket: Socket) => {
      const key = keyOf(socket);
      this.#sockets.set(key, socket);
      socket.on("close", () => {
        this.#uncount(socket);
        if (this.#sockets.get(key) === socket) this.#sockets.delete(key);
      });
      this.#count(socket);
    });
  }

  /** A whole request of somebody who may send it came: unused connections give way first. */
  used(end: OtherEnd): void {
    const socket = this.#sockets.get(keyOf(end));
    if (socket !== undefined) this.#table.used(socket);
  }

  /** Its owner is proven, and something else bounds how many of them there are: it stays. */
  keep(end: OtherEnd): void {
    const socket = this.#sockets.get(keyOf(end));
    if (socket !== undefined) this.#uncount(socket);
  }

  /** It is like a new one again. Without effect on one that is not kept. */
  release(end: OtherEnd): void {
    const socket = this.#sockets.get(keyOf(end));
    if (socket !== undefined && !this.#table.has(socket)) this.#count(socket);
  }

  /** Ends one, also a kept one, and drops what its other end has not taken. */
  end(end: OtherEnd): void {
    const socket = this.#sockets.get(keyOf(end));
    if (socket === undefined) return;
    this.#uncount(socket);
    reset(socket);
  }

  /** Ends all of them now, the kept ones too. */
  cut(): void {
    for (const socket of this.#sockets.values()) socket.destroy();
  }

  #count(socket: Socket): void {
    const { wait } = this.#options;
    const gives = this.#table.opened(socket, socket.remoteAddress ?? "", socket.localAddress);
    if (gives !== undefined) this.#end(gives, "full");
    if (wait === undefined) return;
    const cancel = wait.timers.after(wait.maxMs, () => {
      this.#end(socket, "late");
    });
    this.#cancelWait.set(socket, cancel);
  }

  #uncount(socket: Socket): void {
    this.#table.closed(socket);
    this.#cancelWait.get(socket)?.();
    this.#cancelWait.delete(socket);
  }

  #end(socket: Socket, why: "full" | "late"): void {
    this.#uncount(socket);
    this.#options.onEnding?.(why, socket);
    reset(socket);
  }
}

/**
 * Ends a connection and drops what it has not taken: after an ordinary end the kernel keeps that
 * for as long as the other side reads nothing, in this process's share of memory.
 */
function reset(socket: Socket): void {
  // In this moment a reset fails, and Node never closes the connection then.
  const isShutting =
    socket.writableEnded && socket.writableLength === 0 && !socket.writableFinished;
  // A unix socket can't be reset, and keeps nothing.
  if (socket.remoteAddress !== undefined && !isShutting) socket.resetAndDestroy();
  // By itself a reset waits until everything is written, which may never be.
  socket.destroy();
}

/** Inside TLS and HTTP/2 a connection has another socket, with the same other end. */
function keyOf(end: OtherEnd): string | OtherEnd {
  const { remoteAddress = "", remotePort } = end;
  return remotePort === undefined ? end : `${remoteAddress} ${remotePort.toString()}`;
}
