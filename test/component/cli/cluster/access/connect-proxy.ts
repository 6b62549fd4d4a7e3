/** An HTTP proxy on loopback that supports only CONNECT. */
import { createServer, type IncomingMessage, type Server } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import type { Duplex } from "node:stream";

/** The TLS, authentication and name resolution of the proxy. */
export interface ConnectProxyOptions {
  /** PEMs; plain HTTP when absent. */
  readonly tls?: { readonly certPem: string; readonly keyPem: string };
  /** The `USER:PASSWORD` that it requires. @default no authentication */
  readonly credentials?: string;
  /** Host names that it resolves to 127.0.0.1. @default none */
  readonly names?: readonly string[];
}

export class ConnectProxy {
  /** `HOST:PORT` of every connection that it made. */
  readonly tunnels: string[] = [];
  readonly #server: Server;
  readonly #options: ConnectProxyOptions;
  readonly #sockets = new Set<Duplex>();

  private constructor(server: Server, options: ConnectProxyOptions) {
    this.#server = server;
    this.#options = options;
    server.on("connect", (request, socket) => {
      this.#connect(request, socket);
    });
  }

  /** Starts a proxy. The caller must close it. */
  static async start(options: ConnectProxyOptions = {}): Promise<ConnectProxy> {
    const { tls } = options;
    const server =
      tls === undefined ? createServer() : createTlsServer({ cert: tls.certPem, key: tls.keyPem });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    return new ConnectProxy(server, options);
  }

  /** Where it listens. */
  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Cuts every connection and stops. */
  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #connect({ url = "", headers }: IncomingMessage, clientSocket: Duplex): void {
    this.#track(clientSocket);
    const { credentials, names = [] } = this.#options;
    const given = headers["proxy-authorization"] ?? "";
    if (
      credentials !== undefined &&
      given !== `Basic ${Buffer.from(credentials).toString("base64")}`
    ) {
      clientSocket.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
      return;
    }
    const { hostname, port } = new URL(`http://${url}`);
    const host = names.includes(hostname) ? "127.0.0.1" : hostname.replace(/^\[|\]$/g, "");
    const targetSocket = connect({ host, port: Number(port) });
    this.#track(targetSocket);
    targetSocket.once("connect", () => {
      this.tunnels.push(url);
      clientSocket.write("HTTP/1.1 200 Connection Established\r\n\r\n");
      clientSocket.pipe(targetSocket).pipe(clientSocket);
    });
    targetSocket.once("error", () => clientSocket.end("HTTP/1.1 502 Bad Gateway\r\n\r\n"));
  }

  #track(socket: Duplex): void {
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
    socket.on("error", () => undefined);
  }
}
