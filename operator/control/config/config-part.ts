import { toBinary } from "@bufbuild/protobuf";
import {
  type Resource,
  ResourceSchema,
} from "../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { digestOf, type Part } from "./snapshot.ts";

/** One entry of a sidecar's configuration. */
export type ConfigPart =
  | { readonly type: "resource"; readonly resource: Resource }
  /** The sidecar retains whatever it has cached for this uid. */
  | { readonly type: "retained"; readonly uid: string }
  /** The pod must stay unready. */
  | { readonly type: "hold" }
  | { readonly type: "trust"; readonly bundlePem: string }
  /** 32 bytes. Never log it. */
  | { readonly type: "announcementKey"; readonly key: Uint8Array };

/** Keeps a new pod unready, so that a rollout waits for its queues. */
export interface Hold {
  /** See `ConfigDelta.hold_renewal`. */
  readonly renewal: number;
  /** See `ConfigDelta.tested_nodes`. */
  readonly testedNodes: readonly string[];
}

export const holdKey = "hold";

export function holdPart({ renewal, testedNodes }: Hold): Part<ConfigPart> {
  const digest = digestOf(Buffer.from([holdKey, renewal, ...testedNodes].join(" ")));
  return { key: holdKey, digest, value: { type: "hold" } };
}

export function resourcePart(resource: Resource): Part<ConfigPart> {
  const digest = digestOf(toBinary(ResourceSchema, resource));
  return { key: resource.uid, digest, value: { type: "resource", resource } };
}

/**
 * The entry for a resource whose current settings cannot be sent. The sidecar retains the version
 * that it has.
 */
export function retainedPart(uid: string, digestSuffix = ""): Part<ConfigPart> {
  const digest = digestOf(Buffer.from(`kept ${uid} ${digestSuffix}`));
  return { key: uid, digest, value: { type: "retained", uid } };
}
