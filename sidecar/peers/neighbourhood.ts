/**
 * Joins discovery and the transport. It keeps the neighbour list, dials the nodes that services
 * want, and exchanges demands with each connected peer.
 *
 * discovery/neighbour-list.ts explains discovery, and transport/frames/connection-protocol.ts
 * explains connections.
 */
import type { PeerView } from "./peer-view.ts";
import { type Clock, type NodeId, type Random, assertNever } from "../../runtime/pure/ports.ts";
import {
  Dialler,
  type DiallerEffect,
  type DiallerInput,
  formatEndpoint,
  type Neighbour,
  type NeighbourEffect,
  type NeighbourInput,
  NeighbourList,
  type Sighting,
} from "./discovery/index.ts";
import type { Logger, Timers } from "../../runtime/index.ts";
import type { PeerConnection, PeerTransport } from "./transport/ports.ts";
import { TransportError, type TransportErrorCode } from "./transport/index.ts";
import { EnginePump } from "../../runtime/engine/engine-pump.ts";
import { Channels } from "./channels.ts";
import { decodePeerAnnouncement } from "./peer-announcement.ts";
import { errorMessage } from "../../runtime/error-message.ts";

/** Sources that report all their peers at once: the configuration and the operator. */
export type NamingSource = "static" | "control";

/** A peer that such a source reports. */
export type NamedPeer = Omit<Sighting, "ttlMs" | "fingerprint"> & {
  /** Whether the peer runs on the same host. @default unknown */
  readonly isNear?: boolean;
};

export interface NeighbourhoodComponents {
  readonly self: { readonly nodeId: NodeId; readonly incarnation: number };
  readonly transport: Pick<PeerTransport, "dial" | "onConnection">;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
}

export interface NeighbourhoodEvents {
  /** Some neighbour's demands changed, or a neighbour came or went. */
  readonly demandsChanged: () => void;
  readonly connectionUp: (connection: PeerConnection) => void;
  readonly connectionDown: (nodeId: NodeId) => void;
  readonly dialFailed: (nodeId: NodeId) => void;
}

/** Follows single nodes. It learns of a lost connection from its own channels. */
export type NodeObserver = (
  event: "neighbour" | "neighbourGone" | "connected" | "dialFailed",
  nodeId: NodeId,
) => void;

/** Handshake failures that the same peer would repeat. Any other failure may be transient. */
const permanentFailures: ReadonlySet<TransportErrorCode> = new Set([
  "IDENTITY_MISMATCH",
  "NEGOTIATION_MISMATCH",
  "NO_COMMON_VALUE",
  "MALFORMED",
  "LIMIT_EXCEEDED",
]);

/** Longer than a report interval, so the operator can tell if it has heard the peer meanwhile. */
const unreachableAfterMs = 15_000;
/** A wanted node is dialled more often than this, so an older failure proves nothing. */
const forgetFailureAfterMs = 30_000;

/** The neighbours, dials and connections of one node. */
export class Neighbourhood {
  readonly channels: Channels;
  readonly #components: NeighbourhoodComponents;
  #events: NeighbourhoodEvents | undefined;
  #observer: NodeObserver | undefined;
  readonly #list: NeighbourList;
  readonly #neighbours: EnginePump<NeighbourInput, NeighbourEffect>;
  readonly #dialler: EnginePump<DiallerInput, DiallerEffect>;
  readonly #connections = new Map<NodeId, PeerConnection>();
  readonly #whyNotConnected = new Map<NodeId, string>();
  /** The first and the last of the dials that have got no response since the last connection. */
  readonly #failedDials = new Map<NodeId, { readonly firstMs: number; readonly lastMs: number }>();
  /** A dial may resolve to a connection that the peer dialled, which is already attached. */
  readonly #attached = new WeakSet<PeerConnection>();
  #ownAnnouncement: Uint8Array | undefined;
  readonly #wantedByService = new Map<string, ReadonlySet<NodeId>>();
  readonly #named = new Map<NamingSource, ReadonlySet<NodeId>>();
  readonly #wantedByName = new Map<NamingSource, ReadonlySet<NodeId>>();
  #closed = false;

