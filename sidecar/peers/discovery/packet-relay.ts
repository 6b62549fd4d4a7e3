/**
 * The discovery agent's decisions. What a sidecar hands in is sent to the network and to the other
 * sidecars of its namespace. What the network sends is given to the sidecars of the namespace that
 * the packet names: no namespace hears of another.
 *
 * What is heard is never called out again, so no packet goes in a circle. A connection that hands
 * in more than its rate loses what is too much and is not read for as long as it takes: its own
 * sender is held back, and nobody else pays. The network has a rate for each namespace: whoever
 * can send to the group can use up that of one, and no other hears less.
 */
import { assertNever, type NodeId } from "../../../runtime/pure/ports.ts";
import { TokenBucket } from "../../../runtime/pure/token-bucket.ts";
import { discoveryLimits } from "./discovery-limits.ts";

/** Bounds of an agent; each is in docs/limits.md. */
export const relayLimits = {
  /** Sidecars connected at once; a machine runs some hundred pods at most. */
  connections: 512,
  /** Packets taken of one connection on average: a sidecar announces itself every 5 s. */
  packetsPerSecond: 50,
  /** … and at once: a round of 1,000 demands has 256. */
  packetBurst: 300,
  /** Packets of the network that are passed on to a namespace, on average … */
  heardPerSecond: 2_000,
  /** … and at once: 1,000 nodes that start together announce themselves twice. */
  heardBurst: 4_000,
  /** A connection that hands in nothing for so long is cut: twelve announcements were missed. */
  idleMs: 60_000,
  /** Each connection hears a sign of life this often. */
  signOfLifeMs: 10_000,
} as const;

/** Number of a connection, given by who holds the sockets; never used twice. */
export type ConnectionId = number;

/** Why a connection is ended. The order is of no meaning. */
export const cutReasons = [
  /** The agent has as many as it may. */
  "TOO_MANY_CONNECTIONS",
  /** The same sidecar connected again: the older connection is half open. */
  "SUPERSEDED",
  /** It handed in a packet of no bytes, or of more than a packet may have. */
  "PACKET_SIZE",
  /** It handed in nothing for a minute. */
  "IDLE",
] as const;

/** One reason of the closed list. */
export type CutReason = (typeof cutReasons)[number];

/** Everything the relay may be told. */
export type RelayInput =
  /** A sidecar proved by its certificate who it is. */
  | {
      readonly type: "opened";
      readonly connection: ConnectionId;
      readonly nodeId: NodeId;
      readonly namespace: string;
    }
  /** It handed in a packet. */
  | { readonly type: "packet"; readonly connection: ConnectionId; readonly bytes: Uint8Array }
  | { readonly type: "closed"; readonly connection: ConnectionId }
  /** A packet came from the network. @param namespace as the packet says, unproven. */
  | { readonly type: "heard"; readonly namespace: string; readonly bytes: Uint8Array };

/** Everything it asks the outside to do. */
export type RelayEffect =
  /** Send it to the group on every interface. */
  | { readonly type: "multicast"; readonly bytes: Uint8Array }
  /** Give it to these connections. */
  | {
      readonly type: "deliver";
      readonly connections: readonly ConnectionId[];
      readonly bytes: Uint8Array;
    }
  /** Say that the agent lives. */
  | { readonly type: "signOfLife"; readonly connections: readonly ConnectionId[] }
  /** Read nothing of it for a while. */
  | { readonly type: "pause"; readonly connection: ConnectionId; readonly forMs: number }
  /** End it; `closed` is not expected (one is harmless). */
  | { readonly type: "cut"; readonly connection: ConnectionId; readonly reason: CutReason }
  /** A packet was more than the rate allows. */
  | { readonly type: "dropped"; readonly from: "sidecar" | "network" };

interface Connection {
  readonly nodeId: NodeId;
  readonly namespace: string;
  readonly rate: TokenBucket;
  /** For what the network sends; shared by all of the namespace. */
  readonly heardRate: TokenBucket;
  heardAtMs: number;
}

/** Passes packets on. */
export class PacketRelay {
  readonly #connections = new Map<ConnectionId, Connection>();
  #signDueMs = Infinity;
  /** Lower bound of all ends by idleness: exact after `advance`, early at most. */
  #idleDueMs = Infinity;

  /** Connections now. */
  get size(): number {
    return this.#connections.size;
  }

  /** Takes one input. */
  handle(input: RelayInput, nowMs: number): RelayEffect[] {
    switch (input.type) {
      case "opened":
        return this.#opened(input, nowMs);
      case "packet":
        return this.#packet(input.connection, input.bytes, nowMs);
      case "closed":
        this.#connections.delete(input.connection);
        return [];
      case "heard":
        return this.#heard(input, nowMs);
      default:
        return assertNever(input);
    }
  }

