import type { TLSSocket } from "node:tls";

/**
 * Destroys a TLS socket when it reports an error. Use it for every TLS connection, accepted or
 * dialled. After an unreadable record, Node only emits the error, continues to read, and buffers
 * everything that arrives. HTTP/2 does not always close the connection either: not after a GOAWAY,
 * and not if the client chose no protocol.
 */
export function destroyOnError(socket: TLSSocket): void {
  // The next tick lets other listeners see the error first.
  socket.on("error", () => process.nextTick(() => socket.destroy()));
}
