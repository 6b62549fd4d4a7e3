/** What the engines need from outside beside their inputs. */
import type { Incarnation, NodeId, Random } from "../../../runtime/pure/ports.ts";
import type { ContractVerdict, WorkContract } from "../../contract/work-contract.ts";
import type { Tickets } from "./ticket.ts";

/** Checks a payload against the engine's current contract. */
export interface PayloadCheck {
  /** @returns undefined when it is valid, else one sentence naming the error. */
  check(payload: Uint8Array): string | undefined;
}

/** Judges a capability's contract beside the demand's own. */
export type ContractJudge = (demand: WorkContract, capability: WorkContract) => ContractVerdict;

/** What a DemandQueue needs. */
export interface DemandComponents {
  readonly self: { readonly nodeId: NodeId; readonly incarnation: Incarnation };
  /** Shared by all demands of the node. */
  readonly tickets: Tickets;
  readonly random: Random;
  /** Tells copies from conflicts of one idempotency key: nobody can find two texts for one. */
  readonly digestOf: (request: Uint8Array) => string;
  /** For results that were checked against another contract. Absent: every result is taken. */
  readonly results?: PayloadCheck;
  /** Not asked when both hashes are the same. */
  readonly judgeContracts: ContractJudge;
}

/** What a CapabilityPool needs. */
export interface CapabilityComponents {
  readonly self: { readonly nodeId: NodeId; readonly incarnation: Incarnation };
  readonly random: Random;
  /** For requests that were checked against another contract. Absent: every request is taken. */
  readonly requests?: PayloadCheck;
}
