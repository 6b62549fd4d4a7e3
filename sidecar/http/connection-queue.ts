/**
 * Lets connections to a unix socket wait when the limit is reached. Only trusted programs can open
 * the socket, so none of their connections is closed in the middle of a call to make room.
 *
 * A waiting connection is accepted but not read, which costs a file descriptor and little memory.
 * While any wait, clients are asked to close their connections after the response, and idle
 * keep-alive connections are closed once a second.
 */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Timers } from "../../runtime/index.ts";
import { Semaphore } from "../../runtime/semaphore.ts";
import { apiLimits } from "./limits.ts";

const closeIdleEveryMs = 1_000;

/**
 * @param server has all its listeners for connections, and does not listen yet.
 * @param permits how many connections are served at once.
 */
export function queueConnections(server: Server, permits: number, timers: Timers): void {
  const deadline = { maxWaitMs: apiLimits.waitMs, timers };
  const slots = new Semaphore({ permits, maxWaiting: apiLimits.waitingConnections, deadline });
  const handlers = server.listeners("connection");
  const waiting = new Set<Socket>();
  let cancelTimer: (() => void) | undefined;
  const closeIdleLater = (): void => {
    if (waiting.size === 0 || cancelTimer !== undefined) return;
    cancelTimer = timers.after(closeIdleEveryMs, () => {
      cancelTimer = undefined;
      if (waiting.size > 0) server.closeIdleConnections();
      closeIdleLater();
    });
  };
  const serve = async (socket: Socket): Promise<void> => {
    waiting.delete(socket);
    if (!server.listening || socket.destroyed) return;
    for (const handler of handlers) handler.call(server, socket);
    await new Promise((resolve) => socket.resume().once("close", resolve));
  };
  // `http.createServer` does not pass this option of `net.createServer` on.
  Object.assign(server, { pauseOnConnect: true });
  server.removeAllListeners("connection").on("connection", (socket: Socket) => {
    waiting.add(socket.on("error", () => undefined));
    void slots
      .run(() => serve(socket))
      .finally(() => {
        waiting.delete(socket);
        socket.destroy();
      });
    closeIdleLater();
  });
  server.prependListener("request", (_request: IncomingMessage, response: ServerResponse) => {
    if (waiting.size > 0) response.setHeader("connection", "close");
  });
}
