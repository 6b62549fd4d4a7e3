/** Updates conditions, and derives events from their transitions. */
import type { Condition, ConditionReason, ConditionType } from "../../resources/index.ts";
import type { ReconcileEvent } from "./outcome.ts";

/** A condition as a reconcile computes it, without its type, generation and transition time. */
export interface ConditionValue {
  readonly status: Condition["status"];
  readonly reason: ConditionReason;
  /** A sentence. It must not contain fast-changing counts, because each change causes a write. */
  readonly message: string;
}

export interface UpdateContext {
  /** `metadata.generation`. */
  readonly generation: number;
  /** Unix time. */
  readonly nowMs: number;
}

/** The schema's limit, in characters. */
const maxMessageLength = 4_096;

/** The new value of each condition. `unchanged` retains the previous one as it is. */
export type ConditionUpdates = Partial<
  Readonly<Record<ConditionType, ConditionValue | "unchanged">>
>;

/**
 * Applies the updates, and returns the conditions in a fixed order. `lastTransitionTime` changes
 * only when the status does.
 */
export function nextConditions(
  previous: readonly Condition[],
  updates: ConditionUpdates,
  { generation, nowMs }: UpdateContext,
): Condition[] {
  const order = [
    "Accepted",
    "Ready",
    "Progressing",
    "Degraded",
    "Redundant",
    "MulticastReachable",
  ] as const;
  return order.flatMap((type): Condition[] => {
    const update = updates[type];
    if (update === undefined) return [];
    const before = previous.find((it) => it.type === type);
    if (update === "unchanged") return before === undefined ? [] : [before];
    const lastTransitionTime =
      before?.status === update.status ? before.lastTransitionTime : formatTime(nowMs);
    const message = update.message.slice(0, maxMessageLength);
    return [{ ...update, type, message, observedGeneration: generation, lastTransitionTime }];
  });
}

/** Formats a time as Kubernetes does: RFC 3339 in whole seconds. */
export function formatTime(atMs: number): string {
  return new Date(atMs).toISOString().replace(/\.\d+Z$/, "Z");
}

/** How far a recomputed time may drift before the status shows the new value. */
const maxDriftMs = 2_500;

/** Returns the previous timestamp if it is close to `atMs`, so that drift causes no write. */
export function stableTime(previous: string | undefined, atMs: number): string {
  const close = previous !== undefined && Math.abs(Date.parse(previous) - atMs) <= maxDriftMs;
  return close ? previous : formatTime(atMs);
}

/**
 * Reasons that occur during a first start, a rollout, scaling to zero or a deletion. They cause no
 * events, because nobody has to act and the conditions show them. An alert fires if jobs wait too
 * long.
 */
const routineReasons: ReadonlySet<ConditionReason> = new Set([
  "NoPods",
  "NoEligiblePod",
  "NoWorkers",
  "BelowDesired",
  "Scaling",
  "CopiesMissing",
  "ValkeyAway",
]);

/**
 * The events for a transition between two sets of conditions. Warnings are for what needs action: a
 * refused spec, or something that keeps the object from working. The first reconcile of an object
 * emits only warnings.
 */
export function transitionEvents(
  previous: readonly Condition[] | undefined,
  next: readonly Condition[],
): ReconcileEvent[] {
  return next.flatMap((condition): ReconcileEvent[] => {
    const before = previous?.find((it) => it.type === condition.type);
    if (before?.status === condition.status && before.reason === condition.reason) return [];
    if (routineReasons.has(condition.reason)) return [];
    const event = { reason: condition.reason, note: condition.message };
    const { type, status } = condition;
    if (type === "Accepted" && status === "False") return [{ type: "Warning", ...event }];
    if (type === "Degraded") return status === "True" ? [{ type: "Warning", ...event }] : [];
    if (type !== "Ready" || before === undefined) return [];
    // A Demand stays ready when it is paused or resumed.
    if (before.status !== status || [before.reason, event.reason].includes("Paused")) {
      // `Degraded` reports a stalled application once it has had time to start.
      if (status === "Unknown" || event.reason === "ApplicationNotAccepting") return [];
      return [{ type: status === "True" ? "Normal" : "Warning", ...event }];
    }
    return [];
  });
}
