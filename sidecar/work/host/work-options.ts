/**
 * Converts resources into engine options and contracts. All are converted before any is applied, so
 * that a configuration is applied atomically.
 */
import { capabilityOptions, type CapabilityOptions } from "../worker/capability-options.ts";
import { demandOptions, type DemandOptions } from "../jobs/demand-options.ts";
import { NodeError } from "../../../runtime/node-error.ts";
import { encodeSchedules } from "../../contract/encode-schedules.ts";
import { ContractCache, type NodeContract } from "./contracts.ts";
import type { WorkResources } from "../service/work-resource.ts";

export interface PreparedDemand {
  readonly name: string;
  readonly uid?: string | undefined;
  readonly isStandby?: boolean | undefined;
  readonly contract: NodeContract;
  readonly options: DemandOptions;
}

export interface PreparedCapability {
  readonly name: string;
  readonly contract: NodeContract;
  readonly options: CapabilityOptions;
}

/** A configuration that is ready to be applied. */
export interface PreparedWork {
  readonly demands: readonly PreparedDemand[];
  readonly capabilities: readonly PreparedCapability[];
}

/**
 * Resolves every contract of a configuration.
 * @throws {NodeError} `CONTRACT_UNRESOLVED`, or `CONFIG_INVALID` for a schedule. Both name the
 *   resource.
 */
export function prepareWork(resources: WorkResources, contracts: ContractCache): PreparedWork {
  const contractOf = contracts.resolveAll(resources);
  return {
    demands: resources.demands.map(({ name, uid, isStandby, contract: source, settings }) => {
      const contract = contractOf(source);
      const encoded = encodeSchedules(settings.schedules, contract.resolved.request, Date.now());
      if (!encoded.ok) throw new NodeError("CONFIG_INVALID", `${name}: ${encoded.message}`);
      const options = demandOptions(settings, encoded.schedules);
      return { name, uid, isStandby, contract, options };
    }),
    capabilities: resources.capabilities.map(({ name, contract, settings }) => ({
      name,
      contract: contractOf(contract),
      options: capabilityOptions(settings),
    })),
  };
}

/**
 * Validates the contracts of a configuration without applying it.
 * @throws {NodeError} like `prepareWork`.
 */
export function checkWork(resources: WorkResources): void {
  prepareWork(resources, new ContractCache());
}

/** Whether applying `next` over `current` would change nothing. */
export function isSamePrepared(
  next: PreparedDemand | PreparedCapability,
  current: PreparedDemand | PreparedCapability,
): boolean {
  const sameContract = next.contract.work === current.contract.work;
  return sameContract && JSON.stringify(next.options) === JSON.stringify(current.options);
}
