/** The condition `Accepted`: whether a resource has a valid spec and a resolved contract. */
import {
  type Condition,
  type ReadStored,
  type StoredCapability,
  type StoredDemand,
  type StoredSessionTier,
} from "../../resources/index.ts";
import type { ConditionValue, ConditionUpdates } from "./conditions.ts";
import type { ContractState } from "./observed.ts";
import type { Action } from "./outcome.ts";

/** The maximum number of fields that one message names. */
const maxNamedFields = 3;

/** The condition `Accepted`, and the actions that follow from it. */
export interface Acceptance {
  readonly condition: ConditionValue;
  /** If it is empty, the sidecars continue with the last accepted spec. */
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
    return refused("SpecInvalid", formatList(fields));
  }
  if (contract?.ok === false) {
    if (contract.reason === undefined) return refused("ContractUnresolved", contract.problem);
    // A new leader could not give new pods the last accepted spec, and the queue needs them.
    const message = `${contract.problem} Until then the Demand runs without its invalid schedules.`;
    return { ...refused(contract.reason, message), actions: [{ type: "serve" }] };
  }
  const { spec } = read.resource;
  const message =
    "contract" in spec && "schema" in spec.contract
      ? "The spec is valid, and the messages of its contract were found."
      : "The spec is valid.";
  return { condition: { status: "True", reason: "Valid", message }, actions: [{ type: "serve" }] };
}

function refused(reason: ConditionValue["reason"], message: string): Acceptance {
  return { condition: { status: "False", reason, message }, actions: [] };
}

function formatList(parts: readonly string[]): string {
  const shown = parts.slice(0, maxNamedFields).join("; ");
  return parts.length > maxNamedFields ? `${shown}; and more` : shown;
}

/**
 * Why the resource is refused, for the conditions that depend on it. Undefined if it is accepted.
 */
export function refusalCondition({ condition }: Acceptance): ConditionValue | undefined {
  return condition.status === "True" ? undefined : condition;
}

/**
 * The conditions of a resource with the annotation `spillway.dev/reconcile: paused`. Existing ones,
 * except `Progressing`, stay unchanged, including their `observedGeneration`.
 */
export function pausedConditions(previous: readonly Condition[]): ConditionUpdates {
  const paused: ConditionValue = {
    status: "Unknown",
    reason: "Paused",
    message:
      "The operator ignores this object, because it has the annotation spillway.dev/reconcile: paused. Remove the annotation to continue.",
  };
  const existing = previous.filter(({ type }) => type !== "Progressing");
  const unchanged = existing.map(({ type }) => [type, "unchanged"] as const);
  return {
    Accepted: paused,
    Ready: paused,
    Progressing: paused,
    Degraded: paused,
    ...Object.fromEntries(unchanged),
  };
}
