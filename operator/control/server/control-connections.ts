import type { Http2SecureServer, Http2Server, Http2Session } from "node:http2";
import type { Logger, Timers } from "../../../runtime/index.ts";
import {
  type ConnectionAdmission,
  guardListener,
  type RemoteEnd,
} from "../../../runtime/listener/index.ts";
import { controlLimits } from "../control-limits.ts";

export interface ControlConnectionsComponents {
  readonly timers: Timers;
  readonly log: Logger;
}

/**
 * Tracks and limits the connections of the control listener. A sidecar opens one connection for
 * each stream, so a connection without a stream is either still opening or unused.
 */
export class ControlConnections {
  readonly #admission: ConnectionAdmission;
  /** The remote addresses of connections that have completed their handshake. */
  readonly #remotes = new Map<Http2Session, RemoteEnd>();
  /** Connections by pod uid, oldest first. */
  readonly #byPod = new Map<string, readonly Http2Session[]>();

  /** @param server Must already have its handlers, and must not be listening yet. */
  constructor(
    server: Http2SecureServer | Http2Server,
    { timers, log }: ControlConnectionsComponents,
  ) {
    this.#admission = guardListener(server, {
      max: controlLimits.maxConnectionsWithoutStream,
      isPublic: true,
      isHttp2: true,
      wait: { maxMs: controlLimits.withoutStreamTimeoutMs, timers },
      onEvict: (why, { remoteAddress: address }) => {
        log.debug(
          { why, address },
          "closed a connection of a sidecar, because it opened no stream",
        );
      },
    });
    server.on("session", (connection: Http2Session) => {
      const { remoteAddress, remotePort } = connection.socket;
      this.#remotes.set(connection, { remoteAddress, remotePort });
      connection.on("close", () => this.#remotes.delete(connection));
      connection.on("error", (err) => {
        log.debug({ err }, "a connection of a sidecar failed");
      });
    });
  }

  /** The remote address, or "" if the connection is closed. */
  addressOf(connection: Http2Session | undefined): string {
    return this.#remoteOf(connection).remoteAddress ?? "";
  }

  /** Records that a request has arrived and is being authenticated. */
  requestReceived(connection: Http2Session | undefined): void {
    this.#admission.markUsed(this.#remoteOf(connection));
  }

  /**
   * Records that a pod's token was accepted on this connection. If the pod has too many
   * connections, the oldest are destroyed, because each can hold incomplete messages in memory.
   */
  authenticated(connection: Http2Session | undefined, podUid: string): void {
    const before = this.#byPod.get(podUid) ?? [];
    if (connection === undefined || connection.destroyed || before.includes(connection)) return;
    const all = [...before, connection];
    this.#byPod.set(podUid, all);
    connection.once("close", () => {
      const remaining = (this.#byPod.get(podUid) ?? []).filter((it) => it !== connection);
      if (remaining.length === 0) this.#byPod.delete(podUid);
      else this.#byPod.set(podUid, remaining);
    });
    for (const old of all.slice(0, -controlLimits.maxConnectionsPerPod)) old.destroy();
  }

  /** Records that the stream of an authenticated pod has started. */
  attached(connection: Http2Session | undefined): void {
    this.#admission.exempt(this.#remoteOf(connection));
  }

  /** Records that the stream has ended. Idempotent. */
  detached(connection: Http2Session | undefined): void {
    this.#admission.release(this.#remoteOf(connection));
  }

  /** Closes each connection gracefully, after its streams have ended. */
  close(): void {
    for (const connection of this.#remotes.keys()) connection.close();
  }

  /** Destroys all connections immediately. */
  destroy(): void {
    this.#admission.destroyAll();
  }

  #remoteOf(connection: Http2Session | undefined): RemoteEnd {
    return (connection && this.#remotes.get(connection)) ?? {};
  }
}
