/**
 * Measures whether multicast reaches other nodes. Announcements serve as probes: every node sends
 * one at start, one after 50–150 ms, and one per period. A node counts as unheard if another source
 * knows it and it has had time to announce itself.
 */
import { assertNever, type NodeId } from "../../../runtime/pure/ports.ts";
import { announcementSources, type DiscoverySource } from "./sighting.ts";

/** The possible results of the measurement. */
export const multicastFindings = [
  /** Multicast is switched off, or there is no key to sign announcements with. */
  "DISABLED",
  /** There is no interface for multicast, or the group cannot be bound. */
  "NO_INTERFACE",
  /** No source knows another node, so there is nobody to hear. */
  "NOBODY_KNOWN",
  /** Other nodes are known, but not all of them have had time to announce themselves. */
  "MEASURING",
  /** Nodes are known, and none of them is heard. */
  "NONE_HEARD",
  /** Nodes on this host are heard, but none on other hosts. */
  "ONLY_SAME_NODE",
  /** Some nodes are heard, and the hosts do not explain which. */
  "SOME_HEARD",
  /** Every known node is heard. */
  "ALL_HEARD",
] as const;

export type MulticastFinding = (typeof multicastFindings)[number];

/** A finding with the counts behind it. */
export interface MulticastReach {
  readonly finding: MulticastFinding;
  /** Known nodes whose announcements are heard by multicast, directly or through the agent. */
  readonly heard: number;
  /** The heard nodes, plus the known nodes that have had time to be heard. */
  readonly known: number;
}

export interface KnownNode {
  readonly nodeId: NodeId;
  readonly sources: readonly DiscoverySource[];
}

/** The input of one measurement. */
export interface MulticastSample {
  readonly neighbours: readonly KnownNode[];
  /** The Kubernetes node that this node runs on. Empty if unknown. */
  readonly ownKubeNode: string;
  /** The Kubernetes node that another node runs on. Empty or undefined if unknown. */
  readonly kubeNodeOf: (nodeId: NodeId) => string | undefined;
  /** Whether there is an interface to multicast on. */
  readonly hasInterface: boolean;
}

/** Compares the nodes that are known with those that are heard. */
export class MulticastMeter {
  readonly #graceMs: number;
  /** When each of the currently known nodes became known. */
  #knownSinceMs: ReadonlyMap<NodeId, number> = new Map();
  /** When the grace period of the first nodes ends. Later nodes do not restart it. */
  #graceEndsAtMs: number | undefined;

  /** @param graceMs The time within which a live node's announcement should arrive. */
  constructor(graceMs: number) {
    this.#graceMs = graceMs;
  }

  /** O(neighbours). @param nowMs Monotonic time. */
  measure(sample: MulticastSample, nowMs: number): MulticastReach {
    const sinceMs = new Map(
      sample.neighbours.map(({ nodeId }) => [nodeId, this.#knownSinceMs.get(nodeId) ?? nowMs]),
    );
    this.#knownSinceMs = sinceMs;
    if (!sample.hasInterface) return { finding: "NO_INTERFACE", heard: 0, known: 0 };
    if (sample.neighbours.length > 0) this.#graceEndsAtMs ??= nowMs + this.#graceMs;
    const heard = sample.neighbours.filter(isHeard);
    const silent = sample.neighbours.filter((it) => !isHeard(it));
    const unheard = silent.filter(
      ({ nodeId }) => nowMs - (sinceMs.get(nodeId) ?? nowMs) >= this.#graceMs,
    );
    const isInGrace = silent.length > 0 && nowMs < (this.#graceEndsAtMs ?? Infinity);
    return {
      finding: isInGrace ? "MEASURING" : findingOf(heard, unheard, sample),
      heard: heard.length,
      known: heard.length + unheard.length,
    };
  }
}

/** The discovery agent passes on what it has received by multicast. */
function isHeard({ sources }: KnownNode): boolean {
  return announcementSources.some((it) => sources.includes(it));
}

function findingOf(
  heard: readonly KnownNode[],
  unheard: readonly KnownNode[],
  { neighbours, ownKubeNode, kubeNodeOf }: MulticastSample,
): MulticastFinding {
  if (neighbours.length === 0) return "NOBODY_KNOWN";
  if (unheard.length === 0) return heard.length === 0 ? "MEASURING" : "ALL_HEARD";
  if (heard.length === 0) return "NONE_HEARD";
  const isHere = ({ nodeId }: KnownNode): boolean =>
    ownKubeNode !== "" && kubeNodeOf(nodeId) === ownKubeNode;
  const isElsewhere = (node: KnownNode): boolean =>
    !isHere(node) && (kubeNodeOf(node.nodeId) ?? "") !== "";
  const isLimited = heard.every(isHere) && unheard.every(isElsewhere);
  return isLimited ? "ONLY_SAME_NODE" : "SOME_HEARD";
}

/** Describes a finding in one sentence. */
export function formatReach({ finding, heard, known }: MulticastReach): string {
  const counts = `${String(heard)} of ${String(known)} known nodes are heard by multicast`;
  switch (finding) {
    case "DISABLED":
      return "multicast is off";
    case "NO_INTERFACE":
      return "there is no interface to multicast on";
    case "NOBODY_KNOWN":
      return "no other node is known by any source";
    case "MEASURING":
      return "other nodes are known; not all have had time to be heard";
    case "NONE_HEARD":
      return `${String(known)} nodes are known by other sources; none is heard by multicast`;
    case "ONLY_SAME_NODE":
      return `${counts}, those of the same machine only`;
    case "SOME_HEARD":
    case "ALL_HEARD":
      return counts;
    default:
      return assertNever(finding);
  }
}
