/** A TCP proxy on loopback whose connections a test can cut or freeze. */
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";

/** `toTarget`: the bytes that the dialling side sends. */
export type Direction = "toTarget" | "fromTarget";

const both: readonly Direction[] = ["toTarget", "fromTarget"];

/** One proxy before one address. */
export class TcpProxy {
  readonly #server: Server;
  /** With the direction of the bytes that are read from each. */
  readonly #sockets = new Map<Socket, Direction>();
  readonly #frozen = new Set<Direction>();

  private constructor(target: { readonly host: string; readonly port: number }) {
    // Half-open is kept: an end passes through as an end.
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, (near) => {
      const far = connect({ ...target, allowHalfOpen: true, noDelay: true });
      this.#join(near, far, "toTarget");
      this.#join(far, near, "fromTarget");
    });
  }

  /** Starts a proxy before `target`. */
  static async open(target: { readonly host: string; readonly port: number }): Promise<TcpProxy> {
    const proxy = new TcpProxy(target);
    proxy.#server.listen(0, "127.0.0.1");
    await once(proxy.#server, "listening");
    return proxy;
  }

  /** Where to dial. */
  get port(): number {
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? address.port : 0;
  }

  /** Connections that are open on either side. */
  get connections(): number {
    return this.#sockets.size;
  }

  /**
   * Ends every connection at once with a reset, as a killed process's system does that had bytes to
   * read.
   */
  cut(): void {
    for (const socket of this.#sockets.keys()) socket.resetAndDestroy();
  }

  /** Ends every connection at once in order, as a killed process's system does on loopback. */
  end(): void {
    for (const socket of this.#sockets.keys()) socket.end();
  }

  /** Holds back everything, in existing and new connections. */
  freeze(directions = both): void {
    for (const direction of directions) this.#frozen.add(direction);
    for (const [socket, direction] of this.#sockets) {
      if (directions.includes(direction)) socket.pause();
    }
  }

  /** Holds back everything in connections that are open, as a firewall that forgot them. */
  strand(): void {
    for (const socket of this.#sockets.keys()) socket.pause();
  }

  /** Lets everything pass again. */
  thaw(directions = both): void {
    for (const direction of directions) this.#frozen.delete(direction);
    for (const [socket, direction] of this.#sockets) {
      if (directions.includes(direction)) socket.resume();
    }
  }

  /** Ends everything. */
  async close(): Promise<void> {
    this.cut();
    this.#server.close();
    await once(this.#server, "close");
  }

  #join(from: Socket, to: Socket, direction: Direction): void {
    this.#sockets.set(from, direction);
    from.on("data", (chunk: Buffer) => {
      if (!to.destroyed) to.write(chunk);
    });
    from.on("end", () => to.end());
    from.on("error", () => undefined);
    from.on("close", () => {
      this.#sockets.delete(from);
      // What a frozen path holds back stays there: the other end must not hear of this one's.
      if (!this.#frozen.has(direction)) to.destroy();
    });
    if (this.#frozen.has(direction)) from.pause();
  }
}
