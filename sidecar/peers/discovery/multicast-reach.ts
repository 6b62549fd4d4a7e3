/**
 * Whether multicast reaches other nodes: measured, not assumed. Each announcement is a probe: every
 * node sends one at its start, one more after 50–150 ms and one each period. A node counts when
 * other sources know it and it has had time to announce itself.
 */
import { assertNever, type NodeId } from "../../../runtime/pure/ports.ts";
import type { DiscoverySource } from "./sighting.ts";

/** What was found of multicast. */
export const multicastFindings = [
  /** Switched off, or nothing to mark announcements with. */
  "DISABLED",
  /** No interface to multicast on, or the group cannot be bound. */
  "NO_INTERFACE",
  /** No other node is known by any source: nobody could be heard. */
  "NOBODY_KNOWN",
  /** Others are known; not all of them have had time to be heard. */
  "MEASURING",
  /** Nodes are known, and none of them is heard. */
  "NONE_HEARD",
  /** Some are heard, all of them of this node's machine; of other machines none is. */
  "ONLY_SAME_NODE",
  /** Some are heard, of other machines too or of machines that are not known. */
  "SOME_HEARD",
  /** Every known node is heard. */
  "ALL_HEARD",
] as const;

/** One finding of the closed list. */
export type MulticastFinding = (typeof multicastFindings)[number];

/** What was found, with the counts behind it. */
export interface MulticastReach {
  readonly finding: MulticastFinding;
  /** Known nodes whose announcements are heard by multicast. */
  readonly heard: number;
  /** Nodes that are known by any source and have had time to be heard, those heard included. */
  readonly known: number;
}

/** A known node. */
export interface KnownNode {
  readonly nodeId: NodeId;
  readonly sources: readonly DiscoverySource[];
}

/** What is looked at. */
export interface MulticastLook {
  readonly neighbours: readonly KnownNode[];
  /** Machine of this node; empty when it is not known. */
  readonly ownKubeNode: string;
  /** Machine of a node; empty or undefined when it is not known. */
  readonly kubeNodeOf: (nodeId: NodeId) => string | undefined;
  /** Whether there is an interface to multicast on. */
  readonly hasInterface: boolean;
}

/** Compares who is known with who is heard. */
export class MulticastMeasure {
  readonly #patienceMs: number;
  /** Since when a node is known; of those that are known now. */
  #knownSinceMs: ReadonlyMap<NodeId, number> = new Map();
  /** The first nodes settle together; later ones do not unsettle what was found. */
  #settledAtMs: number | undefined;

  /** @param patienceMs time in which the announcement of a node that is there should have come. */
  constructor(patienceMs: number) {
    this.#patienceMs = patienceMs;
  }

  /** Looks. @param nowMs monotonic, never less than before. Cost: a walk of the neighbours. */
  look(look: MulticastLook, nowMs: number): MulticastReach {
    const sinceMs = new Map(
      look.neighbours.map(({ nodeId }) => [nodeId, this.#knownSinceMs.get(nodeId) ?? nowMs]),
    );
    this.#knownSinceMs = sinceMs;
    if (!look.hasInterface) return { finding: "NO_INTERFACE", heard: 0, known: 0 };
    if (look.neighbours.length > 0) this.#settledAtMs ??= nowMs + this.#patienceMs;
    const heard = look.neighbours.filter(({ sources }) => sources.includes("multicast"));
    const silent = look.neighbours.filter(({ sources }) => !sources.includes("multicast"));
    const unheard = silent.filter(
      ({ nodeId }) => nowMs - (sinceMs.get(nodeId) ?? nowMs) >= this.#patienceMs,
    );
    const isSettling = silent.length > 0 && nowMs < (this.#settledAtMs ?? Infinity);
    return {
      finding: isSettling ? "MEASURING" : findingOf(heard, unheard, look),
      heard: heard.length,
      known: heard.length + unheard.length,
    };
  }
}

function findingOf(
  heard: readonly KnownNode[],
  unheard: readonly KnownNode[],
  { neighbours, ownKubeNode, kubeNodeOf }: MulticastLook,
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

/** A finding as a sentence. */
export function sentenceOfReach({ finding, heard, known }: MulticastReach): string {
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
