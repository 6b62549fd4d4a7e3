/**
 * Connection admission: limits how many connections a listener has whose clients have not
 * authenticated, and for how long. `ConnectionTable` chooses which one is evicted.
 */
import type { Server, Socket } from "node:net";
import type { Timers } from "../clock.ts";
import { ConnectionTable } from "./connection-table.ts";

/** The limits on a listener's connections. */
export interface AdmissionOptions {
  /** The maximum number of connections, not counting exempt ones. One more evicts another. */
  readonly max: number;
  /** A deadline for becoming exempt. @default only the server's own timeouts */
  readonly wait?: {
    /** Above 0. */
    readonly maxMs: number;
    /** The timers that enforce the deadline. */
    readonly timers: Timers;
  };
  /** Called before a connection is evicted (`full`) or times out (`late`). @default nothing */
  readonly onEvict?: (reason: "full" | "late", end: RemoteEnd) => void;
}

/** The remote end of a connection, which every kind of socket exposes. A unix socket has none. */
export interface RemoteEnd {
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
}

/** Counts connections from the moment they are accepted, including those in their handshake. */
export class ConnectionAdmission {
  readonly #options: AdmissionOptions;
  readonly #table: ConnectionTable<Socket>;
  readonly #sockets = new Map<string | RemoteEnd, Socket>();
  readonly #cancelWait = new Map<Socket, () => void>();

  /** @param server must not be listening yet. */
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

  /** Records a complete, authorized request. Unused connections are evicted first. */
  markUsed(end: RemoteEnd): void {
    const socket = this.#sockets.get(keyOf(end));
    if (socket !== undefined) this.#table.markUsed(socket);
  }

  /** Exempts an authenticated connection from the limits. The caller must limit their number. */
  exempt(end: RemoteEnd): void {
    const socket = this.#sockets.get(keyOf(end));
    if (socket !== undefined) this.#uncount(socket);
  }

  /** Revokes the exemption, so that the connection counts as new. No effect if it is not exempt. */
  release(end: RemoteEnd): void {
    const socket = this.#sockets.get(keyOf(end));
    if (socket !== undefined && !this.#table.has(socket)) this.#count(socket);
  }

  /** Resets a connection, exempt or not, and discards its unsent data. */
  close(end: RemoteEnd): void {
    const socket = this.#sockets.get(keyOf(end));
    if (socket === undefined) return;
    this.#uncount(socket);
    reset(socket);
  }

  /** Destroys all connections, including exempt ones. */
  destroyAll(): void {
    for (const socket of this.#sockets.values()) socket.destroy();
  }

  #count(socket: Socket): void {
    const { wait } = this.#options;
    const evicted = this.#table.add(socket, socket.remoteAddress ?? "", socket.localAddress);
    if (evicted !== undefined) this.#evict(evicted, "full");
    if (wait === undefined) return;
    const cancel = wait.timers.after(wait.maxMs, () => {
      this.#evict(socket, "late");
    });
    this.#cancelWait.set(socket, cancel);
  }

  #uncount(socket: Socket): void {
    this.#table.remove(socket);
    this.#cancelWait.get(socket)?.();
    this.#cancelWait.delete(socket);
  }

  #evict(socket: Socket, reason: "full" | "late"): void {
    this.#uncount(socket);
    this.#options.onEvict?.(reason, socket);
    reset(socket);
  }
}

/**
 * Closes a connection and discards its unsent data. After an ordinary close, the kernel retains
 * that data for as long as the peer does not read, and charges the memory to this process.
 */
function reset(socket: Socket): void {
  // While the shutdown is in flight a reset fails, and Node then never closes the connection.
  const isShuttingDown =
    socket.writableEnded && socket.writableLength === 0 && !socket.writableFinished;
  // A unix socket cannot be reset, and retains nothing.
  if (socket.remoteAddress !== undefined && !isShuttingDown) socket.resetAndDestroy();
  // On its own, a reset waits until everything is written, which may never happen.
  socket.destroy();
}

/** TLS and HTTP/2 wrap a connection in other sockets, which have the same remote end. */
function keyOf(end: RemoteEnd): string | RemoteEnd {
  const { remoteAddress = "", remotePort } = end;
  return remotePort === undefined ? end : `${remoteAddress} ${remotePort.toString()}`;
}
