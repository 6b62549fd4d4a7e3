import type {
  Announcement,
  DemandSummary,
} from "../../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import type { Incarnation, NodeId } from "../../../runtime/pure/ports.ts";
import { discoveryLimits } from "./discovery-limits.ts";
import { isNodeId } from "../../../runtime/pure/node-id.ts";
import type { AnnouncementRefusal } from "./refusal.ts";
import { ReplayWindow } from "./replay-window.ts";
import { demandKey, type Endpoint, type Sighting } from "./sighting.ts";

export type IntakeResult =
  | { readonly type: "refused"; readonly reason: AnnouncementRefusal }
  /** Our own packet, looped back. */
  | { readonly type: "own" }
  | { readonly type: "goodbye"; readonly nodeId: NodeId; readonly incarnation: Incarnation }
  | {
      readonly type: "heard";
      readonly sighting: Sighting & { readonly incarnation: Incarnation };
      /** True if the node is unknown, has restarted, or was silent for longer than its TTL. */
      readonly isNew: boolean;
    };

export interface ReceivedAnnouncement {
  readonly announcement: Announcement;
  /** The unauthenticated source address. An IPv6 link-local one includes its zone. */
  readonly fromAddress: string;
  /** This node's wall clock when the packet arrived. */
  readonly receivedAtEpochMs: number;
}

/** The state that is kept for each sender. */
interface Sender {
  readonly incarnation: Incarnation;
  readonly window: ReplayWindow;
  /** The sequence number of the first packet of the newest round. */
  roundFirstSequence: number;
  /** The indexes of the packets of that round that have arrived. */
  roundPacketIndexes: Set<number>;
  /** The keys of the accepted demands in those packets. */
  roundDemands: Set<string>;
  demands: Map<string, DemandSummary>;
  heardAtMs: number;
  ttlMs: number;
}

/**
 * Rejects invalid and replayed announcements, and merges the packets of a round.
 * signed-announcement.ts has already checked their size, version, cluster, namespace and MAC.
 * neighbour-list.ts explains the protocol.
 */
export class AnnouncementIntake {
  readonly #nodeId: NodeId;
  readonly #incarnation: Incarnation;
  readonly #replayWindowMs: number;
  readonly #senders = new Map<NodeId, Sender>();

  /** @param own.replayWindowMs The clock skew allowed for the first packet of an incarnation. */
  constructor(own: { nodeId: NodeId; incarnation: Incarnation; replayWindowMs: number }) {
    this.#nodeId = own.nodeId;
    this.#incarnation = own.incarnation;
    this.#replayWindowMs = own.replayWindowMs;
  }

  /** Validates one packet. The checks run in the order of `announcementRefusals`. */
  receive(received: ReceivedAnnouncement, nowMs: number): IntakeResult {
    const { announcement } = received;
    if (!isWithinLimits(announcement)) return refused("MALFORMED");
    const incarnation = Number(announcement.incarnation);
    if (announcement.nodeId === this.#nodeId) {
      return incarnation === this.#incarnation ? { type: "own" } : refused("OWN_NODE_ID");
    }
    const known = this.#senders.get(announcement.nodeId);
    if (known !== undefined && incarnation < known.incarnation) return refused("OLD_INCARNATION");
    const isNew =
      known === undefined ||
      incarnation > known.incarnation ||
      nowMs - known.heardAtMs > known.ttlMs;
    let sender = known;
    if (sender === undefined || incarnation > sender.incarnation) {
      const admitted = this.#admit(received, incarnation, nowMs);
      if (typeof admitted === "string") return refused(admitted);
      sender = admitted;
    }
    const seen = sender.window.accept(Number(announcement.sequence));
    if (seen !== "new") return refused(seen === "duplicate" ? "DUPLICATE" : "REPLAYED");
    this.#senders.set(announcement.nodeId, sender);
    sender.heardAtMs = nowMs;
    sender.ttlMs = announcement.ttlMs;
    if (announcement.goodbye) {
      sender.demands.clear();
      // Treat the node as expired, so that its next announcement counts as new.
      sender.heardAtMs = -Infinity;
      return { type: "goodbye", nodeId: announcement.nodeId, incarnation };
    }
    mergeRound(sender, announcement);
    return { type: "heard", isNew, sighting: sightingOf(received, incarnation, sender) };
  }

  /** Forgets senders whose recorded packets would fail the clock check anyway. */
  sweep(nowMs: number): void {
    for (const [nodeId, sender] of this.#senders) {
      const retentionMs = 2 * this.#replayWindowMs + sender.ttlMs;
      if (sender.heardAtMs === -Infinity) sender.heardAtMs = nowMs - sender.ttlMs - 1;
      if (nowMs - sender.heardAtMs > retentionMs) this.#senders.delete(nodeId);
    }
  }

