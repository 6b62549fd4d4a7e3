/**
 * The channels of a node, as its services see them. A channel connects two parties, such as a
 * capability and a demand. It runs over a *wire channel* of a peer connection, or inside this node
 * if both parties are here. Engines know a channel only by its id.
 */
import type { NodeId } from "../../runtime/pure/ports.ts";
import type { Logger, Timers } from "../../runtime/index.ts";
import type { Lane, PeerSession } from "./transport/ports.ts";
import { TransportError } from "./transport/index.ts";

/** Identifies a channel within this node. It is never reused, and is not the number on the wire. */
export type LinkId = number;

/** Receives the events of one end of a channel. */
export interface LinkOwner {
  /** @param message A complete message, as a view that is valid only during the call. */
  onMessage(link: LinkId, message: Uint8Array): void;
  /** Called once, when the channel is gone. @param clean True if the peer said that it stops. */
  onLost(link: LinkId, clean: boolean): void;
}

/** The other end of a channel. */
export interface LinkPeer {
  readonly nodeId: NodeId;
  readonly incarnation: number;
  /** Undefined for a channel inside this node. */
  readonly session: PeerSession | undefined;
}

/** Accepts a channel that a peer, or this node, opens for a service. */
export type AcceptLink = (link: LinkId, peer: LinkPeer) => LinkOwner;

export interface LinkEvents {
  /** A peer reports which demands it holds, as an encoded discovery.v1.Announcement. */
  announcement(session: PeerSession, bytes: Uint8Array): void;
  /** The connection has its data stream, so channels can be opened. */
  ready(session: PeerSession): void;
}

export interface LinksComponents {
  readonly timers: Timers;
  readonly logger: Logger;
}

/** Payloads up to this size are encoded at once, and do not wait behind large lazy messages. */
const smallBytes = 16_384;

/** The longest time for which a peer is paused, so that its leases are renewed in time. */
const maxHeldMs = 1_000;

/**
 * How many bytes a peer may deliver while engines have a backlog, plus one message. The peer is
 * then paused, so that slow work waits at its sender and not ahead of other peers' messages.
 */
const maxGivenBytes = 262_144;

/** Added to the size of each such message, so that empty ones count too. */
const givenCostBytes = 64;

/** The wire channel on which both sides report which demands they hold. */
const announcementChannel = 0;

interface SessionEntry {
  readonly session: PeerSession;
  readonly lane: Lane;
  readonly linkByChannel: Map<number, LinkId>;
  /** The bytes delivered since the engines last had no backlog. */
  givenBytes: number;
}

type Route =
  | { readonly kind: "remote"; readonly entry: SessionEntry; readonly channel: number }
  | { readonly kind: "local"; readonly other: LinkId };

interface Link {
  readonly owner: LinkOwner;
  readonly route: Route;
  /** Set while a local channel is paused: the deliveries to make when it resumes. */
  paused?: (() => void)[] | undefined;
}

/** All channels of a node. */
export class Links {
  readonly #own: LinkPeer;
  readonly #events: LinkEvents;
  readonly #components: LinksComponents;
  readonly #links = new Map<LinkId, Link>();
  readonly #entries = new Map<NodeId, SessionEntry>();
  readonly #services = new Map<string, AcceptLink>();
  /** The number of engines that have a backlog of messages. */
  #busy = 0;
  /** The connections that have delivered messages since the engines last had no backlog. */
  readonly #given = new Set<SessionEntry>();
  #next: LinkId = 1;

  constructor(
    own: { readonly nodeId: NodeId; readonly incarnation: number },
    events: LinkEvents,
    components: LinksComponents,
  ) {
    this.#own = { nodeId: own.nodeId, incarnation: own.incarnation, session: undefined };
    this.#events = events;
    this.#components = components;
  }

  /** Starts accepting channels for a service. Channels for unknown services are closed. */
  serve(service: string, accept: AcceptLink): void {
    this.#services.set(service, accept);
  }

  /** Registers a connection that has just opened. The dialler opens its data stream. */
  attach(session: PeerSession): void {
    session.onClosed((end) => {
      // Only a node that stops gives up its leases. After any other close it may reconnect.
      const ends = end.code === "SHUTDOWN" || end.code === "DRAINING";
      this.#detach(session, end.clean && ends);
    });
    if (session.dialled) {
      const lane = laneOf(session);
      if (lane !== undefined) this.#adopt(session, lane);
    } else {
      session.onLane((lane) => {
        this.#adopt(session, lane);
      });
    }
  }

