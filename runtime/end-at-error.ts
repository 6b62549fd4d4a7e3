import type { TLSSocket } from "node:tls";

/**
 * For every connection with TLS, accepted or dialled. After a record that cannot be read, Node only
 * tells of the error. It reads on, and keeps all that comes in memory. HTTP/2 does not always end
 * the connection either: not after a GOAWAY, and not if the client chose no protocol.
 */
export function endAtError(socket: TLSSocket): void {
  // Other listeners hear of the error first.
  socket.on("error", () => process.nextTick(() => socket.destroy()));
}
