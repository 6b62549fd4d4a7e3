/**
 * Channels for a service that has several named instances, such as one for each session tier. The
 * first message of a channel is the name of the instance. A space and an argument may follow it.
 */
import type { Logger, Timers } from "../../runtime/index.ts";
import type {
  ChannelId,
  ChannelMessage,
  ChannelHandler,
  ChannelPeer,
  Channels,
} from "./channels.ts";

const maxFirstMessageBytes = 1_024;
/** The delay before reopening a channel that was lost or could not be opened. */
const reopenDelayMs = 200;

/** A set of nodes that cannot always be listed, such as all that have a certain certificate. */
export type NodeFilter = Pick<ReadonlySet<string>, "has">;

/** One named instance of a service. */
export interface NamedService {
  /** The nodes whose channels are accepted. */
  readonly from: NodeFilter;
  /** The arguments that are accepted. @default all */
  readonly arguments?: Pick<ReadonlySet<string>, "has">;
  /** Returns undefined to refuse the channel. The argument is empty if there is none. */
  readonly accept: (
    channel: ChannelId,
    peer: ChannelPeer,
    argument: string,
  ) => ChannelHandler | undefined;
}

/** The first message of a channel to a named instance. */
export function firstMessageOf(name: string, argument?: string): Uint8Array {
  return Buffer.from(argument === undefined ? name : `${name} ${argument}`);
}

interface AcceptedChannel {
  readonly name: string;
  readonly nodeId: string;
  readonly argument: string;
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
      if (open.name !== name || admits(service, open)) continue;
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
    const text = Buffer.from(message.subarray(0, maxFirstMessageBytes)).toString();
    const [name = ""] = text.split(" ", 1);
    const request = { name, nodeId: peer.nodeId, argument: text.slice(name.length + 1) };
    const service = this.#services.get(name);
    const accepted = admits(service, request)
      ? service?.accept(channel, peer, request.argument)
      : undefined;
    // The instance may exist soon, or allow this peer soon. The peer retries.
    if (accepted === undefined) this.#channels.close(channel);
    else this.#open.set(channel, { ...request, handler: accepted });
  }
}

function admits(
  service: NamedService | undefined,
  { nodeId, argument }: Pick<AcceptedChannel, "nodeId" | "argument">,
): boolean {
  return service?.from.has(nodeId) === true && service.arguments?.has(argument) !== false;
}

export interface ChannelTarget {
  readonly nodeId: string;
  readonly service: string;
  readonly name: string;
  readonly argument?: string;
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
  send(message: ChannelMessage): boolean {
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
    const { nodeId, service, name, argument } = this.#target;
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
    this.#components.channels.send(channel, firstMessageOf(name, argument));
    this.#events.opened();
  }
}
