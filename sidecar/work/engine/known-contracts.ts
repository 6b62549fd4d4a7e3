/**
 * Contracts of capabilities, as the demand judged them. Hello names a contract by its hash only; a
 * capability with an unknown one is asked to describe it, once: the verdict is remembered.
 */
import { RecentMap } from "../../../runtime/pure/recent-map.ts";
import type { WorkContract } from "../../contract/work-contract.ts";
import type { ContractJudge } from "./ports.ts";

/** Verdicts remembered at most; the one that was made first goes first, and is made again. */
const maxVerdicts = 100;

/** What is known of a capability's contract. */
export type Compatibility =
  | { readonly kind: "fits" }
  /** `reason`: one clause that says what differs. */
  | { readonly kind: "differs"; readonly reason: string }
  /** It has to be described first. `reason` names both contracts. */
  | { readonly kind: "unknown"; readonly reason: string };

/** Judges contracts beside the one of a demand. */
export class KnownContracts {
  readonly #judge: ContractJudge;
  /** What differs, by hash; undefined: nothing that matters. */
  readonly #differences = new RecentMap<string, string | undefined>(maxVerdicts);

  constructor(judge: ContractJudge) {
    this.#judge = judge;
  }

  /** Judges the contract that a capability names in its Hello. */
  compare(own: WorkContract, theirs: WorkContract): Compatibility {
    const isSameRoute = own.request === theirs.request && own.response === theirs.response;
    const hash = hashText(theirs);
    if (!isSameRoute) return { kind: "differs", reason: bothNamed(own, theirs) };
    if (hashText(own) === hash) return { kind: "fits" };
    if (this.#differences.has(hash)) return compatibility(this.#differences.get(hash));
    if (theirs.descriptorSet.length === 0)
      return { kind: "unknown", reason: bothNamed(own, theirs) };
    const { difference, isProved } = this.#judge(own, theirs);
    if (isProved) this.#differences.set(hash, difference);
    return compatibility(difference);
  }

  /** Forgets every verdict: the demand's own contract has changed. */
  clear(): void {
    this.#differences.clear();
  }
}

/** True when both name the same types and hash. */
export function sameContract(left: WorkContract, right: WorkContract): boolean {
  return (
    left.request === right.request &&
    left.response === right.response &&
    hashText(left) === hashText(right)
  );
}

/**
 * A short name of a contract, which says what a payload was checked against: the first 31 bits of
 * its hash, and never 0. Tags are only compared between versions of one contract that understand
 * each other. If two collide (1 in 2 billion), a check is skipped, and the worker's decoder fails.
 */
export function contractTagOf({ contractHash: hash }: Pick<WorkContract, "contractHash">): number {
  let bits = 0;
  for (let index = 0; index < 4; index++) bits = (bits << 8) | (hash[index] ?? 0);
  return bits >>> 1 || 1;
}

function compatibility(difference: string | undefined): Compatibility {
  return difference === undefined ? { kind: "fits" } : { kind: "differs", reason: difference };
}

function bothNamed(own: WorkContract, theirs: WorkContract): string {
  const [ours, given] = [own, theirs].map(
    (it) => `${it.request} → ${it.response} (${hashText(it).slice(0, 12)})`,
  );
  return `the demand's contract is ${ours}, the capability's is ${given}`;
}

function hashText({ contractHash }: WorkContract): string {
  return Array.from(contractHash, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
