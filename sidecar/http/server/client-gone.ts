import type { FastifyReply } from "fastify";
import type { Socket } from "node:net";

/** Calls `onGone` once if the client disconnects before its response has been sent. */
export function onClientGone({ raw }: FastifyReply, onGone: () => void): void {
  let isSent = false;
  raw.on("finish", () => {
    isSent = true;
  });
  raw.on("close", () => {
    if (!isSent) onGone();
  });
}

/** For each connection, a controller whose call has ended without aborting it. */
const spareControllers = new WeakMap<Socket, AbortController | undefined>();

/**
 * Lends a controller that aborts when the client disconnects before its response has been sent.
 * Creating a signal takes microseconds, so all waits of a call share one, and the connection's next
 * call reuses it. It must not be used after the response.
 */
export function untilClientGone(reply: FastifyReply): AbortController {
  const { socket } = reply.request.raw;
  const controller = spareControllers.get(socket) ?? new AbortController();
  spareControllers.set(socket, undefined);
  onClientGone(reply, () => controller.abort());
  reply.raw.on("finish", () => {
    if (!controller.signal.aborted) spareControllers.set(socket, controller);
  });
  return controller;
}

interface LastResponse {
  /**
   * The socket's count when the response was sent. A higher one means that another request came.
   */
  readonly bytesRead: number;
  readonly onUnread: () => void;
}

/**
 * Detects responses that were sent but not read. The kernel resets a connection if the client
 * closes it with unread bytes, whereas a client that has read everything closes it without an
 * error.
 */
export class UnreadResponses {
  readonly #last = new WeakMap<Socket, LastResponse>();

  /**
   * Call this when a response has been sent.
   * @param onUnread called if the client resets the connection before its next request.
   */
  watch(socket: Socket, onUnread: () => void): void {
    if (!this.#last.has(socket)) {
      socket.once("error", (error) => {
        const last = this.#last.get(socket);
        const reset = "code" in error && error.code === "ECONNRESET";
        if (reset && last?.bytesRead === socket.bytesRead) last.onUnread();
      });
    }
    this.#last.set(socket, { bytesRead: socket.bytesRead, onUnread });
  }
}
