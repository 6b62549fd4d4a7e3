/**
 * Links of a service that is there several times, such as once for each session tier: the first
 * message of a link is the name of whom it is for.
 */
import type { Logger, Timers } from "../../runtime/index.ts";
import type { AcceptLink, LinkId, LinkOwner, LinkPeer, Links } from "./links.ts";

/** Longest name, bytes. */
const maxNameBytes = 63;
/** After this a link is opened again that could not be, or was lost, ms. */
const openAgainMs = 200;

/** Who takes links of a name, and from whom. */
export interface NamedService {
  /** Nodes whose links are taken. */
  readonly from: ReadonlySet<string>;
  readonly accept: AcceptLink;
}

interface OpenLink {
  readonly name: string;
  readonly nodeId: string;
  readonly owner: LinkOwner;
}

/** Hands links of a service to whom they are for. */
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

  /** Takes links of this name from now on, and ends those that would not be taken any more. */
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

  /** Ends a link that was taken. Its owner is not called. */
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
      // It may be here soon, or the peer be one of those: it asks again.
      this.#links.close(link);
      return;
    }
    this.#open.set(link, { name, nodeId: peer.nodeId, owner: service.accept(link, peer) });
  }
}

/** Where a kept link leads. */
export interface LinkTarget {
  readonly nodeId: string;
  readonly service: string;
  readonly name: string;
}

/** What becomes of it. */
export interface KeptLinkEvents {
  /** It is open: messages arrive from now on. */
  readonly opened: () => void;
  /** @param message a view that is valid only during the call. */
  readonly message: (message: Uint8Array) => void;
  readonly lost: () => void;
}

/** What kept links work with. */
export interface KeptLinkComponents {
  readonly links: Pick<Links, "open" | "send" | "refuse" | "close">;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** A link to another node that is opened again whenever it is lost. */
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
    // A turn later: whoever makes it has it by then.
    this.#tryAfter(0);
  }

  get isOpen(): boolean {
    return this.#link !== undefined;
  }

  /** @param message owned by the link from now on. @returns false: it is not open. */
  send(message: Uint8Array): boolean {
    if (this.#link === undefined) return false;
    this.#components.links.send(this.#link, message);
    return true;
  }

  /** The peer broke the protocol. */
  refuse(reason: string): void {
    if (this.#link !== undefined) this.#components.links.refuse(this.#link, reason);
  }

  /** Ends it for good; nothing is told of that. */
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
