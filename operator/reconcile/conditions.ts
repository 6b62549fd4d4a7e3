/** Updates conditions, and derives events from their transitions. */
import type { Condition, ConditionReason, ConditionType } from "../../resources/index.ts";
import type { ReconcileEvent } from "./outcome.ts";

/** A condition as a reconcile computes it, without its type, generation and transition time. */
export interface Judgement {
  readonly status: Condition["status"];
  readonly reason: ConditionReason;
  /** A sentence. It must not contain fast-changing counts, because each change causes a write. */
  readonly message: string;
}

export interface JudgedAt {
  /** `metadata.generation`. */
  readonly generation: number;
  /** Unix time. */
  readonly nowMs: number;
}

/** The schema's limit, in characters. */
const maxMessageLength = 4_096;

/** The new value of each condition. `unchanged` retains the previous one as it is. */
export type Judgements = Partial<Readonly<Record<ConditionType, Judgement | "kept">>>;

/**
 * Applies the updates, and returns the conditions in a fixed order. `lastTransitionTime` changes
 * only when the status does.
 */
export function nextConditions(
  previous: readonly Condition[],
  judgements: Judgements,
  { generation, nowMs }: JudgedAt,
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
    const judged = judgements[type];
    if (judged === undefined) return [];
    const before = previous.find((it) => it.type === type);
    if (judged === "kept") return before === undefined ? [] : [before];
    const lastTransitionTime =
      before?.status === judged.status ? before.lastTransitionTime : timeText(nowMs);
    const message = judged.message.slice(0, maxMessageLength);
    return [{ ...judged, type, message, observedGeneration: generation, lastTransitionTime }];
  });
}

/** Formats a time as Kubernetes does: RFC 3339 in whole seconds. */
export function timeText(atMs: number): string {
  return new Date(atMs).toISOString().replace(/\.\d+Z$/, "Z");
}

/** How far a recomputed time may drift before the status shows the new value. */
const steadyWithinMs = 2_500;

/** Returns the previous timestamp if it is close to `atMs`, so that drift causes no write. */
export function steadyTime(previous: string | undefined, atMs: number): string {
  const close = previous !== undefined && Math.abs(Date.parse(previous) - atMs) <= steadyWithinMs;
  return close ? previous : timeText(atMs);
}

/**
 * Reasons that occur during a first start, a rollout, scaling to zero or a deletion. They cause no
 * events, because nobody has to act and the conditions show them. An alert fires if items wait too
 * long.
 */
const ordinary: ReadonlySet<ConditionReason> = new Set([
  "NoPods",
  "NoProviders",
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
export function eventsOf(
  previous: readonly Condition[] | undefined,
  next: readonly Condition[],
): ReconcileEvent[] {
  return next.flatMap((condition): ReconcileEvent[] => {
    const before = previous?.find((it) => it.type === condition.type);
    if (before?.status === condition.status && before.reason === condition.reason) return [];
    if (ordinary.has(condition.reason)) return [];
    const event = { reason: condition.reason, note: condition.message };
    const { type, status } = condition;
    if (type === "Accepted" && status === "False") return [{ type: "Warning", ...event }];
    if (type === "Degraded") return status === "True" ? [{ type: "Warning", ...event }] : [];
    if (type === "Ready" && before !== undefined && before.status !== status) {
      // `Degraded` reports a stalled application once it has had time to start.
      if (status === "Unknown" || event.reason === "ApplicationNotAccepting") return [];
      return [{ type: status === "True" ? "Normal" : "Warning", ...event }];
    }
    return [];
  });
}
