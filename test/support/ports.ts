/**
 * Ports for listeners that cannot listen on port 0 and report their port.
 *
 * A reservation is a UDP socket on 127.0.0.1 with the port's number. The kernel gives it to only
 * one process and frees it when that process ends. The TCP port stays available, and so does the
 * UDP port of a multicast group.
 */
import { createSocket } from "node:dgram";
import { type EventEmitter, once } from "node:events";
import { createServer } from "node:net";

/** `spillway up` gives the ports above a program's port to its other replicas. */
export const portsPerBlock = 8;

/** The blocks end below Spillway's default ports, and far below the kernel's ephemeral ports. */
const firstPort = 12_000;
const blockCount = 625;

/** Processes begin at different blocks, so that a port is seldom reused soon after its release. */
let nextBlock = process.pid % blockCount;

/**
 * Reserves a block of ports until this process ends. Nobody listens on them until the caller does.
 * @returns The first port of the block.
 */
export async function reservePort(): Promise<number> {
  for (let tries = 0; tries < blockCount; tries += 1) {
    const port = firstPort + nextBlock * portsPerBlock;
    nextBlock = (nextBlock + 1) % blockCount;
    const lock = createSocket("udp4").unref();
    lock.bind({ address: "127.0.0.1", port, exclusive: true });
    if ((await binds(lock)) && (await isBlockUnused(port))) return port;
    lock.close();
  }
  throw new Error(`all ${blockCount} blocks of ports from ${firstPort} on are in use`);
}

/** Programs other than tests take no lock. */
async function isBlockUnused(first: number): Promise<boolean> {
  for (let port = first; port < first + portsPerBlock; port += 1) {
    const server = createServer().listen(port, "127.0.0.1");
    if (!(await binds(server))) return false;
    await once(server.close(), "close");
  }
  return true;
}

async function binds(socket: EventEmitter): Promise<boolean> {
  try {
    await once(socket, "listening");
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EADDRINUSE") return false;
    throw error;
  }
}
