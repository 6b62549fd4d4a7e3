/**
 * Tracks where the items of a Demand can be, and whether this pod can reach all of these places.
 *
 * `QUEUE_LOST` makes a program add its item again, so it needs proof. It is not enough that no
 * known pod has the item: discovery learns of a new pod late, and forgets a pod that is frozen, cut
 * off or restarting. So besides the pods that are *present* in discovery, this file tracks those
 * that are *missing*: they may have items, but cannot be asked.
 *
 * Under `spillway up` the configuration has a roster of all queues of the Demand, including those
 * on disks that no sidecar reads. Whatever is on the roster and not present is missing. A roster
 * covers one project only, so it says nothing about a ticket that another project has issued.
 *
 * Without a roster, a pod is missing from the moment it leaves discovery until it comes back, or
 * until the operator confirms that it has terminated. The sidecar asks with its periodic reports.
 * The pod that issued a ticket needs the same confirmation, even if this pod has never seen it.
 * Without an operator nothing is ever confirmed, and the doubt stays.
 *
 * It is unknown whether a terminated pod had a volume claim, or what is on it. So without a roster,
 * a Demand with `durability: Disk` never reports an item as lost.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { RecentMap } from "../../../runtime/pure/recent-map.ts";
import type { OtherPod } from "../engine/index.ts";
import type { QueueRoster } from "../work-resource.ts";

/** A queue of another pod. */
export interface OtherQueue {
  readonly demand: string;
  readonly nodeId: NodeId;
}

/** The other pods that have a queue of one Demand. */
export interface QueuesOfDemand {
  /** The pods that discovery lists. They may still fail to respond. */
  readonly present: readonly NodeId[];
  /** The pods that may have items, but cannot be asked. */
  readonly missing: readonly NodeId[];
  /** Whether the two lists cover all places that can have items, including disks. */
  readonly hasRoster: boolean;
}

/**
 * A pod that has just started may need this long to discover the others, by their next
 * announcement.
 */
export const discoveryDelayMs = 7_000;

/** The limits of the remembered pods. Beyond them, the oldest entry is evicted. */
const limits = { departed: 10_000, issuers: 32, terminated: 10_000 } as const;

/** Knows the other queues of each Demand of this pod. */
export class QueueDirectory {
  readonly #self: NodeId;
  readonly #discovered: () => ReadonlyMap<string, readonly OtherPod[]>;
  #rosters: ReadonlyMap<string, QueueRoster | undefined> = new Map();
  readonly #present = new Map<string, ReadonlySet<NodeId>>();
  readonly #departed = new RecentMap<string, OtherQueue>(limits.departed);
  /** The unknown issuers of requested tickets. Visitors can invent any number of them. */
  readonly #issuers = new RecentMap<NodeId, true>(limits.issuers);
  readonly #terminated = new RecentMap<NodeId, true>(limits.terminated);

  /** @param discovered the other pods of each Demand, as discovery lists them now. */
  constructor(self: NodeId, discovered: () => ReadonlyMap<string, readonly OtherPod[]>) {
    this.#self = self;
    this.#discovered = discovered;
  }

  /** Applies the rosters of a new configuration. */
  configure(demands: readonly { readonly name: string; readonly roster?: QueueRoster }[]): void {
    this.#rosters = new Map(demands.map(({ name, roster }) => [name, roster]));
    for (const name of this.#present.keys()) {
      if (!this.#rosters.has(name)) this.#present.delete(name);
    }
  }

  /** Records which pods have left. Call it after every change in discovery. */
  update(demand: string, pods: readonly OtherPod[]): void {
    const present = new Set(pods.map(({ nodeId }) => nodeId));
    for (const nodeId of this.#present.get(demand) ?? []) {
      if (present.has(nodeId) || this.#terminated.has(nodeId)) continue;
      this.#departed.set(`${nodeId}/${demand}`, { demand, nodeId });
    }
    for (const nodeId of present) this.#departed.delete(`${nodeId}/${demand}`);
    this.#present.set(demand, present);
  }

  /** The other queues of a Demand at this moment. */
  queuesOf(demand: string): QueuesOfDemand {
    const pods = this.#discovered().get(demand);
    if (pods === undefined) return { present: [], missing: [], hasRoster: false };
    this.update(demand, pods);
    const present = pods.map(({ nodeId }) => nodeId);
    const roster = this.#rosters.get(demand);
    if (roster === undefined) {
      const departed = [...this.#departed.values()].filter((it) => it.demand === demand);
      return { present, missing: departed.map(({ nodeId }) => nodeId), hasRoster: false };
    }
    const absent = roster.nodes.filter((it) => it !== this.#self && !present.includes(it));
    return { present, missing: [...new Set([...absent, ...roster.stranded])], hasRoster: true };
  }

  /** Whether a missing node is only a disk that no sidecar reads. */
  isStranded(demand: string, nodeId: NodeId): boolean {
    const roster = this.#rosters.get(demand);
    return roster?.stranded.includes(nodeId) === true && !roster.nodes.includes(nodeId);
  }

  /**
   * Checks whether the pod that issued a ticket is missing too. If so, the next report asks the
   * operator about it.
   * @param queues the queues of the ticket's Demand.
   */
  checkIssuer(
    nodeId: NodeId,
    { present, hasRoster }: QueuesOfDemand,
  ): "missing" | "otherProject" | "accounted" {
    if (hasRoster)
      return projectOf(nodeId) === projectOf(this.#self) ? "accounted" : "otherProject";
    const isKnown = nodeId === this.#self || present.includes(nodeId);
    if (isKnown || this.#terminated.has(nodeId)) return "accounted";
    this.#issuers.set(nodeId, true);
    return "missing";
  }

  /** The pods whose termination the operator should confirm, newest first. */
  unconfirmed(): readonly NodeId[] {
    const departed = [...this.#departed.values()].map(({ nodeId }) => nodeId);
    return [...new Set([...departed, ...this.#issuers.keys()].reverse())];
  }

  /** Records that the operator has confirmed these pods as terminated or deleted. */
  confirmTerminated(nodeIds: readonly NodeId[]): void {
    for (const nodeId of nodeIds) {
      this.#terminated.set(nodeId, true);
      this.#issuers.delete(nodeId);
    }
    for (const [key, { nodeId }] of this.#departed) {
      if (this.#terminated.has(nodeId)) this.#departed.delete(key);
    }
  }
}

/** Under `spillway up` a node id is `PROGRAM-REPLICA.HASH`, with the hash of its project. */
function projectOf(nodeId: NodeId): string | undefined {
  return /\.([^.]*)$/.exec(nodeId)?.[1];
}
