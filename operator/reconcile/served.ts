/**
 * The reconcile logic that Demands and SessionTiers share. Once accepted, the resource is sent to
 * the selected sidecars, and its status is computed from their reports.
 */
import type { Condition, ReadStored, Stored } from "../../resources/index.ts";
import { type Acceptance, pausedConditions, refusalJudgement } from "./accepted.ts";
import { eventsOf, type Judgement, type Judgements, nextConditions } from "./conditions.ts";
import type { ContractState, Observed } from "./observed.ts";
import type { Outcome } from "./outcome.ts";
import { readyStandsForMs } from "./sidecar-judgement.ts";
import { type Survey, survey } from "./survey.ts";

/** The fields that every status has besides its counts. */
interface StatusFrame {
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
  Status extends Counts & StatusFrame,
  Seen extends Observed<Part> = Observed<Part>,
> {
  readonly accept: (
    read: Read<Kind, Resource, Status>,
    contract: ContractState | undefined,
  ) => Acceptance;
  /** @param at.previous the status that the last reconcile computed. */
  readonly countsOf: (
    surveyed: Survey<Part>,
    at: { readonly previous: Status | undefined; readonly observed: Seen; readonly nowMs: number },
  ) => Counts;
  /** Computes all conditions but `Accepted`. @param by.refusal why the resource is not accepted. */
  readonly judge: (
    surveyed: Survey<Part>,
    by: {
      readonly counts: Counts;
      readonly refusal: Judgement | undefined;
      readonly read: Read<Kind, Resource, Status>;
      readonly observed: Seen;
      readonly nowMs: number;
    },
  ) => Judgements;
  readonly statusOf: (counts: Counts | undefined, frame: StatusFrame) => Status;
  /** Adds lost items or sessions to the outcome. */
  readonly withLosses: (
    outcome: Outcome<Status>,
    observed: Seen,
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
export function reconcilerOf<
  Kind,
  Resource extends { readonly spec: unknown },
  Part,
  Counts,
  Status extends Counts & StatusFrame,
  Seen extends Observed<Part> = Observed<Part>,
>(kind: ServedKind<Kind, Resource, Part, Counts, Status, Seen>) {
  const { accept, countsOf, judge, statusOf } = kind;
  return (read: Read<Kind, Resource, Status>, observed: Seen, nowMs: number): Outcome<Status> => {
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
    const refusal = refusalJudgement(accepted);
    if (surveyed.settling && known !== undefined && isAccepted(known) === (refusal === undefined)) {
      const requeueAfterMs = surveyed.changesAfterMs;
      return withLosses({ actions, status: known, events: [], requeueAfterMs });
    }
    const counts = countsOf(surveyed, { previous, observed, nowMs });
    const standsMs = refusal === undefined ? readyStandsForMs(surveyed, before, nowMs) : 0;
    const judged: Judgements = {
      Accepted: accepted.judgement,
      ...judge(surveyed, { counts, refusal, read, observed, nowMs }),
      ...(standsMs > 0 ? { Ready: "kept" } : {}),
    };
    const conditions = nextConditions(before, judged, at);
    return withLosses({
      actions,
      status: statusOf(counts, { observedGeneration: at.generation, conditions }),
      events: eventsOf(previous?.conditions, conditions),
      requeueAfterMs: Math.min(surveyed.changesAfterMs, standsMs > 0 ? standsMs : Infinity),
    });
  };
}

export function isAccepted({ conditions }: StatusFrame): boolean {
  return conditions.some(({ type, status }) => type === "Accepted" && status === "True");
}
