import type { NodeId } from "../../runtime/pure/ports.ts";
import type { LinkId, LinkOwner, Links } from "../peers/links.ts";
import type { KeptLinkComponents } from "../peers/named-links.ts";

/** The node on which each member runs now, by the member's name. */
export type MemberNodes = ReadonlyMap<string, NodeId>;

/**
 * Channels to the members of a ring, addressed by name. A member keeps its name when it restarts on
 * another node.
 */
export class MemberChannels implements Pick<Links, keyof KeptLinkComponents["links"]> {
  readonly #channels: KeptLinkComponents["links"];
  readonly #open = new Map<LinkId, { readonly nodeId: NodeId; readonly owner: LinkOwner }>();
  #nodes: MemberNodes;

  constructor(links: KeptLinkComponents["links"], nodes: MemberNodes) {
    this.#channels = links;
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
  open(member: string, service: string, owner: LinkOwner): LinkId | undefined {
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

  send(channel: LinkId, message: Uint8Array): void {
    this.#channels.send(channel, message);
  }

  refuse(channel: LinkId, reason: string): void {
    this.#channels.refuse(channel, reason);
  }

  close(channel: LinkId): void {
    this.#open.delete(channel);
    this.#channels.close(channel);
  }
}
