/**
 * How the listeners of the sidecar, the operator and the discovery agent admit connections and
 * requests.
 *
 * **The attacker** is an unauthenticated client: anybody who can reach the port. Such a client may
 * use bandwidth and CPU, but must not crash the process or lock others out.
 *
 * **A connection** passes these guards, in order:
 * - *Admission* (admission.ts) counts it from the moment it is accepted. A full listener never
 *   refuses the newcomer. It evicts a connection of the network that has the most, unused ones
 *   first (connection-table.ts). With `wait`, a connection is also closed at a deadline.
 * - *Reading.* On a public listener, all reads go through a fair queue with a time slice for each
 *   tick, against data in tiny chunks or TLS records (read-scheduler.ts). Other TLS listeners
 *   throttle only the handshakes, against certificates that are slow to verify
 *   (handshake-throttle.ts). Both serve client networks round robin.
 * - *Requests* (request-limits.ts). A connection is closed if it pipelines too many HTTP/1
 *   requests, or opens too many HTTP/2 streams.
 *
 * **The listener's owner** reports what it learns about a client. `markUsed` records a valid
 * request, which delays eviction. `exempt` takes an authenticated connection out of the count and
 * cancels its deadline, so the owner must limit those itself. `release` undoes that.
 *
 * Some guards need private fields of Node, and only node-internals.ts reads them. A guard checks
 * its fields when it is installed, so an incompatible Node fails at start.
 */
import type { Server, Socket } from "node:net";
import { Server as TlsServer } from "node:tls";
import { destroyOnError } from "../destroy-on-error.ts";
import { type AdmissionOptions, ConnectionAdmission } from "./admission.ts";
import { HandshakeThrottle } from "./handshake-throttle.ts";
import { ReadScheduler } from "./read-scheduler.ts";
import { limitHttp2Requests, limitPipelining } from "./request-limits.ts";

export type { ConnectionAdmission, RemoteEnd } from "./admission.ts";
export { maxRequests } from "./request-limits.ts";

/** The protocol and the limits of a listener. */
export interface ListenerOptions extends AdmissionOptions {
  /**
   * For HTTP/1: the limit on one connection's requests in flight. One more closes the connection.
   * @default no limit
   */
  readonly maxInFlight?: number;
  /**
   * Whether it serves HTTP/2 to clients that need one request on each connection. @default false
   */
  readonly isHttp2?: boolean;
  /**
   * Whether clients without a certificate may send data. All reads are then scheduled. Cannot be
   * combined with `mayBegin`. @default only TLS handshakes are throttled
   */
  readonly isPublic?: boolean;
  /**
   * For TLS: decides whether a handshake is read. If not, the connection is closed. @default all
   * are
   */
  readonly mayBegin?: ((socket: Socket) => Promise<boolean>) | undefined;
}

/**
 * Installs the guards on a server.
 * @param server must have its request handlers, and must not have accepted a connection yet.
 * @returns the admission control, to which the caller reports authenticated connections.
 * @throws {RuntimeError} `NODE_UNSUPPORTED` if Node lacks a private field that a guard needs.
 */
export function guardListener(server: Server, options: ListenerOptions): ConnectionAdmission {
  const { isPublic = false, isHttp2 = false, maxInFlight } = options;
  if (isPublic) new ReadScheduler(server);
  const connections = new ConnectionAdmission(server, options);
  if (server instanceof TlsServer) {
    server.on("secureConnection", destroyOnError);
    if (!isPublic) new HandshakeThrottle(server, options.mayBegin);
  }
  if (isHttp2) limitHttp2Requests(server);
  if (maxInFlight !== undefined) {
    limitPipelining(server, maxInFlight, (socket) => {
      connections.close(socket);
      socket.destroy();
    });
  }
  return connections;
}
