/**
 * Chooses the connection to evict when there are too many. The newest one is always admitted,
 * because an honest client either finishes within milliseconds or authenticates. The victim comes
 * from the network with the most connections, so a flood from one host does not affect others.
 */
import { networkOf } from "../pure/client-network.ts";

/** The connections of one network, in eviction order. */
interface NetworkConnections<Connection> {
  /** The connections without a complete request so far, oldest first. */
  readonly unused: Set<Connection>;
  /** The others, least recently used first. */
  readonly used: Set<Connection>;
}

/** Counts connections by network. */
export class ConnectionTable<Connection> {
  readonly #max: number;
  readonly #networks = new Map<string, NetworkConnections<Connection>>();
  readonly #networkOf = new Map<Connection, string>();

  /** @param max 1 or more. */
  constructor(max: number) {
    this.#max = max;
  }

  get size(): number {
    return this.#networkOf.size;
  }

  has(connection: Connection): boolean {
    return this.#networkOf.has(connection);
  }

  /**
   * Adds a new connection. If the table is full, this walks all networks.
   * @param address IPv4 or IPv6, or empty.
   * @param ownAddress see `networkOf`.
   * @returns the evicted connection, which the caller must close.
   */
  add(connection: Connection, address: string, ownAddress = ""): Connection | undefined {
    const network = networkOf(address, ownAddress);
    const evicted = this.size < this.#max ? undefined : this.#chooseVictim(network);
    if (evicted !== undefined) this.remove(evicted);
    this.#networkOf.set(connection, network);
    this.#connectionsOf(network).unused.add(connection);
    return evicted;
  }

  /** Records a complete request, which moves the connection to the end of the eviction order. */
  markUsed(connection: Connection): void {
    const network = this.#networkOf.get(connection);
    if (network === undefined) return;
    const { unused, used } = this.#connectionsOf(network);
    unused.delete(connection);
    used.delete(connection);
    used.add(connection);
  }

  /** Removes a connection that has closed or no longer counts. Idempotent. */
  remove(connection: Connection): void {
    const network = this.#networkOf.get(connection);
    if (network === undefined) return;
    this.#networkOf.delete(connection);
    const { unused, used } = this.#connectionsOf(network);
    unused.delete(connection);
    used.delete(connection);
    if (unused.size + used.size === 0) this.#networks.delete(network);
  }

  #connectionsOf(network: string): NetworkConnections<Connection> {
    const connections = this.#networks.get(network) ?? { unused: new Set(), used: new Set() };
    this.#networks.set(network, connections);
    return connections;
  }

  /** Picks from the largest network, counting the new connection of the network `opening`. */
  #chooseVictim(opening: string): Connection | undefined {
    let largest: NetworkConnections<Connection> | undefined;
    let maxWeight = 0;
    for (const [network, connections] of this.#networks) {
      const { unused, used } = connections;
      // In a tie, prefer a network with an unused connection.
      const tie = unused.size > 0 ? 0.5 : 0;
      const weight = unused.size + used.size + (network === opening ? 1 : 0) + tie;
      if (weight <= maxWeight) continue;
      largest = connections;
      maxWeight = weight;
    }
    if (largest === undefined) return undefined;
    const [first] = largest.unused.size > 0 ? largest.unused : largest.used;
    return first;
  }
}
