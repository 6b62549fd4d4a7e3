/** The configuration of a session tier: its settings, and the role of each node in it. */
import type { Server } from "node:net";
import type { SessionTierSettings } from "../../../resources/settings/index.ts";
import type { NodeFilter } from "../../peers/named-channels.ts";
import type { MemberNodes } from "../membership/member-channels.ts";
import type { RingOptions } from "../membership/ring-host.ts";
import type { Epoch } from "../ring/index.ts";

/** The participants of a shared tier. */
export interface Participants {
  /** The nodes whose programs use the tier. Only relief pods and relays know them. */
  readonly fronts: NodeFilter;
  /** The nodes that run as relays. If there are any, fronts connect only to them. */
  readonly relays: readonly string[];
  /** The relief pods. A member keeps its name when it moves to another node. */
  readonly epoch: Epoch;
  /** The node on which each member runs now. */
  readonly nodes: MemberNodes;
  /** The seed of the tables' hash, the same in every pod: 16 hex digits. */
  readonly hashSeed: string;
}

/** A SessionTier of which this node is a front, a relay or a relief pod. */
export interface TierResource {
  readonly name: string;
  readonly settings: SessionTierSettings;
  /** Absent if each pod has its own sessions. */
  readonly participants?: Participants | undefined;
  /** Present if there is no operator, so that `participants` must come from the ring itself. */
  readonly ring?: RingOptions | undefined;
}

/** Where a front serves the Redis protocol. */
export interface RedisAddress {
  readonly socketPath: string;
  /** On 127.0.0.1. With 0 there is only the socket. */
  readonly port: number;
  /** Outside a pod, other users of the host must not get in. */
  readonly isSameUserOnly: boolean;
  /** A server on `port` that outlives the listener. @default the listener binds the port */
  readonly server?: Server | undefined;
}

/** Gives undefined if the tier has no `redis`, or if this node does not serve that protocol. */
export type RedisAddressOf = (tier: TierResource) => RedisAddress | undefined;

/** A SessionTier whose pods share their sessions. */
export interface SharedTierResource extends TierResource {
  readonly participants: Participants;
}

/** The nodes of a tier's relief pods, with those that are joining. */
export function reliefNodesOf({
  epoch: { members, next = [] },
  nodes,
}: Participants): ReadonlySet<string> {
  return new Set([...members, ...next].flatMap(({ nodeId }) => nodes.get(nodeId) ?? []));
}

/**
 * The relays through which a node reaches the relief pods. A relay and a relief pod use none, even
 * if they are fronts too, because they are connected to the relief pods anyway.
 */
export function relaysFor(node: string, participants: Participants): readonly string[] {
  return isServer(node, participants) ? [] : participants.relays;
}

/** Whether a node is a relay or a relief pod of a tier. */
export function isServer(node: string, participants: Participants): boolean {
  return participants.relays.includes(node) || reliefNodesOf(participants).has(node);
}

/** The name of the member that runs on a node. */
export function memberAt(node: string, { nodes }: Participants): string {
  for (const [member, nodeId] of nodes) if (nodeId === node) return member;
  throw new Error(`no member of the ring runs on ${node}`);
}
