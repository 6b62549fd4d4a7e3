/** Conditions for applications that accept no jobs although their sidecars are connected. */
import type { ConditionValue } from "./conditions.ts";
import type { StalledWorker } from "./observed.ts";
import { formatPodNames } from "./sidecar-conditions.ts";

/**
 * How long the application of a new pod may take to start before that counts as a fault. This needs
 * no requeue, because reports arrive every 10 s.
 */
const startupGraceMs = 60_000;

/** `Ready: False`, for an object whose workers are all stalled. */
export function notReadyBy(stalled: readonly StalledWorker[]): ConditionValue | undefined {
  return stalledCondition("False", stalled);
}

/** `Degraded: True` if a worker is still stalled after its startup time, otherwise undefined. */
export function degradedBy(
  stalled: readonly StalledWorker[],
  nowMs: number,
): ConditionValue | undefined {
  const overdue = stalled.filter(({ pod }) => nowMs - pod.createdAtMs >= startupGraceMs);
  return stalledCondition("True", overdue);
}

function stalledCondition(
  status: ConditionValue["status"],
  stalled: readonly StalledWorker[],
): ConditionValue | undefined {
  const [first, ...others] = stalled.toSorted((a, b) => (a.pod.name < b.pod.name ? -1 : 1));
  if (first === undefined) return undefined;
  const why = first.why.replace(/\.$/, "");
  const rest = others.length === 0 ? "" : ` Also affected: ${formatPodNames(others)}.`;
  const message = `The application of pod ${first.pod.name} takes no jobs: ${why}.${rest}`;
  return { status, reason: "ApplicationNotAccepting", message };
}
