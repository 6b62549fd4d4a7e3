/** Opens many idle connections, as an attacker does to exhaust a listener (slowloris). */
import { connect as connectTcp, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { onTestFinished } from "vitest";

/** This exceeds the connection limit of every listener. A real attack has thousands. */
const connectionCount = Number(process.env["SPILLWAY_CROWD"] ?? 600);

/** Connections are opened in batches, because a handshake takes time at both ends. */
const batchSize = 50;

/** Connections to one port; they end with the test. */
export class IdleConnections {
  readonly size = connectionCount;
  readonly #open = new Set<Socket>();

  /** @param protocol with `tls`, the connections complete a handshake first. @default "tcp" */
  static async open(port: number, protocol: "tcp" | "tls" = "tcp"): Promise<IdleConnections> {
    const connections = new IdleConnections();
    onTestFinished(() => {
      connections.close();
    });
    for (let left = connectionCount; left > 0; left -= batchSize) {
      const batch = Array.from({ length: Math.min(left, batchSize) }, () =>
        connections.#dial(port, protocol),
      );
      await Promise.all(batch);
    }
    return connections;
  }

  /** The number of connections that are still open. */
  get openCount(): number {
    return this.#open.size;
  }

  /** Ends them. */
  close(): void {
    for (const socket of this.#open) socket.destroy();
  }

  async #dial(port: number, protocol: "tcp" | "tls"): Promise<void> {
    const address = { host: "127.0.0.1", port };
    const socket =
      protocol === "tcp"
        ? connectTcp(address)
        : connectTls({ ...address, rejectUnauthorized: false, ALPNProtocols: ["h2"] });
    this.#open.add(socket);
    socket.on("error", () => undefined);
    socket.on("close", () => this.#open.delete(socket));
    // A socket notices that its peer has closed only while it reads.
    socket.resume();
    await new Promise<void>((resolve) => {
      socket.once(protocol === "tcp" ? "connect" : "secureConnect", resolve);
      socket.once("close", () => {
        resolve();
      });
    });
  }
}
