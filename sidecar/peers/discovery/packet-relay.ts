/**
 * The decisions of the discovery agent. A packet from a sidecar is multicast, and delivered to the
 * other sidecars of its namespace. A packet from the network is delivered to the sidecars of the
 * namespace that it names, so no namespace sees another's. It is never multicast again, so packets
 * cannot loop.
 *
 * Each connection has a rate limit. Excess packets are dropped, and the agent stops reading from
 * that connection for a while, which slows down only the sender. Packets from the network have a
 * rate limit for each namespace, so a flood for one namespace does not affect the others.
 */
import { assertNever, type NodeId } from "../../../runtime/pure/ports.ts";
import { TokenBucket } from "../../../runtime/pure/token-bucket.ts";
import { discoveryLimits } from "./discovery-limits.ts";

export const relayLimits = {
  /** The number of connected sidecars. A host runs a few hundred pods at most. */
  connections: 512,
  /** The average packet rate of one connection. A sidecar announces itself every 5 s. */
  packetsPerSecond: 50,
  /** The burst of one connection. A round with 1,000 demands has up to 256 packets. */
  packetBurst: 300,
  /** The average rate of packets from the network, for each namespace. */
  networkPacketsPerSecond: 2_000,
  /** Their burst. 1,000 nodes that start together each announce themselves twice. */
  networkPacketBurst: 4_000,
  /** A connection that sends nothing for this long has missed twelve rounds, and is closed. */
  idleMs: 60_000,
  /** The interval of the heartbeats that the agent sends on each connection. */
  signOfLifeMs: 10_000,
} as const;

/** Identifies a connection. The owner of the sockets assigns it and never reuses it. */
export type ConnectionId = number;

/** Why the agent closes a connection. */
export const disconnectReasons = [
  /** The agent has reached its limit of connections. */
  "TOO_MANY_CONNECTIONS",
  /** The same sidecar connected again, so the older connection is half open. */
  "SUPERSEDED",
  /** The sidecar sent an empty or oversized packet. */
  "PACKET_SIZE",
  /** The sidecar sent nothing for a minute. */
  "IDLE",
] as const;

export type DisconnectReason = (typeof disconnectReasons)[number];

export type RelayInput =
  /** A sidecar has connected, and its certificate was verified. */
  | {
      readonly type: "opened";
      readonly connection: ConnectionId;
      readonly nodeId: NodeId;
      readonly namespace: string;
    }
  /** A sidecar sent a packet. */
  | { readonly type: "packet"; readonly connection: ConnectionId; readonly bytes: Uint8Array }
  | { readonly type: "closed"; readonly connection: ConnectionId }
  /** A packet came from the network. `namespace` is what the packet claims, and is not verified. */
  | { readonly type: "heard"; readonly namespace: string; readonly bytes: Uint8Array };

export type RelayEffect =
  /** Send the packet to the group on every interface. */
  | { readonly type: "multicast"; readonly bytes: Uint8Array }
  /** Send the packet on these connections. */
  | {
      readonly type: "deliver";
      readonly connections: readonly ConnectionId[];
      readonly bytes: Uint8Array;
    }
  /** Send a heartbeat on these connections. */
  | { readonly type: "heartbeat"; readonly connections: readonly ConnectionId[] }
  /** Stop reading from the connection for a while. */
  | { readonly type: "pause"; readonly connection: ConnectionId; readonly forMs: number }
  /** Close the connection. No `closed` is expected, but one is harmless. */
  | {
      readonly type: "disconnect";
      readonly connection: ConnectionId;
      readonly reason: DisconnectReason;
    }
  /** A packet exceeded a rate limit. */
  | { readonly type: "dropped"; readonly from: "sidecar" | "network" };

interface Connection {
  readonly nodeId: NodeId;
  readonly namespace: string;
  readonly rate: TokenBucket;
  /** The rate limit for packets from the network. All connections of a namespace share it. */
  readonly networkRate: TokenBucket;
  lastPacketAtMs: number;
}

export class PacketRelay {
  readonly #connections = new Map<ConnectionId, Connection>();
  #heartbeatDueMs = Infinity;
  /** A lower bound of all idle deadlines. It is exact after `advance`. */
  #idleDueMs = Infinity;

  /** The number of connections. */
  get size(): number {
    return this.#connections.size;
  }

  handle(input: RelayInput, nowMs: number): RelayEffect[] {
    switch (input.type) {
      case "opened":
        return this.#opened(input, nowMs);
      case "packet":
        return this.#sidecarPacket(input.connection, input.bytes, nowMs);
      case "closed":
        this.#connections.delete(input.connection);
        return [];
      case "heard":
        return this.#networkPacket(input, nowMs);
      default:
        return assertNever(input);
    }
  }

