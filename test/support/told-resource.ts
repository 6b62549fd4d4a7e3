/** Resources as a sidecar is told them, for tests. */
import { create } from "@bufbuild/protobuf";
import {
  type Resource,
  ResourceSchema,
} from "../../proto/gen/spillway/control/v1/node_config_pb.ts";

/** What a test says of one; messages are `echo.v1.Ask` and `echo.v1.Answer` unless it does. */
export interface ToldResource {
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

/** Makes one. */
export function toldResource({
  kind = "Demand",
  uid = "",
  generation = 1,
  name = uid,
  request = "echo.v1.Ask",
  response = "echo.v1.Answer",
  descriptorSet = "",
  spec = {},
}: ToldResource): Resource {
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
