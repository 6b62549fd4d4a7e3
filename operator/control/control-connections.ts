/** The connections of the control listener: where they come from, which may stay, how they end. */
import type { Http2SecureServer, Http2Server, Http2Session } from "node:http2";
import type { Logger, Timers } from "../../runtime/index.ts";
import {
  type ConnectionAdmission,
  guardListener,
  type RemoteEnd,
} from "../../runtime/listener/index.ts";
import { controlLimits } from "./control-limits.ts";

/** What the connections are watched with. */
export interface ControlConnectionsComponents {
  readonly timers: Timers;
  readonly log: Logger;
}

/**
 * A sidecar has one connection for each stream. So one without a stream is at its opening, or
 * nobody needs it.
 */
export class ControlConnections {
  readonly #open: ConnectionAdmission;
  /** Of those past their handshake. */
  readonly #ends = new Map<Http2Session, RemoteEnd>();
  /** By uid of the pod, the newest last. */
  readonly #ofPods = new Map<string, readonly Http2Session[]>();

  /** @param server has its handlers, and is not listening yet. */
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

  /** Address of the other end; empty when the connection is gone. */
  addressOf(connection: Http2Session | undefined): string {
    return this.#endOf(connection).remoteAddress ?? "";
  }

  /** A request came over it, and is being judged. */
  asked(connection: Http2Session | undefined): void {
    this.#open.markUsed(this.#endOf(connection));
  }

  /**
   * The token of a pod was accepted on it. If the pod has too many, the oldest end: each can hold
   * messages that never become whole.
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

  /** A stream of a proven pod begins. */
  attached(connection: Http2Session | undefined): void {
    this.#open.exempt(this.#endOf(connection));
  }

  /** The stream is over. Extra calls are harmless. */
  detached(connection: Http2Session | undefined): void {
    this.#open.release(this.#endOf(connection));
  }

  /** Each ends after the streams that it has. */
  close(): void {
    for (const connection of this.#ends.keys()) connection.close();
  }

  /** Ends all of them now. */
  cut(): void {
    this.#open.destroyAll();
  }

  #endOf(connection: Http2Session | undefined): RemoteEnd {
    return (connection && this.#ends.get(connection)) ?? {};
  }
}
