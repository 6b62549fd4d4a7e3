/**
 * Channels for a service that has several named instances, such as one for each session tier. The
 * first message of a channel is the name of the instance.
 */
import type { Logger, Timers } from "../../runtime/index.ts";
import type { AcceptLink, LinkId, LinkOwner, LinkPeer, Links } from "./links.ts";

const maxNameBytes = 63;
/** The delay before reopening a channel that was lost or could not be opened. */
const openAgainMs = 200;

/** One named instance of a service. */
export interface NamedService {
  /** The nodes whose channels are accepted. */
  readonly from: ReadonlySet<string>;
  readonly accept: AcceptLink;
}

interface OpenLink {
  readonly name: string;
  readonly nodeId: string;
  readonly owner: LinkOwner;
}

/** Routes the incoming channels of a service to its named instances. */
export class NamedLinks {
  readonly #links: Links;
  readonly #services = new Map<string, NamedService>();
  readonly #open = new Map<LinkId, OpenLink>();

  constructor(links: Links, service: string) {
    this.#links = links;
    links.serve(service, (_link, peer) => ({
      onMessage: (link, message) => {
        this.#take(link, peer, message);
      },
      onLost: (link, clean) => {
        const owner = this.#open.get(link)?.owner;
        this.#open.delete(link);
        owner?.onLost(link, clean);
      },
    }));
  }

  /**
   * Sets or removes the instance with this name, and closes channels that are no longer allowed.
   */
  serve(name: string, service: NamedService | undefined): void {
    if (service === undefined) this.#services.delete(name);
    else this.#services.set(name, service);
    for (const [link, open] of this.#open) {
      if (open.name !== name || service?.from.has(open.nodeId) === true) continue;
      this.#open.delete(link);
      this.#links.close(link);
      open.owner.onLost(link, false);
    }
  }

  /** Closes an accepted channel. Its handler is not called. */
  close(link: LinkId): void {
    this.#open.delete(link);
    this.#links.close(link);
  }

  #take(link: LinkId, peer: LinkPeer, message: Uint8Array): void {
    const owner = this.#open.get(link)?.owner;
    if (owner !== undefined) {
      owner.onMessage(link, message);
      return;
    }
    const name = Buffer.from(message.subarray(0, maxNameBytes)).toString();
    const service = this.#services.get(name);
    if (service?.from.has(peer.nodeId) !== true) {
      // The instance may exist soon, or allow this peer soon. The peer retries.
      this.#links.close(link);
      return;
    }
    this.#open.set(link, { name, nodeId: peer.nodeId, owner: service.accept(link, peer) });
  }
}

export interface LinkTarget {
  readonly nodeId: string;
  readonly service: string;
  readonly name: string;
}

export interface KeptLinkEvents {
  /** The channel is open, and messages can arrive from now on. */
  readonly opened: () => void;
  /** @param message A view that is valid only during the call. */
  readonly message: (message: Uint8Array) => void;
  readonly lost: () => void;
}

export interface KeptLinkComponents {
  readonly links: Pick<Links, "open" | "send" | "refuse" | "close">;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** A channel to a named instance at another node. It is reopened whenever it is lost. */
export class KeptLink {
  readonly #target: LinkTarget;
  readonly #events: KeptLinkEvents;
  readonly #components: KeptLinkComponents;
  #link: LinkId | undefined;
  #cancelTry: (() => void) | undefined;
  #isClosed = false;

  constructor(target: LinkTarget, events: KeptLinkEvents, components: KeptLinkComponents) {
    this.#target = target;
    this.#events = events;
    this.#components = components;
    // Deferred, so that no event fires before the constructor has returned.
    this.#tryAfter(0);
  }

  get isOpen(): boolean {
    return this.#link !== undefined;
  }

  /** Takes ownership of `message`. @returns false if the channel is not open. */
  send(message: Uint8Array): boolean {
    if (this.#link === undefined) return false;
    this.#components.links.send(this.#link, message);
    return true;
  }

  /** Closes the connection, because the peer violated the protocol. */
  refuse(reason: string): void {
    if (this.#link !== undefined) this.#components.links.refuse(this.#link, reason);
  }

  /** Closes the channel permanently, without an event. */
  close(): void {
    this.#isClosed = true;
    this.#cancelTry?.();
    if (this.#link !== undefined) this.#components.links.close(this.#link);
    this.#link = undefined;
  }

  #tryAfter(delayMs: number): void {
    this.#cancelTry = this.#components.timers.after(delayMs, () => {
      this.#open();
    });
  }

  #open(): void {
    const { nodeId, service, name } = this.#target;
    const link = this.#components.links.open(nodeId, service, {
      onMessage: (_link, message) => {
        this.#events.message(message);
      },
      onLost: () => {
        if (this.#isClosed) return;
        this.#link = undefined;
        this.#tryAfter(openAgainMs);
        this.#events.lost();
      },
    });
    if (link === undefined) {
      this.#tryAfter(openAgainMs);
      return;
    }
    this.#link = link;
    this.#components.links.send(link, Buffer.from(name));
    this.#events.opened();
  }
}
