/**
 * Checks that a loopback connection was accepted by a program of this user. On a shared machine,
 * any user can listen on the port of a program that has not started yet, and would get its jobs.
 */
import type { Socket } from "node:net";
import { socketLookup, tcpState } from "../../../../runtime/loopback-sockets.ts";

/** @param connection a connection to 127.0.0.1 that has just been established. */
export async function isAcceptedByOwnUser(
  connection: Pick<Socket, "remotePort" | "localPort">,
): Promise<boolean> {
  const { remotePort, localPort } = connection;
  if (!remotePort || !localPort) return false;
  const find = await socketLookup(localPort, remotePort);
  // The listener is looked up first: a connection that waits afterwards is in this one's backlog.
  const listener = find(remotePort, 0);
  const end = find(remotePort, localPort);
  const isWaiting = end?.state === tcpState.established || end?.state === tcpState.synReceived;
  const owner = end?.owner ?? (isWaiting ? listener?.owner : undefined);
  return owner !== undefined && owner === process.getuid?.();
}
