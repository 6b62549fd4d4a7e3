/**
 * Links: one capability and one demand talking over one channel of a PeerSession, or inside this
 * node when it holds both. The engines know a link by its number only.
 */
import type { NodeId } from "../../runtime/pure/ports.ts";
import type { Logger, Timers } from "../../runtime/index.ts";
import type { Lane, PeerSession } from "./transport/ports.ts";
import { TransportError } from "./transport/index.ts";

/** Number of a link in this node; never used twice. */
export type LinkId = number;

/** Whoever a link belongs to on this side. */
export interface LinkOwner {
  /** @param message whole, a view that is valid only during the call. */
  onMessage(link: LinkId, message: Uint8Array): void;
  /** @param clean true when the peer said that it ends. Called once; the link is gone then. */
  onLost(link: LinkId, clean: boolean): void;
}

/** The other end of a link. */
export interface LinkPeer {
  readonly nodeId: NodeId;
  readonly incarnation: number;
  /** Undefined for a link inside the node. */
  readonly session: PeerSession | undefined;
}

/** Takes a link that a peer, or this node, opens for a service. */
export type AcceptLink = (link: LinkId, peer: LinkPeer) => LinkOwner;

/** What the links tell the node. */
export interface LinkEvents {
  /** A peer says which demands it holds (bytes of a discovery.v1.Announcement). */
  announcement(session: PeerSession, bytes: Uint8Array): void;
  /** The session has its data lane: links can be opened. */
  ready(session: PeerSession): void;
}

/** What links work with. */
export interface LinksComponents {
  readonly timers: Timers;
  readonly logger: Logger;
}

/** A payload up to this size does not wait for large ones of other links. */
const smallBytes = 16_384;

/** A peer is held for so long at most, so that its leases are renewed in time. */
const maxHeldMs = 1_000;

/**
 * Bytes that a peer may send while engines have yet to take what they got, and one message. So what
 * takes long waits at its sender, not here before the messages of others.
 */
const maxGivenBytes = 262_144;

/** Added to each of these messages, so that empty ones count too. */
const givenCostBytes = 64;

/** The channel on which both sides say which demands they hold. */
const announcementChannel = 0;

interface SessionEntry {
  readonly session: PeerSession;
  readonly lane: Lane;
  readonly linkByChannel: Map<number, LinkId>;
  /** Bytes of messages since all engines had taken what they got. */
  givenBytes: number;
}

type Route =
  | { readonly kind: "remote"; readonly entry: SessionEntry; readonly channel: number }
  | { readonly kind: "local"; readonly other: LinkId };

interface Link {
  readonly owner: LinkOwner;
  readonly route: Route;
  /** Set while a link inside the node is paused: what is to be delivered when it resumes. */
  paused?: (() => void)[] | undefined;
}

/** All links of a node. */
export class Links {
  readonly #own: LinkPeer;
  readonly #events: LinkEvents;
  readonly #components: LinksComponents;
  readonly #links = new Map<LinkId, Link>();
  readonly #entries = new Map<NodeId, SessionEntry>();
  readonly #services = new Map<string, AcceptLink>();
  /** Engines that have yet to take messages. */
  #busy = 0;
  /** Who sent something since none was busy. */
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

  /** Takes links of a service from now on. Those of a service that nobody takes are closed. */
  serve(service: string, accept: AcceptLink): void {
    this.#services.set(service, accept);
  }

  /** Takes a session that has just opened. The dialler's side opens its data lane. */
  attach(session: PeerSession): void {
    session.onClosed((end) => {
      // Only a node that ends gives up what it holds; after any other close it comes back.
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
   * Opens a link to a service of a node.
   * @returns undefined when there is no session with that node, no channel is left on it, or the
   *   node is too old for the service.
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
      // The session ended in this turn, or carries as many channels as it may: no link now.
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

  /** Sends a message; one on a link that is gone is dropped, for its owner has been told. */
  send(link: LinkId, message: Uint8Array): void {
    const route = this.#links.get(link)?.route;
    if (route === undefined) {
      return;
    }
    if (route.kind === "remote") {
      route.entry.lane.send(route.channel, message);
      return;
    }
    // A turn later, as over a network: an engine is never entered while it is being left.
    const { other } = route;
    queueMicrotask(() => {
      this.#deliverLocally(other, () => this.#links.get(other)?.owner.onMessage(other, message));
    });
  }

  /**
   * A bug: this node failed to handle a message of the link. It ends the session, or the link
   * inside the node, not the process.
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

  /** Delivers no message of the link until `resume`. Its sender runs out of credit and waits. */
  pause(link: LinkId): void {
    const known = this.#links.get(link);
    if (known?.route.kind === "remote") known.route.entry.lane.hold(known.route.channel);
    else if (known !== undefined) known.paused ??= [];
  }

  /** Delivers what has arrived since `pause`. Harmless for a link that is not paused. */
  resume(link: LinkId): void {
    const known = this.#links.get(link);
    if (known === undefined) return;
    const { route, paused = [] } = known;
    if (route.kind === "remote") route.entry.lane.resume(route.channel);
    known.paused = undefined;
    for (const deliver of paused) this.#deliverLocally(link, deliver);
  }

  /** An engine has messages that it has yet to take, or has taken them all. */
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
    // In another turn, so that the rest of the process has its own.
    this.#components.timers.after(0, () => {
      entry.lane.resumeAll();
    });
  }

  /** What was sent goes out now: peers work on it while this node goes on. */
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

  /** Ends a link on this side and tells the other; the own owner is not called. */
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

  /** A peer broke the protocol: its session ends. Inside the node that is a bug of this program. */
  refuse(link: LinkId, reason: string): void {
    const route = this.#links.get(link)?.route;
    if (route?.kind === "local") {
      throw new Error(`the node refused its own message: ${reason}`);
    }
    route?.entry.session.close("MALFORMED", reason);
  }

  /** Says to every connected peer which demands this node holds. */
  announce(bytes: Uint8Array): void {
    for (const entry of this.#entries.values()) {
      entry.lane.send(announcementChannel, bytes.slice());
    }
  }

  /** Says it to one peer. */
  announceTo(session: PeerSession, bytes: Uint8Array): void {
    const entry = this.#entries.get(session.peer.nodeId);
    if (entry?.session === session) {
      entry.lane.send(announcementChannel, bytes.slice());
    }
  }

  /** True while any link runs over the session. */
  inUse(session: PeerSession): boolean {
    const entry = this.#entries.get(session.peer.nodeId);
    return entry?.session === session && entry.linkByChannel.size > 0;
  }

  #adopt(session: PeerSession, lane: Lane): void {
    const replaced = this.#entries.get(session.peer.nodeId);
    if (replaced?.session === session) {
      // With each lane, the peer would get its share of the memory again.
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

  /** Not clean: a peer that gives up what it holds has said Leave before. */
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
    // Others may keep the engines busy for ever.
    this.#components.timers.after(maxHeldMs, () => {
      this.#taken(entry);
    });
  }

  /** @returns undefined for a service that is not here: the closed channel tells the peer. */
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

/** @returns undefined when the session ended in the turn in which it opened. */
function laneOf(session: PeerSession): Lane | undefined {
  try {
    return session.openLane();
  } catch (error) {
    if (error instanceof TransportError) return undefined;
    throw error;
  }
}
