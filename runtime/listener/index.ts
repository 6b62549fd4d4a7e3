/**
 * The guards of every listener of the sidecar, the operator and the discovery agent.
 *
 * Their attacker is a stranger: anybody who can reach the port, without a certificate or a token.
 * A stranger may use bandwidth and CPU, but must not end the process or keep others out.
 *
 * | a stranger                                     | the guard               |
 * |------------------------------------------------|-------------------------|
 * | holds many connections open                    | `admission.ts`          |
 * | shows certificates that take long to verify    | `handshake-throttle.ts` |
 * | sends data in tiny chunks or TLS records       | `read-scheduler.ts`     |
 * | pipelines requests, or resets them at once     | `request-limits.ts`     |
 *
 * Some guards need private fields of Node. `node-internals.ts` is the only file that reads them.
 * A guard checks its fields when it is installed, so a Node without them fails at start.
 */
import type { Server, Socket } from "node:net";
import { Server as TlsServer } from "node:tls";
import { endAtError } from "../end-at-error.ts";
import { type AdmissionOptions, ConnectionAdmission } from "./admission.ts";
import { HandshakeThrottle } from "./handshake-throttle.ts";
import { ReadScheduler } from "./read-scheduler.ts";
import { limitHttp2Requests, limitPipelining } from "./request-limits.ts";

export type { ConnectionAdmission, OtherEnd } from "./admission.ts";
export { maxRequests } from "./request-limits.ts";

/** What a listener serves, and its limits. */
export interface ListenerOptions extends AdmissionOptions {
  /**
   * With HTTP/1: how many requests of one connection may be without a response. One more closes
   * the connection. @default any number
   */
  readonly maxUnanswered?: number;
  /** It serves HTTP/2 to clients that need one request on each connection. @default false */
  readonly isHttp2?: boolean;
  /**
   * Anybody may send data, without a certificate, so all reads are scheduled. Not together with
   * `mayBegin`. @default only TLS handshakes are throttled
   */
  readonly isPublic?: boolean;
  /** With TLS: whose handshake is read at all. Other connections are closed. @default all */
  readonly mayBegin?: ((socket: Socket) => Promise<boolean>) | undefined;
}

/**
 * Installs the guards on a server.
 * @param server has its request handlers, and has not accepted a connection yet.
 * @returns its connections. The owner tells it which of them have proved to be honest.
 * @throws {RuntimeError} `NODE_UNSUPPORTED` if Node lacks a private field that a guard needs.
 */
export function guardListener(server: Server, options: ListenerOptions): ConnectionAdmission {
  const { isPublic = false, isHttp2 = false, maxUnanswered } = options;
  if (isPublic) new ReadScheduler(server);
  const connections = new ConnectionAdmission(server, options);
  if (server instanceof TlsServer) {
    server.on("secureConnection", endAtError);
    if (!isPublic) new HandshakeThrottle(server, options.mayBegin);
  }
  if (isHttp2) limitHttp2Requests(server);
  if (maxUnanswered !== undefined) {
    limitPipelining(server, maxUnanswered, (socket) => {
      connections.end(socket);
      socket.destroy();
    });
  }
  return connections;
}
