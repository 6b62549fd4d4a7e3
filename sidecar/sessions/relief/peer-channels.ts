/**
 * The channels of a relief pod to the other relief pods of its tier.
 *
 * A pod opens two channels to each other member: one for elections and pings, and one for records,
 * so that a heartbeat never waits behind megabytes. A response goes back on the channel of its
 * request. It can therefore never reach a later process, whose requests have the same numbers.
 *
 * Pongs carry the facts that the engine does not know: the other pod's wall clock, the free space
 * in its store, the state of its disk, and the record layouts that it can read. A ping travels with
 * every second heartbeat, so it wakes no process.
 */
import type { Clock, NodeId } from "../../../runtime/pure/ports.ts";
import type { ChannelId, ChannelHandler } from "../../peers/channels.ts";
import {
  ReconnectingChannel,
  type ReconnectingChannelComponents,
} from "../../peers/named-channels.ts";
import type { RecordLayout } from "../store/record-bytes.ts";
import type { PeerMessage } from "../protocol/relief-engine.ts";
import { Outbox } from "../wire/outbox.ts";
import {
  decodePeerMessages,
  encodePeerMessages,
  type WireMessage,
  estimatePeerBytes,
  peerService,
  type Pong,
} from "../wire/peer-codec.ts";

/** One end of a channel. */
export type PeerChannel = Pick<ReconnectingChannel, "send" | "refuse">;

/** The pod that owns the channels. */
export interface PeerChannelsClient {
  /** @param channel Carries the response. */
  readonly onMessage: (from: NodeId, message: PeerMessage, channel: PeerChannel) => void;
  readonly onPong: (from: NodeId, pong: Pong) => void;
  readonly ownState: () => Omit<Pong, "type" | "sentAtMs">;
  /** A channel to the member was lost. Its next process may be of another release. */
  readonly onLost: (member: NodeId) => void;
  /** The layout in which records are sent now. */
  readonly layout: () => RecordLayout;
}

interface Peer {
  readonly election: ReconnectingChannel;
  readonly records: ReconnectingChannel;
}

/**
 * Sends and receives the messages between relief pods. Messages for a channel that is down are
 * lost.
 */
export class PeerChannels {
  readonly #tier: string;
  readonly #client: PeerChannelsClient;
  readonly #components: ReconnectingChannelComponents & { readonly clock: Clock };
  readonly #peers = new Map<NodeId, Peer>();
  readonly #outbox = new Outbox<PeerChannel, WireMessage>({
    estimateSize: estimatePeerBytes,
    encode: (messages) => encodePeerMessages(messages, this.#client.layout()),
    send: (channel, encode) => void channel.send(encode),
  });

  /** @param components Its channels must be addressed by member names. */
  constructor(
    tier: string,
    client: PeerChannelsClient,
    components: ReconnectingChannelComponents & { readonly clock: Clock },
  ) {
    this.#tier = tier;
    this.#client = client;
    this.#components = components;
  }

  /** Keeps channels open to these members, and closes all others. */
  setMembers(members: ReadonlySet<NodeId>): void {
    for (const [member, { election, records }] of this.#peers) {
      if (members.has(member)) continue;
      this.#peers.delete(member);
      election.close();
      records.close();
    }
    for (const member of members) {
      if (this.#peers.has(member)) continue;
      const election = this.#open(
        member,
        () => void election.send(() => encodePeerMessages([this.#ping()])),
      );
      this.#peers.set(member, { election, records: this.#open(member, () => undefined) });
    }
  }

  /** Accepts a channel that a member has opened. */
  accept(id: ChannelId, member: NodeId): ChannelHandler {
    const { channels } = this.#components;
    const channel: PeerChannel = {
      send: (message) => {
        channels.send(id, message);
        return true;
      },
      refuse: (reason) => channels.refuse(id, reason),
    };
    return {
      onMessage: (_id, bytes) => this.#receive(member, channel, bytes),
      onLost: () => undefined,
    };
  }

  /**
   * Queues a message until `flush`.
   * @param requestChannel The channel of the request, if the message is a response.
   */
  send(to: NodeId, message: PeerMessage, requestChannel: PeerChannel | undefined): void {
    const isElection = message.type === "election";
    const isResponse = isElection ? message.message.type === "votes" : message.type === "response";
    const peer = this.#peers.get(to);
    const channel = isResponse ? requestChannel : peer?.[isElection ? "election" : "records"];
    if (channel === undefined) return;
    this.#outbox.add(channel, message);
    if (isElection && message.message.type === "heartbeat" && message.message.round % 2 === 0) {
      this.#outbox.add(channel, this.#ping());
    }
  }

  flush(): void {
    this.#outbox.flush();
  }

  close(): void {
    this.setMembers(new Set());
  }

  #ping(): WireMessage {
    return { type: "ping", sentAtMs: this.#components.clock.nowMs() };
  }

  #open(member: NodeId, opened: () => void): ReconnectingChannel {
    const channel: ReconnectingChannel = new ReconnectingChannel(
      { nodeId: member, service: peerService, name: this.#tier },
      {
        opened,
        message: (bytes) => this.#receive(member, channel, bytes),
        lost: () => this.#client.onLost(member),
      },
      this.#components,
    );
    return channel;
  }

  #receive(from: NodeId, channel: PeerChannel, bytes: Uint8Array): void {
    // The engine gets the messages after this call, when `bytes` is no longer valid.
    const messages = decodePeerMessages(Buffer.from(bytes));
    if (messages === undefined) channel.refuse("a message of a relief pod is malformed");
    for (const message of messages ?? []) {
      if (message.type === "pong") this.#client.onPong(from, message);
      else if (message.type !== "ping") this.#client.onMessage(from, message, channel);
      else
        channel.send(() =>
          encodePeerMessages([{ ...message, type: "pong", ...this.#client.ownState() }]),
        );
    }
  }
}
