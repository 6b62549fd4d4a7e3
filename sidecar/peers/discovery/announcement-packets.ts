/**
 * Splits a node's announcement into packets. Each packet is self-contained: it has the node, its
 * addresses and some of its demands. A lost packet delays only those demands, until the next round.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import {
  type Announcement,
  AnnouncementSchema,
  type DemandSummary,
  DemandSummarySchema,
} from "../../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import { discoveryLimits } from "./discovery-limits.ts";

/** The fields that every packet of a round contains. */
export interface AnnouncedNode {
  readonly clusterId: string;
  readonly namespace: string;
  readonly nodeId: string;
  readonly incarnation: number;
  readonly addresses: readonly string[];
  readonly peerPort: number;
  /** SHA-256 of the leaf certificate, 32 bytes. Empty if there is none. */
  readonly fingerprint: Uint8Array;
  readonly ttlMs: number;
}

/** The overhead of SignedAnnouncement: version (2), length of the announcement (3), MAC (18). */
const envelopeBytes = 2 + 3 + 18;
/**
 * The maximum size of the fields that are set later: sequence, send time, packet index and count.
 */
const lateFieldBytes = 11 + 11 + 3 + 3;

/**
 * Builds the packets of one round. `sentAtMs` stays 0 until a packet is signed.
 * @param firstSequence The sequence number of the first packet. The others follow consecutively.
 * @returns 1 to 256 packets. If there are too many demands, the last ones are left out.
 */
export function makePackets(
  node: AnnouncedNode,
  demands: readonly DemandSummary[],
  firstSequence: number,
): Announcement[] {
  const parts = splitDemands(demands, demandCapacityBytes(node));
  return parts.map((part, i) =>
    create(AnnouncementSchema, {
      ...fixedPart(node),
      demands: [...part],
      sequence: BigInt(firstSequence + i),
      packetIndex: i,
      packetCount: parts.length,
    }),
  );
}

/** Builds the packet that announces a shutdown. */
export function makeGoodbye(node: AnnouncedNode, sequence: number): Announcement {
  return create(AnnouncementSchema, {
    ...fixedPart(node),
    sequence: BigInt(sequence),
    packetCount: 1,
    goodbye: true,
  });
}

function fixedPart(node: AnnouncedNode) {
  return {
    clusterId: node.clusterId,
    namespace: node.namespace,
    nodeId: node.nodeId,
    incarnation: BigInt(node.incarnation),
    addresses: node.addresses.slice(0, discoveryLimits.addressesPerNode),
    sessionPort: node.peerPort,
    certificateFingerprint: node.fingerprint,
    ttlMs: node.ttlMs,
  };
}

function demandCapacityBytes(node: AnnouncedNode): number {
  const fixed = toBinary(AnnouncementSchema, create(AnnouncementSchema, fixedPart(node)));
  return discoveryLimits.packetBytes - envelopeBytes - lateFieldBytes - fixed.length;
}

function splitDemands(demands: readonly DemandSummary[], capacityBytes: number): DemandSummary[][] {
  let part: DemandSummary[] = [];
  const parts = [part];
  let leftBytes = capacityBytes;
  for (const demand of demands.slice(0, discoveryLimits.demandsPerNode)) {
    const body = toBinary(DemandSummarySchema, demand).length;
    // Tag, length and body. A summary is normally shorter than 128 bytes.
    const sizeBytes = 1 + (body < 128 ? 1 : 2) + body;
    if (sizeBytes > capacityBytes) continue;
    if (sizeBytes > leftBytes) {
      if (parts.length === discoveryLimits.packetsPerRound) break;
      part = [];
      parts.push(part);
      leftBytes = capacityBytes;
    }
    part.push(demand);
    leftBytes -= sizeBytes;
  }
  return parts;
}
