/**
 * The reconcile logic that Demands and SessionTiers share. Once accepted, the resource is sent to
 * the selected sidecars, and its status is computed from their reports.
 */
import type { Condition, ReadStored, Stored } from "../../resources/index.ts";
import { type Acceptance, pausedConditions, refusalCondition } from "./accepted.ts";
import {
  transitionEvents,
  type ConditionValue,
  type ConditionUpdates,
  nextConditions,
} from "./conditions.ts";
import type { ContractState, Observed } from "./observed.ts";
import type { Outcome } from "./outcome.ts";
import { readyGraceMs } from "./sidecar-conditions.ts";
import { type Survey, survey } from "./survey.ts";

/** The fields that every status has besides its counts. */
interface CommonStatus {
  readonly observedGeneration?: number | undefined;
  readonly conditions: readonly Condition[];
}

/** A stored resource after validation. */
type Read<Kind, Resource extends { readonly spec: unknown }, Status> = ReadStored<
  Stored<Resource, Status> & { readonly kind: Kind }
>;

/** The parts of a reconcile that differ between kinds. */
export interface ServedKind<
  Kind,
  Resource extends { readonly spec: unknown },
  Part,
  Counts,
  Status extends Counts & CommonStatus,
  State extends Observed<Part> = Observed<Part>,
> {
  readonly accept: (
    read: Read<Kind, Resource, Status>,
    contract: ContractState | undefined,
  ) => Acceptance;
  /** @param at.previous the status that the last reconcile computed. */
  readonly countsOf: (
    surveyed: Survey<Part>,
    at: { readonly previous: Status | undefined; readonly observed: State; readonly nowMs: number },
  ) => Counts;
  /** Computes all conditions but `Accepted`. @param by.refusal why the resource is not accepted. */
  readonly computeConditions: (
    surveyed: Survey<Part>,
    by: {
      readonly counts: Counts;
      readonly refusal: ConditionValue | undefined;
      readonly read: Read<Kind, Resource, Status>;
      readonly observed: State;
      readonly nowMs: number;
    },
  ) => ConditionUpdates;
  readonly statusOf: (counts: Counts | undefined, common: CommonStatus) => Status;
  /** Adds lost jobs or sessions to the outcome. */
  readonly withLosses: (
    outcome: Outcome<Status>,
    observed: State,
    before: {
      readonly name: string;
      readonly previous: Status | undefined;
      readonly nowMs: number;
    },
  ) => Outcome<Status>;
}

/**
 * Creates the reconcile function of a kind. That function takes the resource with the status that
 * was computed last, the observed state, and the time (see `observed.ts`).
 */
export function createReconciler<
  Kind,
  Resource extends { readonly spec: unknown },
  Part,
  Counts,
  Status extends Counts & CommonStatus,
  State extends Observed<Part> = Observed<Part>,
>(kind: ServedKind<Kind, Resource, Part, Counts, Status, State>) {
  const { accept, countsOf, computeConditions, statusOf } = kind;
  return (read: Read<Kind, Resource, Status>, observed: State, nowMs: number): Outcome<Status> => {
    const { metadata, status: previous } = read.resource;
    const before = previous?.conditions ?? [];
    const at = { generation: metadata.generation, nowMs };
    if (observed.reconcilePaused) {
      const conditions = nextConditions(before, pausedConditions(before), at);
      const status = statusOf(previous, { conditions });
      return { actions: [], status, events: [], requeueAfterMs: Number.POSITIVE_INFINITY };
    }
    const withLosses = (outcome: Outcome<Status>): Outcome<Status> =>
      kind.withLosses(outcome, observed, { name: metadata.name, previous, nowMs });
    const accepted = accept(read, observed.contract);
    const { actions } = accepted;
    const surveyed = survey(observed.pods, { ...at, leaderSinceMs: observed.leaderSinceMs });
    const known = previous?.observedGeneration === at.generation ? previous : undefined;
    const refusal = refusalCondition(accepted);
    if (surveyed.settling && known !== undefined && isAccepted(known) === (refusal === undefined)) {
      const requeueAfterMs = surveyed.changesAfterMs;
      return withLosses({ actions, status: known, events: [], requeueAfterMs });
    }
    const counts = countsOf(surveyed, { previous, observed, nowMs });
    const graceMs = refusal === undefined ? readyGraceMs(surveyed, before, nowMs) : 0;
    const updates: ConditionUpdates = {
      Accepted: accepted.condition,
      ...computeConditions(surveyed, { counts, refusal, read, observed, nowMs }),
      ...(graceMs > 0 ? { Ready: "unchanged" } : {}),
    };
    const conditions = nextConditions(before, updates, at);
    return withLosses({
      actions,
      status: statusOf(counts, { observedGeneration: at.generation, conditions }),
      events: transitionEvents(previous?.conditions, conditions),
      requeueAfterMs: Math.min(surveyed.changesAfterMs, graceMs > 0 ? graceMs : Infinity),
    });
  };
}

export function isAccepted({ conditions }: CommonStatus): boolean {
  return conditions.some(({ type, status }) => type === "Accepted" && status === "True");
}
