import type { SessionTierSettings } from "../../resources/settings/index.ts";
import type { Epoch } from "../ring/engine/index.ts";
import type { MemberNodes } from "../ring/member-links.ts";
import type { ReliefFigures } from "./engine/relief-engine.ts";
import type { SessionLife } from "./table/index.ts";

/** Why the table of a tier is not as configured. */
export interface TierRefusal {
  /**
   * `VOLUME_TOO_SMALL`: there is no room for it. `RESTART_NEEDED`: there is none beside the one
   * before, which is used on. `REFUSED`: another reason.
   */
  readonly code: "VOLUME_TOO_SMALL" | "RESTART_NEEDED" | "REFUSED";
  /** One clause, with the numbers and what to do. */
  readonly message: string;
}

/** What came of a session tier of the configuration, and how it does. */
export interface TierState {
  readonly name: string;
  /** Absent: in force. */
  readonly refused?: TierRefusal;
  /** Sessions in the table. */
  readonly entries: number;
  /** Sessions that it keeps at least. */
  readonly capacity: number;
  /** Reads that found one, since the table was made. */
  readonly hits: number;
  /** Reads that found none. */
  readonly misses: number;
  /** Sessions that made room for others. */
  readonly evictions: number;
  /** Of who keeps sessions for others: the epoch in which it lacks nothing. Absent: none. */
  readonly wholeEpoch?: number | undefined;
  /** Only a relief pod has them. */
  readonly figures?: ReliefFigures | undefined;
}

/** How the pods of a tier share their sessions: who takes part. */
export interface Sharing {
  /** Nodes whose programs use the tier; only those that keep its sessions are told. */
  readonly fronts: readonly string[];
  /** The relief pods. Names of members outlive their nodes. */
  readonly epoch: Epoch;
  /** Where its members run now. */
  readonly nodes: MemberNodes;
  /** Key of the tables' hash, the same in every pod: 16 hex digits. */
  readonly hashSeed: string;
}

/** A SessionTier that this node uses, or whose sessions it keeps. */
export interface TierResource {
  readonly name: string;
  readonly settings: SessionTierSettings;
  /** Absent: each pod has sessions of its own. */
  readonly sharing?: Sharing | undefined;
}

/** One whose pods share their sessions. */
export interface SharedTierResource extends TierResource {
  readonly sharing: Sharing;
}

/** The nodes of a tier's relief pods, with those that are joining. */
export function ownersOf({ epoch: { members, next = [] }, nodes }: Sharing): ReadonlySet<string> {
  return new Set([...members, ...next].flatMap(({ nodeId }) => nodes.get(nodeId) ?? []));
}

/** Name of the member that runs on a node. */
export function memberAt(node: string, { nodes }: Sharing): string {
  for (const [member, nodeId] of nodes) if (nodeId === node) return member;
  throw new Error(`no member of the ring runs on ${node}`);
}

/** How long sessions live that say nothing else. */
export function lifeOf({ settings }: Pick<TierResource, "settings">): SessionLife {
  return { ttlMs: settings.ttl.idleMs, maxAgeMs: settings.ttl.absoluteMs };
}
