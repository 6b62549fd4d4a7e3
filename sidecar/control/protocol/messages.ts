/** Builds the messages that a sidecar sends. */
import { create } from "@bufbuild/protobuf";
import {
  type AttachRequest,
  AttachRequestSchema,
  type Hello,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { HeldConfig } from "./held-config.ts";
import type { BoundPeerAddress } from "../../node/ports.ts";

/** A message from the sidecar to the operator. */
export type RequestKind = Exclude<AttachRequest["kind"], { case: undefined }>;

export function toOperator(kind: RequestKind): AttachRequest {
  return create(AttachRequestSchema, { kind });
}

/** Builds the first message of a stream, which names the cached versions. */
export function helloOf(
  self: Pick<Hello, "sidecarVersion" | "incarnation">,
  held: HeldConfig,
  peerAddress: BoundPeerAddress | undefined,
): AttachRequest {
  const { configVersion, peersVersion } = held;
  const value = {
    ...self,
    configVersion,
    peersVersion,
    descriptorSets: held.descriptorSets().map(({ hash }) => hash),
    ...(peerAddress === undefined ? {} : { peerAddress: peerAddressOf(peerAddress) }),
  };
  return create(AttachRequestSchema, { kind: { case: "hello", value } });
}

export function peerAddressOf({ addresses, port }: BoundPeerAddress) {
  return { addresses: addresses.slice(0, 4), port };
}
