/**
 * Queues the connections of a unix socket when the limit is reached. Only trusted programs can open
 * the socket, so no connection is evicted in the middle of a call.
 *
 * A waiting connection is accepted but not read, which takes a file descriptor and little memory.
 * While any are waiting, responses ask clients to close their connections, and idle keep-alive
 * connections are closed once a second.
 *
 * A long poll waits for another program, and must not lock that program out. So once a second, the
 * connections of long polls are parked: they stay open and return their permits. Each takes about
 * 27 KB, so their number is limited too. Beyond that limit, long polls are made to respond.
 */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Timers } from "../../../runtime/index.ts";
import { Semaphore } from "../../../runtime/semaphore.ts";
import { apiLimits } from "../limits.ts";

const reclaimIntervalMs = 1_000;

/** For each connection, the functions that stop its long polls. */
const longPolls = new WeakMap<Socket, (() => void)[]>();

/**
 * Runs a wait for another program, during which the connection may be parked.
 * @param stop makes the call respond now. It is called if no more connections can be parked.
 */
export async function longPoll<T>(
  socket: Socket,
  wait: Promise<T>,
  stop: () => void = () => undefined,
): Promise<T> {
  const stops = longPolls.get(socket) ?? [];
  stops.push(stop);
  longPolls.set(socket, stops);
  try {
    return await wait;
  } finally {
    stops.splice(stops.indexOf(stop), 1);
  }
}

export interface ConnectionLimits {
  /** How many connections are served at once. */
  readonly permits: number;
  /** How many more may be open because they were parked. The limit may change. */
  readonly maxParked: () => number;
}

/** @param server must have all its `connection` listeners, and must not be listening yet. */
export function queueConnections(
  server: Server,
  { permits, maxParked }: ConnectionLimits,
  timers: Timers,
): void {
  const deadline = { maxWaitMs: apiLimits.waitMs, timers };
  const slots = new Semaphore({ permits, maxWaiting: apiLimits.waitingConnections, deadline });
  const handlers = server.listeners("connection");
  const waiting = new Set<Socket>();
  /** The connections that have a permit, each with the function that releases it. */
  const served = new Map<Socket, () => void>();
  const parked = new Set<Socket>();
  const reclaimPermits = (): void => {
    server.closeIdleConnections();
    const parkedLimit = maxParked();
    for (const [socket, release] of served) {
      const stops = [...(longPolls.get(socket) ?? [])];
      if (stops.length > 0 && parked.size < parkedLimit) {
        parked.add(socket);
        release();
      } else for (const stop of stops) stop();
    }
  };
  let cancelTimer: (() => void) | undefined;
  const scheduleReclaim = (): void => {
    if (waiting.size === 0 || cancelTimer !== undefined) return;
    cancelTimer = timers.after(reclaimIntervalMs, () => {
      cancelTimer = undefined;
      if (waiting.size > 0) reclaimPermits();
      scheduleReclaim();
    });
  };
  const serve = async (socket: Socket): Promise<void> => {
    waiting.delete(socket);
    if (!server.listening || socket.destroyed) return;
    for (const handler of handlers) handler.call(server, socket);
    await new Promise<void>((release) => {
      served.set(socket, release);
      socket.resume().once("close", () => {
        parked.delete(socket);
        release();
      });
    });
    served.delete(socket);
  };
  // `http.createServer` does not pass this option of `net.createServer` on.
  Object.assign(server, { pauseOnConnect: true });
  server.removeAllListeners("connection").on("connection", (socket: Socket) => {
    waiting.add(socket.on("error", () => undefined));
    void slots
      .run(() => serve(socket))
      .finally(() => {
        waiting.delete(socket);
        if (!parked.has(socket)) socket.destroy();
      });
    scheduleReclaim();
  });
  server.prependListener("request", (_request: IncomingMessage, response: ServerResponse) => {
    if (waiting.size > 0) response.setHeader("connection", "close");
  });
}
