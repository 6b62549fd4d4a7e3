import { RecentMap } from "../../../runtime/pure/collections/recent-map.ts";
import type { WorkContract } from "../../contract/work-contract.ts";
import type { ContractComparer } from "./ports.ts";

/** Beyond this many cached results, the oldest is evicted and computed again when needed. */
const maxCachedResults = 100;

/** Whether a capability's contract is compatible with the demand's. */
export type Compatibility =
  | { readonly kind: "compatible" }
  /** `reason` is one clause that says what differs. */
  | { readonly kind: "incompatible"; readonly reason: string }
  /** The capability must send its descriptors first. `reason` names both contracts. */
  | { readonly kind: "unknown"; readonly reason: string };

/**
 * Compares the contracts of capabilities with a demand's contract, and caches the results. A Hello
 * normally has only the contract's hash. For an unknown hash, the capability is asked once for its
 * descriptors.
 */
export class ContractCache {
  readonly #compareContracts: ContractComparer;
  /** The difference for each hash, or undefined if the contracts are compatible. */
  readonly #differences = new RecentMap<string, string | undefined>(maxCachedResults);

  constructor(compareContracts: ContractComparer) {
    this.#compareContracts = compareContracts;
  }

  /** Compares the contract in a capability's Hello with the demand's own. */
  compare(own: WorkContract, theirs: WorkContract): Compatibility {
    const isSameRoute = own.request === theirs.request && own.response === theirs.response;
    const hash = theirs.contractHash.toHex();
    if (!isSameRoute) return { kind: "incompatible", reason: formatBoth(own, theirs) };
    if (own.contractHash.toHex() === hash) return { kind: "compatible" };
    if (this.#differences.has(hash)) return compatibility(this.#differences.get(hash));
    if (theirs.descriptorSet.length === 0)
      return { kind: "unknown", reason: formatBoth(own, theirs) };
    const { difference, isVerified } = this.#compareContracts(own, theirs);
    if (isVerified) this.#differences.set(hash, difference);
    return compatibility(difference);
  }

  /** Call this when the demand's own contract changes. */
  clear(): void {
    this.#differences.clear();
  }
}

/** Whether both contracts have the same message types and hash. */
export function sameContract(left: WorkContract, right: WorkContract): boolean {
  return (
    left.request === right.request &&
    left.response === right.response &&
    left.contractHash.toHex() === right.contractHash.toHex()
  );
}

/**
 * A short identifier of the contract that a payload was checked against: the first 31 bits of its
 * hash, and never 0. Tags are only compared between compatible versions of one contract. If two
 * collide (1 in 2 billion), a check is skipped, and the worker's decoder may fail.
 */
export function contractTagOf({ contractHash: hash }: Pick<WorkContract, "contractHash">): number {
  let bits = 0;
  for (let index = 0; index < 4; index++) bits = (bits << 8) | (hash[index] ?? 0);
  return bits >>> 1 || 1;
}

function compatibility(difference: string | undefined): Compatibility {
  return difference === undefined
    ? { kind: "compatible" }
    : { kind: "incompatible", reason: difference };
}

function formatBoth(own: WorkContract, theirs: WorkContract): string {
  const [ours, given] = [own, theirs].map(
    (it) => `${it.request} → ${it.response} (${it.contractHash.toHex().slice(0, 12)})`,
  );
  return `the demand's contract is ${ours}, the capability's is ${given}`;
}
