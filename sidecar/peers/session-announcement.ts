/**
 * What a node says of its demands over an open session: the same Announcement as over multicast,
 * unmarked, since the session has proven who speaks.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import {
  type Announcement,
  AnnouncementSchema,
  type DemandSummary,
} from "../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import { isName } from "./discovery/index.ts";
import type { PeerIdentity, SessionCloseCode } from "./transport/ports.ts";
import { errorMessage } from "../../runtime/error-message.ts";
import { readMessage } from "../../runtime/pure/read-message.ts";

/** Demands that one node may announce; docs/limits.md names it. */
export const maxAnnouncedDemands = 1_000;

/** Of one announcement: 1,000 demands with the longest names have 92 KiB. */
export const maxAnnouncementBytes = 128 * 1_024;

/** Who announces. */
export interface AnnouncingNode {
  readonly clusterId: string;
  readonly namespace: string;
  readonly nodeId: string;
  readonly incarnation: number;
}

/**
 * The demands of a peer, or how the session is to be closed. Nothing else of its announcement
 * counts: who it is the session has proven, and where it can be dialled others say.
 */
export type SessionAnnouncement =
  | { readonly ok: true; readonly demands: readonly DemandSummary[] }
  | { readonly ok: false; readonly code: SessionCloseCode; readonly reason: string };

/** @returns the bytes that every peer gets. */
export function writeSessionAnnouncement(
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

/** @param bytes may be a view that ends with the turn. */
export function readSessionAnnouncement(
  bytes: Uint8Array,
  peer: PeerIdentity,
): SessionAnnouncement {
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
