/** Builds the messages that a sidecar sends. */
import { create } from "@bufbuild/protobuf";
import {
  type AttachRequest,
  AttachRequestSchema,
  type Hello,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { ConfigCache } from "./config-cache.ts";
import type { BoundPeerAddress } from "../../node/ports.ts";

/** A message from the sidecar to the operator. */
export type RequestKind = Exclude<AttachRequest["kind"], { case: undefined }>;

export function attachRequest(kind: RequestKind): AttachRequest {
  return create(AttachRequestSchema, { kind });
}

/** Builds the first message of a stream, which names the cached versions. */
export function createHello(
  self: Pick<Hello, "sidecarVersion" | "incarnation">,
  cache: ConfigCache,
  peerAddress: BoundPeerAddress | undefined,
): AttachRequest {
  const { configVersion, peersVersion } = cache;
  const value = {
    ...self,
    configVersion,
    peersVersion,
    descriptorSets: cache.descriptorSets().map(({ hash }) => hash),
    ...(peerAddress === undefined ? {} : { peerAddress: peerAddressOf(peerAddress) }),
  };
  return create(AttachRequestSchema, { kind: { case: "hello", value } });
}

export function peerAddressOf({ addresses, port }: BoundPeerAddress) {
  return { addresses: addresses.slice(0, 4), port };
}
