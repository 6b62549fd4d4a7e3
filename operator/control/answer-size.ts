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
} from "../../proto/gen/spillway/control/v1/control_pb.ts";
import { ResourceSchema } from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import type { Answer } from "./session.ts";

const measured = new WeakMap<object, number>();

/** @returns the size of the encoded AttachResponse in bytes. */
export function answerBytes(kind: Answer): number {
  switch (kind.case) {
    case "configDelta":
      return inField(configDeltaBytes(kind.value));
    case "peersDelta":
      return inField(peersDeltaBytes(kind.value));
    default:
      return toBinary(AttachResponseSchema, create(AttachResponseSchema, { kind })).byteLength;
  }
}

/** The value of the metric label `kind` for a response. */
export function answerKind(kind: Answer): string {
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
    const known = measured.get(entry);
    const length = known ?? toBinary(schema, entry).byteLength;
    if (known === undefined) measured.set(entry, length);
    bytes += inField(length);
  }
  return bytes;
}

/** Adds the bytes of a field's tag and length prefix. Every tag that is used here is one byte. */
function inField(bytes: number): number {
  let lengthBytes = 1;
  for (let rest = bytes; rest >= 0x80; rest >>>= 7) lengthBytes += 1;
  return 1 + lengthBytes + bytes;
}