  constructor(components: NeighbourhoodComponents) {
    this.#components = components;
    this.#list = new NeighbourList(components.self.nodeId);
    this.#neighbours = new EnginePump(this.#list, {
      ...components,
      perform: (effect) => {
        this.#performNeighbour(effect);
      },
    });
    this.#dialler = new EnginePump(new Dialler(components.self.nodeId, components.random), {
      ...components,
      perform: (effect) => {
        this.#performDial(effect);
      },
    });
    this.channels = new Channels(
      components.self,
      {
        announcement: (connection, bytes) => {
          this.#announced(connection, bytes);
        },
        ready: (connection) => {
          this.#ready(connection);
        },
      },
      components,
    );
    components.transport.onConnection((connection) => {
      this.#opened(connection);
    });
  }

  /** Sets the one listener for changes of neighbours and connections. Nothing is replayed. */
  listen(events: NeighbourhoodEvents): void {
    this.#events = events;
  }

  /** Sets the one observer, and reports to it what is there already. */
  observe(observer: NodeObserver): void {
    this.#observer = observer;
    for (const { nodeId } of this.neighbours()) observer("neighbour", nodeId);
    for (const nodeId of this.#connections.keys()) observer("connected", nodeId);
  }

  /** Passes a source's report to the neighbour list. */
  report(input: NeighbourInput): void {
    this.#neighbours.handle(input);
  }

  neighbours(): readonly Neighbour[] {
    return this.#list.neighbours();
  }

  /** The open connections that have their data stream. */
  connections(): readonly PeerConnection[] {
    return [...this.#connections.values()];
  }

  /** The nodes to which every dial has failed for a while, because it was reset or dropped. */
  unreachable(): NodeId[] {
    const nowMs = this.#components.clock.nowMs();
    return [...this.#failedDials].flatMap(([nodeId, { firstMs, lastMs }]) =>
      lastMs - firstMs >= unreachableAfterMs && nowMs - lastMs < forgetFailureAfterMs ? nodeId : [],
    );
  }

  /** Sets the nodes that a service wants connections to. One service is enough to keep one open. */
  want(service: string, nodeIds: ReadonlySet<NodeId>): void {
    this.#wantedByService.set(service, nodeIds);
    this.#updateWanted();
  }

  /**
   * Replaces the peers of a source. Those that it no longer names are removed.
   * @param dialUnknown Whether to dial peers whose demands the source does not report. Only a
   *   connection can reveal those.
   */
  configurePeers(source: NamingSource, peers: readonly NamedPeer[], dialUnknown: boolean): void {
    const named = new Set(peers.map((peer) => peer.nodeId));
    for (const nodeId of this.#named.get(source) ?? []) {
      if (!named.has(nodeId)) this.report({ type: "removed", source, nodeId });
    }
    this.#named.set(source, named);
    for (const peer of peers) {
      this.report({ type: "sighted", source, sighting: { ...peer, ttlMs: Infinity } });
    }
    const unknown = dialUnknown ? peers.filter((peer) => !reportsDemands(peer)) : [];
    this.#wantedByName.set(source, new Set(unknown.map((peer) => peer.nodeId)));
    this.#updateWanted();
  }

  /** Tells all current and future connections which demands this node holds. */
  announce(encoded: Uint8Array): void {
    this.#ownAnnouncement = encoded;
    this.channels.announce(encoded);
  }

  /** Peers as `GET /v1/peers` shows them. */
  views(): readonly PeerView[] {
    return this.#list.neighbours().map((neighbour) => this.#viewOf(neighbour));
  }

  /** Stops dialling. Connections are closed by the transport. */
  close(): void {
    this.#closed = true;
    this.#neighbours.close();
    this.#dialler.close();
  }

  #updateWanted(): void {
    const wanted = [...this.#wantedByService.values(), ...this.#wantedByName.values()];
    const nodeIds = new Set(wanted.flatMap((ids) => [...ids]));
    nodeIds.delete(this.#components.self.nodeId);
    this.#dialler.handle({ type: "wanted", nodeIds });
  }

  #performNeighbour(effect: NeighbourEffect): void {
    switch (effect.type) {
      case "appeared":
      case "changed":
        this.#dialler.handle({ type: "neighbour", ...endpointsOf(effect.neighbour) });
        this.#observer?.("neighbour", effect.neighbour.nodeId);
        this.#events?.demandsChanged();
        break;
      case "vanished":
        this.#whyNotConnected.delete(effect.nodeId);
        this.#failedDials.delete(effect.nodeId);
        this.#dialler.handle({ type: "neighbourGone", nodeId: effect.nodeId });
        this.#observer?.("neighbourGone", effect.nodeId);
        this.#events?.demandsChanged();
        break;
      case "refused":
        this.#components.logger.warn(
          { peer: effect.nodeId },
          "ignored another sidecar, because there are too many",
        );
        break;
      default:
        assertNever(effect);
    }
  }

  #performDial(effect: DiallerEffect): void {
    switch (effect.type) {
      case "dial":
        void this.#dial(effect.nodeId, effect.host, effect.port);
        break;
      case "idle":
        this.#closeIdle(effect.nodeId);
        break;
      default:
        assertNever(effect);
    }
  }

  async #dial(nodeId: NodeId, host: string, port: number): Promise<void> {
    const { transport, logger } = this.#components;
    try {
      this.#opened(await transport.dial({ nodeId, host, port }));
    } catch (error) {
      if (this.#closed) {
        return;
      }
      const code = error instanceof TransportError ? error.code : "DIAL_FAILED";
      const reason = errorMessage(error);
      logger.debug(
        { peer: nodeId, address: `${host}:${String(port)}`, code, reason },
        "cannot connect to another sidecar",
      );
      this.#recordFailure(nodeId, reason);
      if (code === "DIAL_FAILED") this.#recordFailedDial(nodeId);
      this.#dialler.handle({ type: "dialFailed", nodeId, refused: permanentFailures.has(code) });
      this.#events?.dialFailed(nodeId);
      this.#observer?.("dialFailed", nodeId);
    }
  }

  #opened(connection: PeerConnection): void {
    if (this.#attached.has(connection)) {
      return;
    }
    this.#attached.add(connection);
    const { nodeId, incarnation } = connection.peer;
    this.#whyNotConnected.delete(nodeId);
    this.#failedDials.delete(nodeId);
    this.#neighbours.handle({ type: "connectionOpened", nodeId, incarnation });
    this.#dialler.handle({ type: "connectionOpened", nodeId, dialled: connection.dialled });
    // Attach first, so that channels learn of a close before the dialler reacts to it.
    this.channels.attach(connection);
    connection.onClosed((end) => {
      this.#lost(connection, end.reason);
    });
  }

  /**
   * The data stream is open. If the connection replaces another, that one is reported down first.
   */
  #ready(connection: PeerConnection): void {
    const { nodeId } = connection.peer;
    if (this.#connections.has(nodeId)) {
      this.#events?.connectionDown(nodeId);
    }
    this.#connections.set(nodeId, connection);
    if (this.#ownAnnouncement !== undefined) {
      this.channels.announceTo(connection, this.#ownAnnouncement);
    }
    this.#events?.connectionUp(connection);
    this.#observer?.("connected", nodeId);
  }

  #lost(connection: PeerConnection, reason: string): void {
    const { nodeId } = connection.peer;
    const current = this.#connections.get(nodeId);
    if (current !== undefined && current !== connection) {
      return;
    }
    this.#recordFailure(nodeId, reason);
    if (current === connection) {
      this.#connections.delete(nodeId);
      this.#events?.connectionDown(nodeId);
    }
    if (!this.#closed) {
      this.#neighbours.handle({ type: "connectionClosed", nodeId });
      this.#dialler.handle({ type: "connectionClosed", nodeId });
    }
  }

  /** Only for listed nodes, so that the entry is deleted when the node vanishes. */
  #recordFailure(nodeId: NodeId, reason: string): void {
    if (this.#list.neighbour(nodeId) !== undefined) this.#whyNotConnected.set(nodeId, reason);
  }

  #recordFailedDial(nodeId: NodeId): void {
    if (this.#list.neighbour(nodeId) === undefined || this.#connections.has(nodeId)) return;
    const lastMs = this.#components.clock.nowMs();
    const known = this.#failedDials.get(nodeId);
    const isRecent = known !== undefined && lastMs - known.lastMs < forgetFailureAfterMs;
    this.#failedDials.set(nodeId, { firstMs: isRecent ? known.firstMs : lastMs, lastMs });
  }

  #closeIdle(nodeId: NodeId): void {
    const connection = this.#connections.get(nodeId);
    if (connection !== undefined && !this.channels.inUse(connection)) {
      connection.close("IDLE", "the connection is not in use");
    }
  }

  #announced(connection: PeerConnection, bytes: Uint8Array): void {
    const read = decodePeerAnnouncement(bytes, connection.peer);
    if (!read.ok) {
      connection.close(read.code, read.reason);
      return;
    }
    const { nodeId, incarnation } = connection.peer;
    const { demands } = read;
    const sighting = { nodeId, incarnation, endpoints: [], demands, ttlMs: Infinity };
    this.report({ type: "sighted", source: "session", sighting });
  }

  #viewOf(neighbour: Neighbour): PeerView {
    const connection = this.#connections.get(neighbour.nodeId);
    const addresses = neighbour.endpoints.map(formatEndpoint);
    const base = { id: neighbour.nodeId, addresses, sources: neighbour.sources };
    if (connection === undefined) {
      const notConnected = this.#whyNotConnected.get(neighbour.nodeId);
      return { ...base, connected: false, ...(notConnected !== undefined && { notConnected }) };
    }
    const { streamCount, sentBytes, receivedBytes } = connection.stats;
    const rtt = connection.rttMs === undefined ? {} : { rttMs: connection.rttMs };
    return { ...base, connected: true, streams: streamCount, sentBytes, receivedBytes, ...rtt };
  }
}

/** A demand is a candidate for workers only if the incarnation of its node is known. */
function reportsDemands({ demands, incarnation }: NamedPeer): boolean {
  return demands !== undefined && incarnation !== undefined;
}

function endpointsOf(
  neighbour: Neighbour,
): Omit<Extract<DiallerInput, { type: "neighbour" }>, "type"> {
  const { nodeId, incarnation, endpoints } = neighbour;
  return incarnation === undefined ? { nodeId, endpoints } : { nodeId, endpoints, incarnation };
}
