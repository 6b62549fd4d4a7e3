/**
 * Channels for a service that has several named instances, such as one for each session tier. The
 * first message of a channel is the name of the instance.
 */
import type { Logger, Timers } from "../../runtime/index.ts";
import type {
  AcceptChannel,
  ChannelId,
  ChannelHandler,
  ChannelPeer,
  Channels,
} from "./channels.ts";

const maxNameBytes = 63;
/** The delay before reopening a channel that was lost or could not be opened. */
const reopenDelayMs = 200;

/** A set of nodes that cannot always be listed, such as all that have a certain certificate. */
export type NodeFilter = Pick<ReadonlySet<string>, "has">;

/** One named instance of a service. */
export interface NamedService {
  /** The nodes whose channels are accepted. */
  readonly from: NodeFilter;
  readonly accept: AcceptChannel;
}

interface AcceptedChannel {
  readonly name: string;
  readonly nodeId: string;
  readonly handler: ChannelHandler;
}

/** Routes the incoming channels of a service to its named instances. */
export class NamedChannels {
  readonly #channels: Channels;
  readonly #services = new Map<string, NamedService>();
  readonly #open = new Map<ChannelId, AcceptedChannel>();

  constructor(channels: Channels, service: string) {
    this.#channels = channels;
    channels.serve(service, (_channel, peer) => ({
      onMessage: (channel, message) => {
        this.#receive(channel, peer, message);
      },
      onLost: (channel, clean) => {
        const handler = this.#open.get(channel)?.handler;
        this.#open.delete(channel);
        handler?.onLost(channel, clean);
      },
    }));
  }

  /**
   * Sets or removes the instance with this name, and closes channels that are no longer allowed.
   */
  serve(name: string, service: NamedService | undefined): void {
    if (service === undefined) this.#services.delete(name);
    else this.#services.set(name, service);
    for (const [channel, open] of this.#open) {
      if (open.name !== name || service?.from.has(open.nodeId) === true) continue;
      this.#open.delete(channel);
      this.#channels.close(channel);
      open.handler.onLost(channel, false);
    }
  }

  /** Closes an accepted channel. Its handler is not called. */
  close(channel: ChannelId): void {
    this.#open.delete(channel);
    this.#channels.close(channel);
  }

  #receive(channel: ChannelId, peer: ChannelPeer, message: Uint8Array): void {
    const handler = this.#open.get(channel)?.handler;
    if (handler !== undefined) {
      handler.onMessage(channel, message);
      return;
    }
    const name = Buffer.from(message.subarray(0, maxNameBytes)).toString();
    const service = this.#services.get(name);
    if (service?.from.has(peer.nodeId) !== true) {
      // The instance may exist soon, or allow this peer soon. The peer retries.
      this.#channels.close(channel);
      return;
    }
    this.#open.set(channel, { name, nodeId: peer.nodeId, handler: service.accept(channel, peer) });
  }
}

export interface ChannelTarget {
  readonly nodeId: string;
  readonly service: string;
  readonly name: string;
}

export interface ReconnectingChannelEvents {
  /** The channel is open, and messages can arrive from now on. */
  readonly opened: () => void;
  /** @param message A view that is valid only during the call. */
  readonly message: (message: Uint8Array) => void;
  readonly lost: () => void;
}

export interface ReconnectingChannelComponents {
  readonly channels: Pick<Channels, "open" | "send" | "refuse" | "close">;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** A channel to a named instance at another node. It is reopened whenever it is lost. */
export class ReconnectingChannel {
  readonly #target: ChannelTarget;
  readonly #events: ReconnectingChannelEvents;
  readonly #components: ReconnectingChannelComponents;
  #channel: ChannelId | undefined;
  #cancelOpen: (() => void) | undefined;
  #isClosed = false;

  constructor(
    target: ChannelTarget,
    events: ReconnectingChannelEvents,
    components: ReconnectingChannelComponents,
  ) {
    this.#target = target;
    this.#events = events;
    this.#components = components;
    // Deferred, so that no event fires before the constructor has returned.
    this.#openAfter(0);
  }

  get isOpen(): boolean {
    return this.#channel !== undefined;
  }

  /** Takes ownership of `message`. @returns false if the channel is not open. */
  send(message: Uint8Array): boolean {
    if (this.#channel === undefined) return false;
    this.#components.channels.send(this.#channel, message);
    return true;
  }

  /** Closes the connection, because the peer violated the protocol. */
  refuse(reason: string): void {
    if (this.#channel !== undefined) this.#components.channels.refuse(this.#channel, reason);
  }

  /** Closes the channel permanently, without an event. */
  close(): void {
    this.#isClosed = true;
    this.#cancelOpen?.();
    if (this.#channel !== undefined) this.#components.channels.close(this.#channel);
    this.#channel = undefined;
  }

  #openAfter(delayMs: number): void {
    this.#cancelOpen = this.#components.timers.after(delayMs, () => {
      this.#open();
    });
  }

  #open(): void {
    const { nodeId, service, name } = this.#target;
    const channel = this.#components.channels.open(nodeId, service, {
      onMessage: (_channel, message) => {
        this.#events.message(message);
      },
      onLost: () => {
        if (this.#isClosed) return;
        this.#channel = undefined;
        this.#openAfter(reopenDelayMs);
        this.#events.lost();
      },
    });
    if (channel === undefined) {
      this.#openAfter(reopenDelayMs);
      return;
    }
    this.#channel = channel;
    this.#components.channels.send(channel, Buffer.from(name));
    this.#events.opened();
  }
}
