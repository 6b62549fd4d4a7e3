/**
 * Computes the encoded size of a response without encoding all of it. Resource and peer entries are
 * immutable and are sent to many sidecars, so the size of each is cached.
 */
import { create, type DescMessage, type MessageShape, toBinary } from "@bufbuild/protobuf";
import {
  AttachResponseSchema,
  type ConfigDelta,
  ConfigDeltaSchema,
  type PeersDelta,
  PeersDeltaSchema,
  PeerSchema,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import { ResourceSchema } from "../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import type { ResponseKind } from "./attachment.ts";

const sizeCache = new WeakMap<object, number>();

/** @returns the size of the encoded AttachResponse in bytes. */
export function responseBytes(kind: ResponseKind): number {
  switch (kind.case) {
    case "configDelta":
      return withFieldOverhead(configDeltaBytes(kind.value));
    case "peersDelta":
      return withFieldOverhead(peersDeltaBytes(kind.value));
    default:
      return toBinary(AttachResponseSchema, create(AttachResponseSchema, { kind })).byteLength;
  }
}

/** The value of the metric label `kind` for a response. */
export function responseLabel(kind: ResponseKind): string {
  switch (kind.case) {
    case "configDelta":
      return kind.value.base === undefined ? "configSnapshot" : "configDelta";
    case "peersDelta":
      return kind.value.base === undefined ? "peersSnapshot" : "peersDelta";
    default:
      return kind.case ?? "none";
  }
}

function configDeltaBytes(delta: ConfigDelta): number {
  const rest = toBinary(ConfigDeltaSchema, { ...delta, resources: [] }).byteLength;
  return rest + entriesBytes(ResourceSchema, delta.resources);
}

function peersDeltaBytes(delta: PeersDelta): number {
  const rest = toBinary(PeersDeltaSchema, { ...delta, peers: [] }).byteLength;
  return rest + entriesBytes(PeerSchema, delta.peers);
}

function entriesBytes<D extends DescMessage>(
  schema: D,
  entries: readonly MessageShape<D>[],
): number {
  let bytes = 0;
  for (const entry of entries) {
    const cached = sizeCache.get(entry);
    const length = cached ?? toBinary(schema, entry).byteLength;
    if (cached === undefined) sizeCache.set(entry, length);
    bytes += withFieldOverhead(length);
  }
  return bytes;
}

/** Adds the bytes of a field's tag and length prefix. Every tag that is used here is one byte. */
function withFieldOverhead(bytes: number): number {
  let lengthBytes = 1;
  for (let rest = bytes; rest >= 0x80; rest >>>= 7) lengthBytes += 1;
  return 1 + lengthBytes + bytes;
}
