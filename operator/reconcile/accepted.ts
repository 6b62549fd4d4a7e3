/** The condition `Accepted`: whether a resource has a valid spec and a resolved contract. */
import {
  type Condition,
  unsupportedFields,
  type ReadStored,
  type StoredCapability,
  type StoredDemand,
  type StoredSessionTier,
} from "../../resources/index.ts";
import type { Judgement, Judgements } from "./conditions.ts";
import type { ContractState } from "./observed.ts";
import type { Action } from "./outcome.ts";

/** The maximum number of fields that one message names. */
const namedFields = 3;

/** The condition `Accepted`, and the actions that follow from it. */
export interface Acceptance {
  readonly judgement: Judgement;
  /** Empty if the resource is refused. The sidecars then continue with the last accepted spec. */
  readonly actions: readonly Action[];
}

/**
 * Validates a resource. A refused one is reconciled again when it or its ConfigMap changes.
 * @param contract undefined if the resource has no contract.
 */
export function acceptance(
  read: ReadStored<StoredDemand> | ReadStored<StoredCapability> | ReadStored<StoredSessionTier>,
  contract: ContractState | undefined,
): Acceptance {
  if (!read.ok) {
    const fields = read.refusals.map(
      ({ field, problem, remedy }) => `${field} ${problem}. ${remedy}`,
    );
    return refused("SpecInvalid", listed(fields));
  }
  const undone = unsupportedFields(read.resource);
  if (undone.length > 0) {
    const fields = undone.map(({ path, value }) => `${path.join(".")} (${value})`);
    return refused(
      "NotCarriedOut",
      `This version does not support ${listed(fields)} yet. Remove it, or upgrade Spillway.`,
    );
  }
  if (contract?.ok === false) return refused("ContractUnresolved", contract.problem);
  const { spec } = read.resource;
  const message =
    "contract" in spec && "schema" in spec.contract
      ? "The spec is valid, and the messages of its contract were found."
      : "The spec is valid.";
  return { judgement: { status: "True", reason: "Valid", message }, actions: [{ type: "serve" }] };
}

function refused(reason: Judgement["reason"], message: string): Acceptance {
  return { judgement: { status: "False", reason, message }, actions: [] };
}

function listed(parts: readonly string[]): string {
  const shown = parts.slice(0, namedFields).join("; ");
  return parts.length > namedFields ? `${shown}; and more` : shown;
}

/**
 * Why the resource is refused, for the conditions that depend on it. Undefined if it is accepted.
 */
export function refusalJudgement({ judgement }: Acceptance): Judgement | undefined {
  return judgement.status === "True" ? undefined : judgement;
}

/**
 * The conditions of a resource with the annotation `spillway.dev/reconcile: paused`. Existing ones,
 * except `Progressing`, stay unchanged, including their `observedGeneration`.
 */
export function pausedConditions(previous: readonly Condition[]): Judgements {
  const paused: Judgement = {
    status: "Unknown",
    reason: "Paused",
    message:
      "The operator ignores this object, because it has the annotation spillway.dev/reconcile: paused. Remove the annotation to continue.",
  };
  const judged = previous.filter(({ type }) => type !== "Progressing");
  const kept = judged.map(({ type }) => [type, "kept"] as const);
  return {
    Accepted: paused,
    Ready: paused,
    Progressing: paused,
    Degraded: paused,
    ...Object.fromEntries(kept),
  };
}