  /** When `advance` is due. Infinity without connections. */
  nextDeadlineMs(): number {
    return this.#connections.size === 0
      ? Infinity
      : Math.min(this.#heartbeatDueMs, this.#idleDueMs);
  }

  /** Closes idle connections and sends heartbeats. Extra calls are harmless. */
  advance(nowMs: number): RelayEffect[] {
    const effects: RelayEffect[] = [];
    if (nowMs >= this.#idleDueMs) effects.push(...this.#disconnectIdle(nowMs));
    if (nowMs >= this.#heartbeatDueMs) {
      this.#heartbeatDueMs = nowMs + relayLimits.signOfLifeMs;
      const connections = [...this.#connections.keys()];
      if (connections.length > 0) effects.push({ type: "heartbeat", connections });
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
    const effects = older.map(([id]) => this.#disconnect(id, "SUPERSEDED"));
    if (this.#connections.size >= relayLimits.connections) {
      return [...effects, { type: "disconnect", connection, reason: "TOO_MANY_CONNECTIONS" }];
    }
    const { idleMs, signOfLifeMs: heartbeatMs } = relayLimits;
    // Reconnecting must not reset a sidecar's rate limit.
    const [[, { rate }] = [0, { rate: newRate() }]] = older;
    const networkRate = this.#networkRateOf(namespace) ?? newNetworkRate();
    if (this.#connections.size === 0) this.#heartbeatDueMs = nowMs + heartbeatMs;
    const opened = { nodeId, namespace, rate, networkRate, lastPacketAtMs: nowMs };
    this.#connections.set(connection, opened);
    this.#idleDueMs = Math.min(this.#idleDueMs, nowMs + idleMs);
    return effects;
  }

  #sidecarPacket(id: ConnectionId, bytes: Uint8Array, nowMs: number): RelayEffect[] {
    const connection = this.#connections.get(id);
    if (connection === undefined) return [];
    connection.lastPacketAtMs = nowMs;
    if (!isPacket(bytes)) return [this.#disconnect(id, "PACKET_SIZE")];
    const permit = connection.rate.take(nowMs);
    if (!permit.ok) {
      return [
        { type: "dropped", from: "sidecar" },
        { type: "pause", connection: id, forMs: permit.retryAfterMs },
      ];
    }
    // Only to the same namespace. Other sidecars would just refuse the packet.
    const connections = this.#inNamespace(connection.namespace).filter((other) => other !== id);
    const multicast = { type: "multicast", bytes } as const;
    return connections.length === 0
      ? [multicast]
      : [multicast, { type: "deliver", connections, bytes }];
  }

  #networkPacket(
    { namespace, bytes }: Extract<RelayInput, { type: "heard" }>,
    nowMs: number,
  ): RelayEffect[] {
    const rate = this.#networkRateOf(namespace);
    if (rate === undefined || !isPacket(bytes)) return [];
    if (!rate.take(nowMs).ok) return [{ type: "dropped", from: "network" }];
    return [{ type: "deliver", connections: this.#inNamespace(namespace), bytes }];
  }

  /** @returns undefined if no sidecar of the namespace is connected. */
  #networkRateOf(namespace: string): TokenBucket | undefined {
    for (const connection of this.#connections.values()) {
      if (connection.namespace === namespace) return connection.networkRate;
    }
    return undefined;
  }

  #inNamespace(namespace: string): ConnectionId[] {
    return [...this.#connections]
      .filter(([, connection]) => connection.namespace === namespace)
      .map(([id]) => id);
  }

  #disconnectIdle(nowMs: number): RelayEffect[] {
    const effects: RelayEffect[] = [];
    this.#idleDueMs = Infinity;
    for (const [id, { lastPacketAtMs }] of [...this.#connections]) {
      const dueMs = lastPacketAtMs + relayLimits.idleMs;
      if (dueMs <= nowMs) effects.push(this.#disconnect(id, "IDLE"));
      else this.#idleDueMs = Math.min(this.#idleDueMs, dueMs);
    }
    return effects;
  }

  #disconnect(connection: ConnectionId, reason: DisconnectReason): RelayEffect {
    this.#connections.delete(connection);
    return { type: "disconnect", connection, reason };
  }
}

function newRate(): TokenBucket {
  const { packetsPerSecond, packetBurst } = relayLimits;
  return new TokenBucket({ perSecond: packetsPerSecond, burst: packetBurst });
}

function newNetworkRate(): TokenBucket {
  return new TokenBucket({
    perSecond: relayLimits.networkPacketsPerSecond,
    burst: relayLimits.networkPacketBurst,
  });
}

function isPacket(bytes: Uint8Array): boolean {
  return bytes.length > 0 && bytes.length <= discoveryLimits.packetBytes;
}
