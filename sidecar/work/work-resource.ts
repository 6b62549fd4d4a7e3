import type { CapabilitySettings, DemandSettings } from "../../resources/settings/index.ts";
import type { ContractNames } from "../../runtime/pure/contract-names.ts";

/** A contract, by the names of its messages and the descriptors that define them. */
export interface ContractSource extends ContractNames {
  /** Hash of the descriptor set: SHA-256, hex. Empty for a JSON contract. */
  readonly descriptorSet: string;
}

/** Every place that can have items of a Demand. */
export interface QueueRoster {
  /** Nodes that have had the Demand during this run. */
  readonly nodes: readonly string[];
  /** Nodes that left items of it on a disk which no sidecar reads. */
  readonly stranded: readonly string[];
}

/** A Demand or a Capability of this node. */
export interface WorkResource<Settings> {
  readonly name: string;
  readonly contract: ContractSource;
  readonly settings: Settings;
  /** Of a Demand under `spillway up`. Absent: nobody has such a list. */
  readonly roster?: QueueRoster;
}

/** What a node works by. */
export interface WorkResources {
  readonly demands: readonly WorkResource<DemandSettings>[];
  readonly capabilities: readonly WorkResource<CapabilitySettings>[];
  /** Encoded FileDescriptorSets, by the hash that contracts name. */
  readonly descriptorSets: readonly { readonly hash: string; readonly content: Uint8Array }[];
}
