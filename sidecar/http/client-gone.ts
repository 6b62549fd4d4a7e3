import type { FastifyReply } from "fastify";
import type { Socket } from "node:net";

/** Calls `onGone` once if the client goes away before its response has been sent. */
export function onClientGone({ raw }: FastifyReply, onGone: () => void): void {
  let isSent = false;
  raw.on("finish", () => {
    isSent = true;
  });
  raw.on("close", () => {
    if (!isSent) onGone();
  });
}

/**
 * Creates the controller for the waits of a call. It aborts when the client goes away before its
 * response has been sent. A signal takes microseconds to make, so one serves all waits of a call.
 */
export function untilClientGone(reply: FastifyReply): AbortController {
  const controller = new AbortController();
  onClientGone(reply, () => controller.abort());
  return controller;
}

interface LastAnswer {
  /** Received when the answer was out; more means that a later request came. */
  readonly bytesRead: number;
  readonly onUnread: () => void;
}

/**
 * Finds answers that were sent but not read. The kernel resets a connection when its client closes
 * it with bytes left to read; a client that has read everything ends it without an error.
 */
export class UnreadAnswers {
  readonly #last = new WeakMap<Socket, LastAnswer>();

  /**
   * Call it when an answer is out.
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
