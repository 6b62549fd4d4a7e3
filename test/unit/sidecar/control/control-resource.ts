/** Builds resources in the form that the operator sends to a sidecar. */
import { create } from "@bufbuild/protobuf";
import {
  type Resource,
  ResourceSchema,
} from "../../../../proto/gen/spillway/control/v1/node_config_pb.ts";

/** The fields that a test can set. The default messages are `echo.v1.Ask` and `echo.v1.Answer`. */
export interface ControlResourceOptions {
  /** @default Demand */
  readonly kind?: string;
  readonly uid?: string;
  readonly generation?: number;
  /** @default the uid */
  readonly name?: string;
  readonly request?: string;
  readonly response?: string;
  /** Hash. @default none */
  readonly descriptorSet?: string;
  /** As a manifest has it, without selector and contract. */
  readonly spec?: object;
}

/** Builds a resource. */
export function controlResource({
  kind = "Demand",
  uid = "",
  generation = 1,
  name = uid,
  request = "echo.v1.Ask",
  response = "echo.v1.Answer",
  descriptorSet = "",
  spec = {},
}: ControlResourceOptions): Resource {
  const contract = kind === "SessionTier" ? {} : { contract: { request, response } };
  return create(ResourceSchema, {
    uid,
    kind,
    name,
    descriptorSet,
    generation: BigInt(generation),
    spec: JSON.stringify({ ...contract, ...spec }),
  });
}
