import type { CapabilitySettings, DemandSettings } from "../../../resources/settings/index.ts";
import { type ContractNames, jsonNameOf } from "../../../runtime/pure/contract-names.ts";

/** A contract, by the names of its messages and the descriptors that define them. */
export interface ContractSource extends ContractNames {
  /** The SHA-256 hash of the descriptor set, in hex. Empty for a JSON contract. */
  readonly descriptorSet: string;
}

/** A Demand or a Capability of this node. */
export interface WorkResource<Settings> {
  readonly name: string;
  /** `metadata.uid`. Only set in a cluster. */
  readonly uid?: string;
  /** A Demand that does not select this pod, which only stands by for its queue. */
  readonly isStandby?: boolean;
  /** Its JSON contract is also served as an SQS queue. */
  readonly isSqs?: boolean;
  readonly contract: ContractSource;
  readonly settings: Settings;
}

/** The work configuration of a node. */
export interface WorkResources {
  readonly demands: readonly WorkResource<DemandSettings>[];
  readonly capabilities: readonly WorkResource<CapabilitySettings>[];
  /** Encoded FileDescriptorSets, with the hashes by which contracts refer to them. */
  readonly descriptorSets: readonly { readonly hash: string; readonly content: Uint8Array }[];
}

/** @returns the name under which this pod's programs reach a resource by SQS, if they do. */
export function sqsNameOf(resource: WorkResource<unknown>): string | undefined {
  return resource.isSqs && !resource.isStandby ? jsonNameOf(resource.contract) : undefined;
}
