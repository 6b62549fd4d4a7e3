import type { Http2SecureServer, Http2Server, Http2Session } from "node:http2";
import type { Logger, Timers } from "../../runtime/index.ts";
import {
  type ConnectionAdmission,
  guardListener,
  type RemoteEnd,
} from "../../runtime/listener/index.ts";
import { controlLimits } from "./control-limits.ts";

export interface ControlConnectionsComponents {
  readonly timers: Timers;
  readonly log: Logger;
}

/**
 * Tracks and limits the connections of the control listener. A sidecar opens one connection for
 * each stream, so a connection without a stream is either still opening or unused.
 */
export class ControlConnections {
  readonly #open: ConnectionAdmission;
  /** The remote addresses of connections that have completed their handshake. */
  readonly #ends = new Map<Http2Session, RemoteEnd>();
  /** Connections by pod uid, oldest first. */
  readonly #ofPods = new Map<string, readonly Http2Session[]>();

  /** @param server Must already have its handlers, and must not be listening yet. */
  constructor(
    server: Http2SecureServer | Http2Server,
    { timers, log }: ControlConnectionsComponents,
  ) {
    this.#open = guardListener(server, {
      max: controlLimits.maxWithoutStream,
      isPublic: true,
      isHttp2: true,
      wait: { maxMs: controlLimits.withoutStreamMs, timers },
      onEvict: (why, { remoteAddress: address }) => {
        log.debug(
          { why, address },
          "closed a connection of a sidecar, because it opened no stream",
        );
      },
    });
    server.on("session", (connection: Http2Session) => {
      const { remoteAddress, remotePort } = connection.socket;
      this.#ends.set(connection, { remoteAddress, remotePort });
      connection.on("close", () => this.#ends.delete(connection));
      connection.on("error", (err) => {
        log.debug({ err }, "a connection of a sidecar failed");
      });
    });
  }

  /** The remote address, or "" if the connection is closed. */
  addressOf(connection: Http2Session | undefined): string {
    return this.#endOf(connection).remoteAddress ?? "";
  }

  /** Records that a request has arrived and is being authenticated. */
  asked(connection: Http2Session | undefined): void {
    this.#open.markUsed(this.#endOf(connection));
  }

  /**
   * Records that a pod's token was accepted on this connection. If the pod has too many
   * connections, the oldest are destroyed, because each can hold incomplete messages in memory.
   */
  proven(connection: Http2Session | undefined, podUid: string): void {
    const before = this.#ofPods.get(podUid) ?? [];
    if (connection === undefined || connection.destroyed || before.includes(connection)) return;
    const all = [...before, connection];
    this.#ofPods.set(podUid, all);
    connection.once("close", () => {
      const left = (this.#ofPods.get(podUid) ?? []).filter((it) => it !== connection);
      if (left.length === 0) this.#ofPods.delete(podUid);
      else this.#ofPods.set(podUid, left);
    });
    for (const old of all.slice(0, -controlLimits.maxConnectionsOfPod)) old.destroy();
  }

  /** Records that the stream of an authenticated pod has started. */
  attached(connection: Http2Session | undefined): void {
    this.#open.exempt(this.#endOf(connection));
  }

  /** Records that the stream has ended. Idempotent. */
  detached(connection: Http2Session | undefined): void {
    this.#open.release(this.#endOf(connection));
  }

  /** Closes each connection gracefully, after its streams have ended. */
  close(): void {
    for (const connection of this.#ends.keys()) connection.close();
  }

  /** Destroys all connections immediately. */
  cut(): void {
    this.#open.destroyAll();
  }

  #endOf(connection: Http2Session | undefined): RemoteEnd {
    return (connection && this.#ends.get(connection)) ?? {};
  }
}
