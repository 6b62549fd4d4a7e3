/** An in-memory network: raw connections without sockets, real time or randomness. */
export { MemoryNetwork, type MemoryNetworkOptions, type MemoryNode } from "./memory-network.ts";
