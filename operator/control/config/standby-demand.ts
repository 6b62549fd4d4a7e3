import { create } from "@bufbuild/protobuf";
import { ResourceSchema } from "../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { resourcePart } from "./config-part.ts";
import type { DesiredDemand } from "./desired-resource.ts";

const standbyDemands = new WeakMap<DesiredDemand, DesiredDemand>();

/** A Demand as it is sent to the workers that stand by for its queue. */
export function standbyDemand(demand: DesiredDemand): DesiredDemand {
  const { value } = demand.part;
  if (value.type !== "resource") return demand;
  const known = standbyDemands.get(demand);
  if (known !== undefined) return known;
  const resource = create(ResourceSchema, { ...value.resource, isStandby: true });
  const result = { ...demand, part: resourcePart(resource) };
  standbyDemands.set(demand, result);
  return result;
}
