/**
 * Reserves the UDP port for a run's multicast discovery until the run ends. Otherwise another user
 * of the machine could bind it exclusively, and the sidecars would not find each other.
 */
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";

/** A port that is bound with SO_REUSEADDR: others can share it, but cannot take it. */
export interface DiscoveryPort {
  readonly port: number;
  close(): void;
}

/** The sidecars' default. */
const defaultPort = 7_077;
const group = "239.255.77.77";
const { first, count } = { first: 20_000, count: 10_000 };
const tries = 20;

/**
 * Tries the default port, then random ports of a range, and finally lets the system choose.
 * @param random Returns a number from 0 to 1.
 * @throws The system's error if no port is available.
 */
export async function reserveDiscoveryPort(random: () => number): Promise<DiscoveryPort> {
  for (let left = tries; ; left -= 1) {
    const fallbackPort = left === 0 ? 0 : first + Math.floor(random() * count);
    const socket = createSocket({ type: "udp4", reuseAddr: true });
    try {
      await bind(socket, left === tries ? defaultPort : fallbackPort);
      return { port: socket.address().port, close: () => socket.close() };
    } catch (error) {
      socket.close();
      if (left === 0) throw error;
    }
  }
}

async function bind(socket: Socket, port: number): Promise<void> {
  const listening = once(socket, "listening");
  socket.bind({ address: group, port, exclusive: true });
  await listening;
  // This socket joins no group, so it receives nothing.
  socket.unref();
}
