/**
 * Chooses the connection to evict when there are too many. The newest one is always admitted,
 * because an honest client either finishes within milliseconds or authenticates. The victim comes
 * from the network with the most connections, so a flood from one host does not affect others.
 */
import { networkOf } from "../pure/client-network.ts";

/** The connections of one network, in eviction order. */
interface Held<Connection> {
  /** Those without a complete request so far, oldest first. */
  readonly unused: Set<Connection>;
  /** The others, least recently used first. */
  readonly used: Set<Connection>;
}

/** Counts connections by network. */
export class ConnectionTable<Connection> {
  readonly #max: number;
  readonly #networks = new Map<string, Held<Connection>>();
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
  opened(connection: Connection, address: string, ownAddress = ""): Connection | undefined {
    const network = networkOf(address, ownAddress);
    const gives = this.size < this.#max ? undefined : this.#firstToGo(network);
    if (gives !== undefined) this.closed(gives);
    this.#networkOf.set(connection, network);
    this.#heldBy(network).unused.add(connection);
    return gives;
  }

  /** Records a complete request, which moves the connection to the end of the eviction order. */
  used(connection: Connection): void {
    const network = this.#networkOf.get(connection);
    if (network === undefined) return;
    const { unused, used } = this.#heldBy(network);
    unused.delete(connection);
    used.delete(connection);
    used.add(connection);
  }

  /** Removes a connection that has closed or no longer counts. Idempotent. */
  closed(connection: Connection): void {
    const network = this.#networkOf.get(connection);
    if (network === undefined) return;
    this.#networkOf.delete(connection);
    const { unused, used } = this.#heldBy(network);
    unused.delete(connection);
    used.delete(connection);
    if (unused.size + used.size === 0) this.#networks.delete(network);
  }

  #heldBy(network: string): Held<Connection> {
    const held = this.#networks.get(network) ?? { unused: new Set(), used: new Set() };
    this.#networks.set(network, held);
    return held;
  }

  /** Picks from the largest network, counting the new connection of the network `opening`. */
  #firstToGo(opening: string): Connection | undefined {
    let largest: Held<Connection> | undefined;
    let most = 0;
    for (const [network, held] of this.#networks) {
      const { unused, used } = held;
      // In a tie, prefer a network with an unused connection.
      const tie = unused.size > 0 ? 0.5 : 0;
      const weight = unused.size + used.size + (network === opening ? 1 : 0) + tie;
      if (weight <= most) continue;
      largest = held;
      most = weight;
    }
    if (largest === undefined) return undefined;
    const [first] = largest.unused.size > 0 ? largest.unused : largest.used;
    return first;
  }
}
