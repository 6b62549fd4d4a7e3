import { chmodSync, lstatSync, unlinkSync } from "node:fs";
import { connect } from "node:net";
import type { FastifyInstance } from "fastify";
import { ApiError } from "../problems/api-error.ts";
import { queueConnections } from "./connection-queue.ts";
import { apiLimits } from "../limits.ts";
import type { Timers } from "../../../runtime/index.ts";
import { errorMessage } from "../../../runtime/error-message.ts";
import { memoryLimitBytes } from "../../../runtime/process/memory-limit.ts";

/** Linux's `sun_path` holds 108 bytes, including the terminating zero. */
const maxSocketPathBytes = 107;

/**
 * Listens on a unix socket. A stale socket file is replaced.
 * @param mode the file's permissions. Write permission allows a process to connect.
 * @throws {ApiError} `LISTEN_FAILED`, with the path and the cause.
 */
export async function listenOnSocket(
  app: FastifyInstance,
  socketPath: string,
  mode: 0o600 | 0o660,
  timers: Timers,
): Promise<void> {
  await freeSocketPath(socketPath);
  const maxParked = () => Math.floor(memoryLimitBytes() / apiLimits.memoryPerParkedConnectionBytes);
  queueConnections(app.server, { permits: apiLimits.connections, maxParked }, timers);
  try {
    // On a unix socket, a client that finds the backlog full gets EAGAIN instead of waiting.
    await app.listen({ path: socketPath, backlog: apiLimits.waitingConnections });
    // Until now, the umask allowed only the owner to connect.
    chmodSync(socketPath, mode);
  } catch (cause) {
    const reason = errorMessage(cause);
    throw new ApiError("LISTEN_FAILED", `cannot listen on ${socketPath}: ${reason}`, { cause });
  }
}

/**
 * Removes a stale socket file.
 * @throws {ApiError} if the path is too long, or if another process is listening on it.
 */
export async function freeSocketPath(socketPath: string): Promise<void> {
  const pathBytes = Buffer.byteLength(socketPath);
  if (pathBytes > maxSocketPathBytes) {
    const sizes = `${String(pathBytes)} bytes; at most ${String(maxSocketPathBytes)}`;
    throw new ApiError("LISTEN_FAILED", `the socket path ${socketPath} has ${sizes}`);
  }
  const stat = lstatSync(socketPath, { throwIfNoEntry: false });
  if (stat === undefined) return;
  if (!stat.isSocket()) {
    throw new ApiError("LISTEN_FAILED", `${socketPath} exists and is not a socket`);
  }
  if (await isListening(socketPath)) {
    throw new ApiError("LISTEN_FAILED", `another process listens on ${socketPath}`);
  }
  unlinkSync(socketPath);
}

function isListening(socketPath: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(socketPath);
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", () => {
      resolve(false);
    });
  });
}
