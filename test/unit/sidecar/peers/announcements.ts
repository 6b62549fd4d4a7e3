/** Builds demand summaries and announcements for tests. */
import { create } from "@bufbuild/protobuf";
import type { MessageInitShape } from "@bufbuild/protobuf";
import {
  type Announcement,
  AnnouncementSchema,
  type DemandSummary,
  DemandSummarySchema,
} from "../../../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import type { AnnouncedNode } from "../../../../sidecar/peers/discovery/announcement-packets.ts";

/** A demand with valid counts. */
export function demand(
  name: string,
  fields: Partial<Omit<DemandSummary, "$typeName">> = {},
): DemandSummary {
  return create(DemandSummarySchema, {
    routeHash: 7n,
    name,
    desiredProviders: 2,
    maxProviders: 4,
    connectedWorkers: 0,
    ...fields,
  });
}

/** A valid announcement of node `b`, sent at 1,000,000 ms. */
export function announcement(
  fields: MessageInitShape<typeof AnnouncementSchema> = {},
): Announcement {
  return create(AnnouncementSchema, {
    clusterId: "c",
    namespace: "ns",
    nodeId: "b",
    incarnation: 1n,
    sequence: 1n,
    sentAtMs: 1_000_000n,
    addresses: ["10.0.0.2"],
    sessionPort: 7000,
    ttlMs: 25_000,
    packetCount: 1,
    ...fields,
  });
}

/** The fields that a node announces about itself, without demands. */
export function announcedNode(fields: Partial<AnnouncedNode> = {}): AnnouncedNode {
  return {
    clusterId: "c",
    namespace: "ns",
    nodeId: "a",
    incarnation: 1,
    addresses: ["10.0.0.1"],
    peerPort: 7000,
    fingerprint: new Uint8Array(32).fill(0xab),
    ttlMs: 25_000,
    ...fields,
  };
}