  /**
   * Opens a channel to a service of a node.
   * @returns undefined if there is no connection to the node, or if it has no free channel.
   */
  open(nodeId: NodeId, service: string, owner: LinkOwner): LinkId | undefined {
    if (nodeId === this.#own.nodeId) {
      return this.#openLocal(service, owner);
    }
    const entry = this.#entries.get(nodeId);
    if (entry === undefined) {
      return undefined;
    }
    try {
      return this.#add(entry, entry.lane.openChannel(service), { link: this.#next++, owner });
    } catch (error) {
      // The connection ended in this tick, or has reached its limit of channels.
      if (error instanceof TransportError) return undefined;
      throw error;
    }
  }

  /**
   * Sends a message with a payload that its sender holds anyway. A large one is encoded only when
   * the peer is ready for it, so that a burst waits and does not exceed the send budget.
   */
  sendLazily(link: LinkId, payloadBytes: number, encode: () => Uint8Array): void {
    const route = this.#links.get(link)?.route;
    if (route?.kind === "remote" && payloadBytes > smallBytes) {
      route.entry.lane.send(route.channel, encode);
    } else if (route !== undefined) this.send(link, encode());
  }

  /** Sends a message. It is dropped if the channel is gone, which its handler already knows. */
  send(link: LinkId, message: Uint8Array): void {
    const route = this.#links.get(link)?.route;
    if (route === undefined) {
      return;
    }
    if (route.kind === "remote") {
      route.entry.lane.send(route.channel, message);
      return;
    }
    // Deliver asynchronously, as a network would, so that an engine is never reentered.
    const { other } = route;
    queueMicrotask(() => {
      this.#deliverLocally(other, () => this.#links.get(other)?.owner.onMessage(other, message));
    });
  }

  /**
   * Reports a bug: this node failed to handle a message of the channel. It closes the connection,
   * or the local channel, and the process continues.
   */
  fail(link: LinkId, error: unknown): void {
    this.#components.logger.error({ err: error, link }, "a message could not be handled");
    const route = this.#links.get(link)?.route;
    if (route?.kind === "remote") {
      const reason = `${this.#own.nodeId} failed to handle a message; its log says more`;
      route.entry.session.close("INTERNAL", reason);
      return;
    }
    const gone = this.#remove(link);
    gone?.owner.onLost(link, false);
    if (gone?.route.kind === "local") {
      this.#remove(gone.route.other)?.owner.onLost(gone.route.other, false);
    }
  }

  /** Stops delivering the channel's messages until `resume`. A remote sender runs out of credit. */
  pause(link: LinkId): void {
    const known = this.#links.get(link);
    if (known?.route.kind === "remote") known.route.entry.lane.hold(known.route.channel);
    else if (known !== undefined) known.paused ??= [];
  }

  /** Delivers what has arrived since `pause`. Does nothing if the channel is not paused. */
  resume(link: LinkId): void {
    const known = this.#links.get(link);
    if (known === undefined) return;
    const { route, paused = [] } = known;
    if (route.kind === "remote") route.entry.lane.resume(route.channel);
    known.paused = undefined;
    for (const deliver of paused) this.#deliverLocally(link, deliver);
  }

