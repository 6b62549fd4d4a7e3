/**
 * Chooses the connection to evict when there are too many. The newest one is always admitted,
 * because an honest client is there for milliseconds, or authenticates. The network with the most
 * connections loses one for it, so that many connections from one host take nothing from others.
 */
import { networkOf } from "../pure/client-network.ts";

/** Connections of one network, each in the order in which they may go. */
interface Held<Connection> {
  /** No whole request has come over them yet. */
  readonly unused: Set<Connection>;
  /** One has; used longest ago first. */
  readonly used: Set<Connection>;
}

/** Keeps count of connections, by network. */
export class ConnectionTable<Connection> {
  readonly #max: number;
  readonly #networks = new Map<string, Held<Connection>>();
  readonly #networkOf = new Map<Connection, string>();

  /** @param max 1 or more. */
  constructor(max: number) {
    this.#max = max;
  }

  /** Connections that are there. */
  get size(): number {
    return this.#networkOf.size;
  }

  has(connection: Connection): boolean {
    return this.#networkOf.has(connection);
  }

  /**
   * One more is there; it was not before.
   * @param address IPv4 or IPv6; empty where there is none.
   * @param ownAddress see `networkOf`.
   * @returns the one to end for it: it is out of the table already.
   * Cost: only where the table is full, a walk of the networks.
   */
  opened(connection: Connection, address: string, ownAddress = ""): Connection | undefined {
    const network = networkOf(address, ownAddress);
    const gives = this.size < this.#max ? undefined : this.#firstToGo(network);
    if (gives !== undefined) this.closed(gives);
    this.#networkOf.set(connection, network);
    this.#heldBy(network).unused.add(connection);
    return gives;
  }

  /** A whole request came over it: others of its network go before it. */
  used(connection: Connection): void {
    const network = this.#networkOf.get(connection);
    if (network === undefined) return;
    const { unused, used } = this.#heldBy(network);
    unused.delete(connection);
    used.delete(connection);
    used.add(connection);
  }

  /** It is over, or does not count any more. Extra calls are harmless. */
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

  /** Of the network that has the most, once the new connection of `opening` is there. */
  #firstToGo(opening: string): Connection | undefined {
    let largest: Held<Connection> | undefined;
    let most = 0;
    for (const [network, held] of this.#networks) {
      const { unused, used } = held;
      // Of several that have as many, one with an unused connection.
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
