/** A resource as the sidecars that it selects are told it, in a cluster and on one machine. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import {
  type QueueRosterSchema,
  type Resource,
  ResourceSchema,
  type SharingSchema,
} from "../proto/gen/spillway/control/v1/node_config_pb.ts";
import { contractNames } from "../runtime/pure/contract-names.ts";
import type { Capability } from "./capability.ts";
import type { Contract } from "./contract.ts";
import type { Demand } from "./demand.ts";
import type { SessionTier } from "./session-tier.ts";
import {
  capabilitySettings,
  demandSettings,
  sessionTierSettings,
  writtenSettings,
} from "./settings/index.ts";

/** Where a resource comes from. */
export interface ResourceOrigin {
  readonly name: string;
  /** metadata.uid; on one machine there is none. */
  readonly uid?: string;
  /** metadata.generation; on one machine there is none. */
  readonly generation?: number;
  /** Hash of the DescriptorSet that holds the messages of its contract: SHA-256, hex. */
  readonly descriptorSet?: string;
  /** How the pods of a SessionTier share their sessions. */
  readonly sharing?: MessageInitShape<typeof SharingSchema> | undefined;
  /** All queues of a Demand; only on one machine. */
  readonly roster?: MessageInitShape<typeof QueueRosterSchema> | undefined;
}

const settingsOf = {
  Demand: demandSettings,
  Capability: capabilitySettings,
  SessionTier: sessionTierSettings,
} as const;

/** Leaves out what sidecars do not need: selectors, scaling, where the contract is described. */
export function sidecarResource(
  { kind, spec }: Pick<Demand | Capability | SessionTier, "kind" | "spec">,
  { name, uid = "", generation = 0, descriptorSet = "", sharing, roster }: ResourceOrigin,
): Resource {
  const settings = writtenSettings(settingsOf[kind], spec);
  const contract = "contract" in spec ? { contract: withoutSchema(spec.contract) } : {};
  return create(ResourceSchema, {
    ...{ uid, kind, name, descriptorSet, sharing, roster },
    generation: BigInt(generation),
    spec: JSON.stringify({ ...contract, ...settings }),
  });
}

function withoutSchema(contract: Contract): object {
  return "json" in contract ? contract : contractNames(contract);
}
