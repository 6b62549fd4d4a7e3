/**
 * Makes a rollout wait for a replicated queue.
 *
 * Kubernetes stops an old pod when a new one is ready. If the old pods have the only replicas, the
 * queue then lives only as long as their grace period. So a new pod stays unready until a stop of
 * the next pod cannot take the last replica: until the term names the new pod, or two pods that
 * stay. The operator decides that here, and tells the sidecar with its configuration.
 *
 * Waiting must never cause an outage. So no pod waits if its workload has no ready pod, or for a
 * queue whose members the operator has not heard for a minute. The sidecar itself gives up after 10
 * minutes, and never waits again once it was ready or has restarted
 * (sidecar/process/readiness-hold.ts).
 */
import { drawbackOf, isMemberOf } from "../../../sidecar/terms/members.ts";
import type { DemandPod } from "../../../sidecar/terms/queue-term.ts";
import type { TermNotice } from "../../../sidecar/terms/term-authority.ts";
import type { ReconcileEvent } from "../outcome.ts";

/** A pod that has not been ready yet, and one queue that it adds to or works for. */
export interface NewPod {
  readonly pod: DemandPod;
  /** The Demand selects it. Otherwise it is a worker. */
  readonly isProducer: boolean;
  /** It has reported a connection to the primary. */
  readonly reachesPrimary: boolean;
  readonly notice: TermNotice;
  /** Whether the operator hears a pod's sidecar. */
  readonly isHeard: (nodeId: string) => boolean;
}

export type WaitReason = "unreachable" | "copying";

/** @returns undefined if the pod may become ready, as far as this queue is concerned. */
export function whyRolloutWaits(input: NewPod): WaitReason | undefined {
  const { pod, isProducer, reachesPrimary, notice, isHeard } = input;
  const { term, pods } = notice;
  const [primary, backup] = [term.primary, term.backup].map((member) =>
    pods.find(({ nodeId, state }) => nodeId === member?.nodeId && state !== "ended"),
  );
  const members = [primary, backup].filter((it) => it !== undefined);
  const isNamed = isMemberOf(term, pod);
  if (isNamed || term.isClosed || !members.some(({ nodeId }) => isHeard(nodeId))) return undefined;
  const staying = members.filter(({ state }) => state === "running");
  if (!isProducer) {
    // A rollout of workers cannot stop a producer.
    const isSafe = staying.length === 2 || staying.some(({ isStandby }) => isStandby !== true);
    return isSafe ? undefined : "copying";
  }
  if (primary !== undefined && isHeard(primary.nodeId) && !reachesPrimary) return "unreachable";
  if (primary === undefined || backup === undefined || staying.length < 2) return "copying";
  return drawbackOf(pod, primary) < drawbackOf(backup, primary) ? "copying" : undefined;
}

/** An ordinary copy takes less time, and needs no event. */
export const explainWaitAfterMs = 5_000;

export function rolloutWaitsEvent(
  reason: WaitReason,
  pod: string,
  primary: string,
): ReconcileEvent {
  const end = "It becomes ready anyway after 10 minutes, and the queue may then be lost.";
  const why =
    reason === "unreachable"
      ? `it cannot connect to the primary ${primary}. Check that NetworkPolicies and a service mesh allow the peer port (17077 by default) between the pods.`
      : `the queue is being copied from ${primary}. If that does not end, check that the sidecars have enough CPU and memory.`;
  const note = `Pod ${pod} stays unready, so that a rollout waits, because ${why} ${end}`;
  return { type: reason === "unreachable" ? "Warning" : "Normal", reason: "RolloutWaits", note };
}
