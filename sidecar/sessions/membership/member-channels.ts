import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { ChannelId, ChannelMessage, ChannelHandler, Channels } from "../../peers/channels.ts";
import type { ReconnectingChannelComponents } from "../../peers/named-channels.ts";

/** The node on which each member runs now, by the member's name. */
export type MemberNodes = ReadonlyMap<string, NodeId>;

/**
 * Channels to the members of a ring, addressed by name. A member keeps its name when it restarts on
 * another node.
 */
export class MemberChannels
  implements Pick<Channels, keyof ReconnectingChannelComponents["channels"]>
{
  readonly #channels: ReconnectingChannelComponents["channels"];
  readonly #open = new Map<
    ChannelId,
    { readonly nodeId: NodeId; readonly owner: ChannelHandler }
  >();
  #nodes: MemberNodes;

  constructor(channels: ReconnectingChannelComponents["channels"], nodes: MemberNodes) {
    this.#channels = channels;
    this.#nodes = nodes;
  }

  /** Applies new locations. Channels to nodes that no longer run a member are reported as lost. */
  configure(nodes: MemberNodes): void {
    this.#nodes = nodes;
    const running = new Set(nodes.values());
    for (const [channel, { nodeId, owner }] of this.#open) {
      if (running.has(nodeId)) continue;
      this.close(channel);
      owner.onLost(channel, false);
    }
  }

  /** Returns undefined if the member is not running, or if no channel to its node can be opened. */
  open(member: string, service: string, owner: ChannelHandler): ChannelId | undefined {
    const nodeId = this.#nodes.get(member);
    if (nodeId === undefined) return undefined;
    const channel = this.#channels.open(nodeId, service, {
      onMessage: (from, message) => {
        owner.onMessage(from, message);
      },
      onLost: (lost, clean) => {
        this.#open.delete(lost);
        owner.onLost(lost, clean);
      },
    });
    if (channel !== undefined) this.#open.set(channel, { nodeId, owner });
    return channel;
  }

  send(channel: ChannelId, message: ChannelMessage): void {
    this.#channels.send(channel, message);
  }

  refuse(channel: ChannelId, reason: string): void {
    this.#channels.refuse(channel, reason);
  }

  close(channel: ChannelId): void {
    this.#open.delete(channel);
    this.#channels.close(channel);
  }
}
