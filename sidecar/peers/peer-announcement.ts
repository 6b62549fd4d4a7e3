/**
 * The announcement of a node's demands over an open connection. It is the same message as in
 * multicast, but is not signed, because the connection has authenticated the sender.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import {
  type Announcement,
  AnnouncementSchema,
  type DemandSummary,
} from "../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import { isName } from "./discovery/index.ts";
import type { PeerIdentity, CloseCode } from "./transport/ports.ts";
import { errorMessage } from "../../runtime/error-message.ts";
import { readMessage } from "../../runtime/pure/read-message.ts";

export const maxAnnouncedDemands = 1_000;

/** 1,000 demands with the longest names take 112 KiB. */
export const maxAnnouncementBytes = 128 * 1_024;

export interface AnnouncingNode {
  readonly clusterId: string;
  readonly namespace: string;
  readonly nodeId: string;
  readonly incarnation: number;
}

/**
 * The demands of a peer, or why its connection must be closed. The rest of the announcement is not
 * used: the connection has proved the identity, and other sources supply the endpoints.
 */
export type PeerAnnouncement =
  | { readonly ok: true; readonly demands: readonly DemandSummary[] }
  | { readonly ok: false; readonly code: CloseCode; readonly reason: string };

export function encodePeerAnnouncement(
  self: AnnouncingNode,
  demands: readonly DemandSummary[],
): Uint8Array {
  return toBinary(
    AnnouncementSchema,
    create(AnnouncementSchema, {
      ...self,
      incarnation: BigInt(self.incarnation),
      demands: [...demands],
      packetCount: 1,
    }),
  );
}

/** @param bytes May be a temporary view. The result does not refer to it. */
export function decodePeerAnnouncement(bytes: Uint8Array, peer: PeerIdentity): PeerAnnouncement {
  if (bytes.length > maxAnnouncementBytes) {
    const reason = `the announcement has ${bytes.length} bytes; allowed: ${maxAnnouncementBytes}`;
    return { ok: false, code: "LIMIT_EXCEEDED", reason };
  }
  let announcement: Announcement;
  try {
    announcement = readMessage(AnnouncementSchema, bytes.slice());
  } catch (error) {
    const reason = errorMessage(error);
    return { ok: false, code: "MALFORMED", reason: `the announcement cannot be read: ${reason}` };
  }
  const same =
    announcement.nodeId === peer.nodeId &&
    announcement.clusterId === peer.clusterId &&
    announcement.namespace === peer.namespace &&
    announcement.incarnation === BigInt(peer.incarnation);
  if (!same) {
    const reason = `node ${peer.nodeId} announced itself as ${announcement.nodeId.slice(0, 100)}`;
    return { ok: false, code: "IDENTITY_MISMATCH", reason };
  }
  const count = announcement.demands.length;
  if (count > maxAnnouncedDemands) {
    const reason = `the announcement has ${count} Demands; allowed: ${maxAnnouncedDemands}`;
    return { ok: false, code: "LIMIT_EXCEEDED", reason };
  }
  if (!announcement.demands.every(({ name }) => isName(name))) {
    const reason = "the name of a demand is not 1 to 63 characters of [-A-Za-z0-9.]";
    return { ok: false, code: "MALFORMED", reason };
  }
  return { ok: true, demands: announcement.demands };
}
