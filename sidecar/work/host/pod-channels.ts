/**
 * Carries the messages of a replicated queue between the pods of its Demand.
 *
 * A pod sends its requests on a channel that it opens itself, and gets the responses on the same
 * channel. So when a channel is lost, the pod that must repeat something always learns of it.
 */
import type { PodMessage } from "../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { Member } from "../../terms/queue-term.ts";
import type { ChannelHandler, ChannelId } from "../../peers/channels.ts";
import { ReconnectingChannel } from "../../peers/named-channels.ts";
import type { HostComponents } from "./host-components.ts";
import { decodePodMessage, encodePodMessage } from "../wire/pod-codec.ts";
import type { QueuePodInput } from "../replication/index.ts";

/** The service name of these channels. */
export const replicationService = "replication";

/** A channel that carried no request between two sweeps is closed, unless it leads to the pair. */
const sweepPeriodMs = 15_000;

const malformed = "a message of a replicated queue cannot be read";

type Components = Pick<
  HostComponents,
  "self" | "channels" | "neighbourhood" | "clock" | "timers" | "logger"
>;

/** A channel that another pod has opened. */
export interface AcceptedChannel {
  readonly id: ChannelId;
  readonly close: () => void;
}

/** The channels of one Demand. */
export class PodChannels {
  readonly #demand: string;
  readonly #components: Components;
  readonly #take: (input: QueuePodInput) => void;
  readonly #opened = new Map<NodeId, { readonly channel: ReconnectingChannel; isUsed: boolean }>();
  readonly #accepted = new Map<NodeId, AcceptedChannel>();
  #primary: NodeId | undefined;
  #backup: NodeId | undefined;
  /** When the primary was named, or the channel to it was last lost. */
  #disconnectedAtMs = 0;
  #cancelSweep: (() => void) | undefined;

  constructor(demand: string, components: Components, take: (input: QueuePodInput) => void) {
    this.#demand = demand;
    this.#components = components;
    this.#take = take;
  }

  /** For how long there has been no channel to the primary. Undefined if none is missing. */
  get disconnectedMs(): number | undefined {
    const channel = this.#opened.get(this.#primary ?? "")?.channel;
    if (channel === undefined || channel.isOpen) return undefined;
    return this.#components.clock.nowMs() - this.#disconnectedAtMs;
  }

  /** Keeps channels to both open, so that a failover does not wait for a connection. */
  setPair(primary: NodeId, backup: NodeId | undefined): void {
    if (primary !== this.#primary) this.#disconnectedAtMs = this.#components.clock.nowMs();
    this.#primary = primary;
    this.#backup = backup;
    for (const nodeId of [primary, backup]) {
      if (nodeId !== undefined && nodeId !== this.#components.self.nodeId) this.#channelTo(nodeId);
    }
    if (this.#opened.size > 0) this.#scheduleSweep();
  }

  /** Drops the message if there is no channel for it yet. */
  send(to: NodeId, message: PodMessage): void {
    const kind = message.kind.case;
    if (kind === "confirmed" || kind === "results" || kind === "alive") {
      const id = this.#accepted.get(to)?.id;
      if (id !== undefined) this.#components.channels.send(id, () => encodePodMessage(message));
      return;
    }
    const channel = this.#channelTo(to);
    if (channel.isOpen) channel.send(() => encodePodMessage(message));
  }

  /** Serves the channel of a pod of the Demand. It replaces an earlier one of that pod. */
  accept({ nodeId, incarnation }: Member, channel: AcceptedChannel): ChannelHandler {
    const onLost = (): void => {
      if (!this.#accepted.delete(nodeId)) return;
      this.#take({ type: "podDisconnected", nodeId, only: "theirs" });
    };
    this.#accepted.get(nodeId)?.close();
    onLost();
    this.#accepted.set(nodeId, channel);
    const from = { nodeId, incarnation };
    return {
      onMessage: (id, bytes) => {
        if (!this.#receive(from, bytes)) this.#components.channels.refuse(id, malformed);
      },
      onLost,
    };
  }

  close(): void {
    this.#cancelSweep?.();
    for (const { channel } of this.#opened.values()) channel.close();
    for (const channel of this.#accepted.values()) channel.close();
    this.#opened.clear();
    this.#accepted.clear();
    this.#updateWanted();
  }

  #receive(from: Member, bytes: Uint8Array): boolean {
    const message = decodePodMessage(bytes);
    if (message !== undefined) this.#take({ type: "podMessage", from, message });
    return message !== undefined;
  }

  #channelTo(nodeId: NodeId): ReconnectingChannel {
    const known = this.#opened.get(nodeId);
    if (known !== undefined) {
      known.isUsed = true;
      return known.channel;
    }
    let from: Member = { nodeId, incarnation: 0 };
    const channel: ReconnectingChannel = new ReconnectingChannel(
      { nodeId, service: replicationService, name: this.#demand },
      {
        opened: () => {
          const connections = this.#components.neighbourhood.connections();
          const peer = connections.find((it) => it.peer.nodeId === nodeId)?.peer;
          from = { nodeId, incarnation: peer?.incarnation ?? 0 };
          this.#take({ type: "podConnected", nodeId });
        },
        message: (bytes) => {
          if (!this.#receive(from, bytes)) channel.refuse(malformed);
        },
        lost: () => {
          if (nodeId === this.#primary) this.#disconnectedAtMs = this.#components.clock.nowMs();
          this.#take({ type: "podDisconnected", nodeId, only: "ours" });
        },
      },
      this.#components,
    );
    this.#opened.set(nodeId, { channel, isUsed: true });
    this.#updateWanted();
    this.#scheduleSweep();
    return channel;
  }

  #isOfPair(nodeId: NodeId): boolean {
    return nodeId === this.#primary || nodeId === this.#backup;
  }

  #updateWanted(): void {
    const wanted = new Set(this.#opened.keys());
    this.#components.neighbourhood.want(`${replicationService}/${this.#demand}`, wanted);
  }

  #scheduleSweep(): void {
    this.#cancelSweep ??= this.#components.timers.after(sweepPeriodMs, () => {
      this.#cancelSweep = undefined;
      for (const [nodeId, opened] of this.#opened) {
        if (!opened.isUsed && !this.#isOfPair(nodeId)) {
          opened.channel.close();
          this.#opened.delete(nodeId);
        }
        opened.isUsed = false;
      }
      this.#updateWanted();
      if ([...this.#opened.keys()].some((it) => !this.#isOfPair(it))) this.#scheduleSweep();
    });
  }
}
