import type { WorkContract } from "../../contract/work-contract.ts";
import {
  type PayloadCodec,
  type ResolvedContract,
  resolveContract,
} from "../../contract/contract.ts";
import { invalidPayload, redactedDetail } from "../../http/bodies/payload.ts";
import { NodeError } from "../../../runtime/node-error.ts";
import type { ContractSource, WorkResources } from "../service/work-resource.ts";

/** A contract in the two forms that a node needs. */
export interface NodeContract {
  /** The codecs that check and convert payloads. */
  readonly resolved: ResolvedContract;
  /**
   * The form that the engines compare. An unchanged contract keeps this object when the
   * configuration changes.
   */
  readonly work: WorkContract;
}

/** Caches resolved contracts, so that a new configuration only resolves those that have changed. */
export class ContractCache {
  #contracts: ReadonlyMap<string, NodeContract> = new Map();

  /**
   * Resolves every contract of a configuration, and evicts all others.
   * @returns a function that looks up the contracts of this configuration.
   * @throws {NodeError} `CONTRACT_UNRESOLVED`, with the resource and the cause. The cache is then
   *   unchanged.
   */
  resolveAll(resources: WorkResources): (contract: ContractSource) => NodeContract {
    const next = new Map<string, NodeContract>();
    for (const { name, contract } of [...resources.demands, ...resources.capabilities]) {
      const key = keyOf(contract);
      next.set(key, this.#contracts.get(key) ?? resolve(resources, contract, name));
    }
    this.#contracts = next;
    return (contract) => {
      const found = next.get(keyOf(contract));
      if (found === undefined) {
        throw new NodeError("CONTRACT_UNRESOLVED", "a contract of another configuration");
      }
      return found;
    };
  }
}

/** Why a payload is invalid. The sentence is shown to people who may not see payloads. */
export function validatePayload(codec: PayloadCodec, payload: Uint8Array): string | undefined {
  const failure = codec.check(payload);
  return failure && redactedDetail(invalidPayload(failure));
}

function keyOf(contract: ContractSource): string {
  return `${contract.request} ${contract.response} ${contract.descriptorSet}`;
}

function resolve(
  { descriptorSets }: WorkResources,
  contract: ContractSource,
  resource: string,
): NodeContract {
  const set = descriptorSets.find((each) => each.hash === contract.descriptorSet);
  const result = resolveContract(contract, set?.content ?? new Uint8Array());
  if (!result.ok) {
    throw new NodeError("CONTRACT_UNRESOLVED", `${resource}: ${result.failure.message}`);
  }
  const { hash, descriptorSet } = result.contract;
  const { request, response } = contract;
  return {
    resolved: result.contract,
    work: { request, response, contractHash: hash, descriptorSet },
  };
}