  #admit(
    received: ReceivedAnnouncement,
    incarnation: Incarnation,
    nowMs: number,
  ): Sender | AnnouncementRefusal {
    const { announcement, receivedAtEpochMs } = received;
    const skewMs = Math.abs(Number(announcement.sentAtMs) - receivedAtEpochMs);
    if (skewMs > this.#replayWindowMs) return "TIME_WINDOW";
    if (!this.#senders.has(announcement.nodeId) && this.#senders.size >= discoveryLimits.nodes) {
      this.sweep(nowMs);
      if (this.#senders.size >= discoveryLimits.nodes) return "TOO_MANY_NODES";
    }
    return {
      incarnation,
      window: new ReplayWindow(),
      roundFirstSequence: -1,
      roundPacketIndexes: new Set(),
      roundDemands: new Set(),
      demands: new Map(),
      heardAtMs: nowMs,
      ttlMs: announcement.ttlMs,
    };
  }
}

function refused(reason: AnnouncementRefusal): IntakeResult {
  return { type: "refused", reason };
}

/**
 * Adds the demands of a packet at once. A demand that is no longer announced is removed only when a
 * round is complete, because until then it could be in a missing packet.
 */
function mergeRound(sender: Sender, announcement: Announcement): void {
  const first = Number(announcement.sequence) - announcement.packetIndex;
  // A late packet of an older round would restore outdated counts or demands.
  if (first < sender.roundFirstSequence) return;
  if (first > sender.roundFirstSequence) {
    sender.roundFirstSequence = first;
    sender.roundPacketIndexes = new Set();
    sender.roundDemands = new Set();
  }
  for (const demand of announcement.demands) {
    const key = demandKey(demand);
    if (sender.demands.size >= discoveryLimits.demandsPerNode && !sender.demands.has(key)) continue;
    sender.demands.set(key, demand);
    sender.roundDemands.add(key);
  }
  sender.roundPacketIndexes.add(announcement.packetIndex);
  if (sender.roundPacketIndexes.size !== announcement.packetCount) return;
  for (const key of sender.demands.keys()) {
    if (!sender.roundDemands.has(key)) sender.demands.delete(key);
  }
}

function sightingOf(received: ReceivedAnnouncement, incarnation: Incarnation, sender: Sender) {
  const { announcement, fromAddress } = received;
  const fingerprint = announcement.certificateFingerprint.toHex();
  return {
    nodeId: announcement.nodeId,
    incarnation,
    endpoints: endpointsOf(announcement, fromAddress),
    ...(fingerprint === "" ? {} : { fingerprint }),
    demands: [...sender.demands.values()],
    ttlMs: announcement.ttlMs,
  };
}

/**
 * Puts the source address first, because the packet got through from there. That address is not
 * authenticated, so it is used only if the signed announcement names it too, or names no address.
 */
export function endpointsOf(announcement: Announcement, fromAddress: string): Endpoint[] {
  const { addresses, sessionPort: port } = announcement;
  if (addresses.length === 0) return [{ host: fromAddress, port }];
  const sourceFirst = addresses.toSorted(
    (a, b) => Number(b === fromAddress) - Number(a === fromAddress),
  );
  return [...new Set(sourceFirst)].map((host) => ({ host, port }));
}

const addressPattern = /^[-A-Za-z0-9.:%_]+$/;
const namePattern = /^[-A-Za-z0-9.]+$/;

/** The MAC does not prove that the content is valid: another version may have other limits. */
function isWithinLimits(a: Announcement): boolean {
  const limits = discoveryLimits;
  const portOk = a.sessionPort <= 65_535 && (a.goodbye || a.sessionPort > 0);
  return (
    isNodeId(a.nodeId) &&
    a.incarnation <= BigInt(Number.MAX_SAFE_INTEGER) &&
    a.sequence >= 1n &&
    a.sequence <= BigInt(Number.MAX_SAFE_INTEGER) &&
    portOk &&
    a.ttlMs >= 1 &&
    a.ttlMs <= limits.ttlMs &&
    a.packetCount >= 1 &&
    a.packetCount <= limits.packetsPerRound &&
    a.packetIndex < a.packetCount &&
    (a.certificateFingerprint.length === 0 || a.certificateFingerprint.length === 32) &&
    a.addresses.length <= limits.addressesPerNode &&
    a.addresses.every((x) => x.length <= limits.addressLength && addressPattern.test(x)) &&
    a.demands.every((d) => isName(d.name))
  );
}

/** Whether a string is a valid name for a demand. */
export function isName(name: string): boolean {
  return name.length <= discoveryLimits.nameLength && namePattern.test(name);
}