  /** When `advance` is due; Infinity without connections. */
  nextDeadlineMs(): number {
    return this.#connections.size === 0 ? Infinity : Math.min(this.#signDueMs, this.#idleDueMs);
  }

  /** Does what is due; extra calls are harmless. Cost: a walk when something is. */
  advance(nowMs: number): RelayEffect[] {
    const effects: RelayEffect[] = [];
    if (nowMs >= this.#idleDueMs) effects.push(...this.#cutIdle(nowMs));
    if (nowMs >= this.#signDueMs) {
      this.#signDueMs = nowMs + relayLimits.signOfLifeMs;
      const connections = [...this.#connections.keys()];
      if (connections.length > 0) effects.push({ type: "signOfLife", connections });
    }
    return effects;
  }

  #opened(
    { connection, nodeId, namespace }: Extract<RelayInput, { type: "opened" }>,
    nowMs: number,
  ): RelayEffect[] {
    const older = [...this.#connections].filter(
      ([, known]) => known.nodeId === nodeId && known.namespace === namespace,
    );
    const effects = older.map(([id]) => this.#cut(id, "SUPERSEDED"));
    if (this.#connections.size >= relayLimits.connections) {
      return [...effects, { type: "cut", connection, reason: "TOO_MANY_CONNECTIONS" }];
    }
    const { idleMs, signOfLifeMs } = relayLimits;
    // Who connects again may not say more for it.
    const [[, { rate }] = [0, { rate: newRate() }]] = older;
    const heardRate = this.#heardRateOf(namespace) ?? newHeardRate();
    if (this.#connections.size === 0) this.#signDueMs = nowMs + signOfLifeMs;
    const opened = { nodeId, namespace, rate, heardRate, heardAtMs: nowMs };
    this.#connections.set(connection, opened);
    this.#idleDueMs = Math.min(this.#idleDueMs, nowMs + idleMs);
    return effects;
  }

  #packet(id: ConnectionId, bytes: Uint8Array, nowMs: number): RelayEffect[] {
    const connection = this.#connections.get(id);
    if (connection === undefined) return [];
    connection.heardAtMs = nowMs;
    if (!isPacket(bytes)) return [this.#cut(id, "PACKET_SIZE")];
    const turn = connection.rate.take(nowMs);
    if (!turn.ok) {
      return [
        { type: "dropped", from: "sidecar" },
        { type: "pause", connection: id, forMs: turn.retryAfterMs },
      ];
    }
    // Others of the same namespace only: to the rest it would be one more packet to refuse.
    const connections = this.#inNamespace(connection.namespace).filter((other) => other !== id);
    const multicast = { type: "multicast", bytes } as const;
    return connections.length === 0
      ? [multicast]
      : [multicast, { type: "deliver", connections, bytes }];
  }

  #heard(
    { namespace, bytes }: Extract<RelayInput, { type: "heard" }>,
    nowMs: number,
  ): RelayEffect[] {
    const rate = this.#heardRateOf(namespace);
    if (rate === undefined || !isPacket(bytes)) return [];
    if (!rate.take(nowMs).ok) return [{ type: "dropped", from: "network" }];
    return [{ type: "deliver", connections: this.#inNamespace(namespace), bytes }];
  }

  /** @returns undefined when no sidecar of the namespace is connected. */
  #heardRateOf(namespace: string): TokenBucket | undefined {
    for (const connection of this.#connections.values()) {
      if (connection.namespace === namespace) return connection.heardRate;
    }
    return undefined;
  }

  #inNamespace(namespace: string): ConnectionId[] {
    return [...this.#connections]
      .filter(([, connection]) => connection.namespace === namespace)
      .map(([id]) => id);
  }

  #cutIdle(nowMs: number): RelayEffect[] {
    const effects: RelayEffect[] = [];
    this.#idleDueMs = Infinity;
    for (const [id, { heardAtMs }] of [...this.#connections]) {
      const dueMs = heardAtMs + relayLimits.idleMs;
      if (dueMs <= nowMs) effects.push(this.#cut(id, "IDLE"));
      else this.#idleDueMs = Math.min(this.#idleDueMs, dueMs);
    }
    return effects;
  }

  #cut(connection: ConnectionId, reason: CutReason): RelayEffect {
    this.#connections.delete(connection);
    return { type: "cut", connection, reason };
  }
}

function newRate(): TokenBucket {
  const { packetsPerSecond, packetBurst } = relayLimits;
  return new TokenBucket({ perSecond: packetsPerSecond, burst: packetBurst });
}

function newHeardRate(): TokenBucket {
  return new TokenBucket({ perSecond: relayLimits.heardPerSecond, burst: relayLimits.heardBurst });
}

function isPacket(bytes: Uint8Array): boolean {
  return bytes.length > 0 && bytes.length <= discoveryLimits.packetBytes;
}
