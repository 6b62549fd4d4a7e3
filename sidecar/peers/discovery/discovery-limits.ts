export const discoveryLimits = {
  /** The size of a packet with its MAC. It fits common MTUs, with space for tunnel headers. */
  packetBytes: 1_200,
  /** Each packet holds at least 4 demands, so 1,000 demands fit. */
  packetsPerRound: 256,
  demandsPerNode: 1_000,
  addressesPerNode: 8,
  /** The length of an address: an IPv6 address with its zone, or a host name. */
  addressLength: 64,
  /** The length of a cluster, namespace, node or demand name. */
  nameLength: 63,
  /** The longest TTL of an announcement. */
  ttlMs: 600_000,
  /** The number of nodes in the neighbour list, and of senders with a replay window. */
  nodes: 4_096,
} as const;
