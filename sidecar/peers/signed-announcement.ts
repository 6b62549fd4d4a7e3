/**
 * Signs and verifies announcements. The MAC is HMAC-SHA256, truncated to 16
 * bytes, which is the half that RFC 2104 §5 recommends. Its key is derived for each namespace, so a
 * pod that is given only that key cannot sign for another namespace.
 */
import { createHash, createHmac, timingSafeEqual } from "node:crypto";
import { isIP } from "node:net";
import { create, toBinary } from "@bufbuild/protobuf";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import {
  type Announcement,
  AnnouncementSchema,
  type SignedAnnouncement,
  SignedAnnouncementSchema,
} from "../../proto/gen/spillway/discovery/v1/announcement_pb.ts";
import { readMessage } from "../../runtime/pure/read-message.ts";
import { type AnnouncementRefusal, discoveryLimits } from "./discovery/index.ts";

/** The version of SignedAnnouncement that is written and accepted. */
export const announcementVersion = 1;

const macBytes = 16;
const noBytes = new Uint8Array(0);

/** The key that signs and verifies the announcements of one namespace. */
export interface AnnouncementKey {
  readonly clusterId: string;
  readonly namespace: string;
  /** HMAC-SHA256(clusterKey, "announcement/" + namespace), 32 bytes. It is a secret. */
  readonly key: Uint8Array;
}

/** An announcement with a valid MAC, or the reason why it was refused. */
export type VerifiedAnnouncement =
  | { readonly ok: true; readonly announcement: Announcement }
  | { readonly ok: false; readonly reason: AnnouncementRefusal };

/** Derives the key of a namespace. @param clusterKey The cluster's secret, 32 bytes. */
export function announcementKey(
  clusterKey: Uint8Array,
  clusterId: string,
  namespace: string,
): AnnouncementKey {
  const key = createHmac("sha256", clusterKey).update(`announcement/${namespace}`).digest();
  return { clusterId, namespace, key };
}

/** Encodes and signs an announcement as one packet. `makePackets` keeps it within 1,200 bytes. */
export function signAnnouncement(announcement: Announcement, key: AnnouncementKey): Uint8Array {
  const bytes = toBinary(AnnouncementSchema, announcement);
  return toBinary(
    SignedAnnouncementSchema,
    create(SignedAnnouncementSchema, {
      version: announcementVersion,
      announcement: bytes,
      mac: computeMac(bytes, key),
    }),
  );
}

/**
 * Decodes an untrusted packet, and checks its size, format, version, MAC, cluster and namespace. It
 * never throws. If the MAC is wrong, only the claimed origin is read: a packet of another cluster
 * has another key, and would otherwise be reported as a forgery.
 */
export function verifyAnnouncement(bytes: Uint8Array, key: AnnouncementKey): VerifiedAnnouncement {
  if (bytes.length > discoveryLimits.packetBytes) return refused("OVERSIZE");
  const signed = signedParts(bytes);
  if (signed === undefined) return refused("MALFORMED");
  if (signed.version !== announcementVersion) return refused("UNKNOWN_VERSION");
  const isAuthentic =
    signed.mac.length === macBytes &&
    timingSafeEqual(signed.mac, computeMac(signed.announcement, key));
  const announcement = isAuthentic ? decodeAnnouncement(signed.announcement) : undefined;
  const origin = isAuthentic ? announcement : originOf(signed.announcement);
  if (origin === undefined) return refused("MALFORMED");
  if (origin.clusterId !== key.clusterId) return refused("OTHER_CLUSTER");
  if (origin.namespace !== key.namespace) return refused("OTHER_NAMESPACE");
  return announcement === undefined ? refused("BAD_MARK") : { ok: true, announcement };
}

type Origin = Pick<Announcement, "clusterId" | "namespace">;

/**
 * Reads the origin that an untrusted packet claims. Verifying it would take the namespace's key.
 * @returns undefined if the packet is not an announcement.
 */
export function announcedOrigin(bytes: Uint8Array): Origin | undefined {
  const signed = signedParts(bytes);
  return signed && originOf(signed.announcement);
}

/**
 * Identifies a route: the first 8 bytes of SHA-256 over the three names, each followed by a zero
 * byte. Names contain no zero byte, so the input is unambiguous. The bytes are read little-endian,
 * so that the fixed64 on the wire has them in their original order.
 */
export function routeHash(namespace: string, request: string, response: string): bigint {
  const hash = createHash("sha256");
  for (const name of [namespace, request, response]) hash.update(`${name}\0`);
  return hash.digest().readBigUInt64LE(0);
}

function computeMac(bytes: Uint8Array, key: AnnouncementKey): Uint8Array {
  return createHmac("sha256", key.key).update(bytes).digest().subarray(0, macBytes);
}

function signedParts(
  bytes: Uint8Array,
): Pick<SignedAnnouncement, "version" | "announcement" | "mac"> | undefined {
  const [version = 0, announcement = noBytes, mac = noBytes] = firstFields(bytes, 3) ?? [noBytes];
  const isWellFormed = typeof version === "number" && typeof announcement === "object";
  return isWellFormed && typeof mac === "object" ? { version, announcement, mac } : undefined;
}

function originOf(announcement: Uint8Array): Origin | undefined {
  const [clusterId = noBytes, namespace = noBytes] = firstFields(announcement, 2) ?? [0];
  if (typeof clusterId === "number" || typeof namespace === "number") return undefined;
  const [cluster, name] = [clusterId, namespace].map((it) => Buffer.from(it).toString());
  return { clusterId: cluster ?? "", namespace: name ?? "" };
}

/**
 * Reads the first `count` fields of a message, which must be in order and occur once. Anybody can
 * flood the group with packets, and a full decoder takes a hundred times as long on the worst ones.
 * @returns the values, with undefined for absent fields, or undefined if the bytes are malformed.
 */
function firstFields(
  bytes: Uint8Array,
  count: number,
): readonly (number | Uint8Array | undefined)[] | undefined {
  const found: (number | Uint8Array | undefined)[] = [];
  const reader = new BinaryReader(bytes);
  try {
    while (reader.pos < reader.len) {
      const [field, type] = reader.tag();
      if (field > count || field <= found.length) break;
      found[field - 1] = type === WireType.Varint ? reader.uint32() : reader.bytes();
    }
    return found;
  } catch {
    return undefined;
  }
}

function decodeAnnouncement(bytes: Uint8Array): Announcement | undefined {
  try {
    const announcement = readMessage(AnnouncementSchema, bytes);
    // Host names are refused: a DNS lookup can be slow, and would block other lookups.
    return announcement.addresses.every((it) => isIP(it) !== 0) ? announcement : undefined;
  } catch {
    return undefined;
  }
}

function refused(reason: AnnouncementRefusal): VerifiedAnnouncement {
  return { ok: false, reason };
}