  /** An engine reports that it now has a backlog of messages (true), or has cleared it (false). */
  engineWaits(waits: boolean): void {
    this.#busy += waits ? 1 : -1;
    if (this.#busy > 0) return;
    const given = [...this.#given];
    this.#given.clear();
    for (const entry of given) this.#taken(entry);
  }

  #taken(entry: SessionEntry): void {
    const isHeld = entry.givenBytes > maxGivenBytes;
    entry.givenBytes = 0;
    if (!isHeld) return;
    // Resume from a timer, so that the rest of the process gets to run first.
    this.#components.timers.after(0, () => {
      entry.lane.resumeAll();
    });
  }

  /** Writes all output now, so that peers can work on it while this node continues. */
  flush(): void {
    for (const { lane } of this.#entries.values()) lane.flush();
  }

  #deliverLocally(link: LinkId, deliver: () => void): void {
    const paused = this.#links.get(link)?.paused;
    try {
      if (paused === undefined) deliver();
      else paused.push(deliver);
    } catch (error) {
      this.fail(link, error);
    }
  }

  /** Closes a channel and notifies the other end. This end's handler is not called. */
  close(link: LinkId): void {
    const gone = this.#remove(link);
    if (gone?.route.kind === "remote") {
      gone.route.entry.lane.closeChannel(gone.route.channel);
    } else if (gone !== undefined) {
      const { other } = gone.route;
      queueMicrotask(() => {
        this.#deliverLocally(other, () => this.#remove(other)?.owner.onLost(other, false));
      });
    }
  }

  /** Closes the connection of a peer that violated the protocol. On a local channel it is a bug. */
  refuse(link: LinkId, reason: string): void {
    const route = this.#links.get(link)?.route;
    if (route?.kind === "local") {
      throw new Error(`the node refused its own message: ${reason}`);
    }
    route?.entry.session.close("MALFORMED", reason);
  }

  /** Tells every connected peer which demands this node holds. */
  announce(bytes: Uint8Array): void {
    for (const entry of this.#entries.values()) {
      entry.lane.send(announcementChannel, bytes.slice());
    }
  }

  /** Like `announce`, for one peer. */
  announceTo(session: PeerSession, bytes: Uint8Array): void {
    const entry = this.#entries.get(session.peer.nodeId);
    if (entry?.session === session) {
      entry.lane.send(announcementChannel, bytes.slice());
    }
  }

  /** Whether the connection carries any channel. */
  inUse(session: PeerSession): boolean {
    const entry = this.#entries.get(session.peer.nodeId);
    return entry?.session === session && entry.linkByChannel.size > 0;
  }

  #adopt(session: PeerSession, lane: Lane): void {
    const replaced = this.#entries.get(session.peer.nodeId);
    if (replaced?.session === session) {
      // Each further stream would give the peer another share of the memory budgets.
      session.close("MALFORMED", "the peer opened a second data lane");
      return;
    }
    if (replaced !== undefined) {
      this.#detach(replaced.session, false);
    }
    const entry: SessionEntry = { session, lane, linkByChannel: new Map(), givenBytes: 0 };
    this.#entries.set(session.peer.nodeId, entry);
    lane.onChannelClosed((channel) => {
      this.#lose(entry, channel);
    });
    lane.onMessage((channel, message) => {
      this.#receive(entry, channel, message);
    });
    this.#events.ready(session);
  }

  /** The loss is not clean: a peer that gives up its leases has sent Leave before. */
  #lose(entry: SessionEntry, channel: number): void {
    const link = entry.linkByChannel.get(channel);
    if (link !== undefined) this.#remove(link)?.owner.onLost(link, false);
  }

  #receive(entry: SessionEntry, channel: number, message: Uint8Array): void {
    if (channel === announcementChannel) {
      this.#events.announcement(entry.session, message);
      return;
    }
    const link = entry.linkByChannel.get(channel) ?? this.#accept(entry, channel);
    if (link === undefined) return;
    this.#links.get(link)?.owner.onMessage(link, message);
    if (this.#busy > 0) this.#count(entry, message.length + givenCostBytes);
  }

  #count(entry: SessionEntry, messageBytes: number): void {
    this.#given.add(entry);
    const isHeld = entry.givenBytes > maxGivenBytes;
    entry.givenBytes += messageBytes;
    if (isHeld || entry.givenBytes <= maxGivenBytes) return;
    entry.lane.holdAll();
    // Other peers could keep the engines busy forever.
    this.#components.timers.after(maxHeldMs, () => {
      this.#taken(entry);
    });
  }

  /** @returns undefined for an unknown service. The peer learns that from the closed channel. */
  #accept(entry: SessionEntry, channel: number): LinkId | undefined {
    const { session, lane } = entry;
    const accept = this.#services.get(lane.serviceOf(channel) ?? "");
    if (accept === undefined) {
      lane.closeChannel(channel);
      return undefined;
    }
    const { nodeId, incarnation } = session.peer;
    const link = this.#next++;
    const owner = accept(link, { nodeId, incarnation, session });
    return this.#add(entry, channel, { link, owner });
  }

  #add(
    entry: SessionEntry,
    channel: number,
    { link, owner }: { readonly link: LinkId; readonly owner: LinkOwner },
  ): LinkId {
    entry.linkByChannel.set(channel, link);
    this.#links.set(link, { owner, route: { kind: "remote", entry, channel } });
    return link;
  }

  #openLocal(service: string, owner: LinkOwner): LinkId | undefined {
    const accept = this.#services.get(service);
    if (accept === undefined) return undefined;
    const near = this.#next++;
    const far = this.#next++;
    this.#links.set(near, { owner, route: { kind: "local", other: far } });
    const farOwner = accept(far, this.#own);
    this.#links.set(far, { owner: farOwner, route: { kind: "local", other: near } });
    return near;
  }

  #detach(session: PeerSession, clean: boolean): void {
    const entry = this.#entries.get(session.peer.nodeId);
    if (entry?.session === session) {
      this.#entries.delete(session.peer.nodeId);
    }
    for (const [link, { owner, route }] of [...this.#links]) {
      if (route.kind === "remote" && route.entry.session === session) {
        this.#links.delete(link);
        owner.onLost(link, clean);
      }
    }
  }

  #remove(link: LinkId): Link | undefined {
    const gone = this.#links.get(link);
    this.#links.delete(link);
    if (gone?.route.kind === "remote") {
      gone.route.entry.linkByChannel.delete(gone.route.channel);
    }
    return gone;
  }
}

/** @returns undefined if the connection ended in the tick in which it opened. */
function laneOf(session: PeerSession): Lane | undefined {
  try {
    return session.openLane();
  } catch (error) {
    if (error instanceof TransportError) return undefined;
    throw error;
  }
}
