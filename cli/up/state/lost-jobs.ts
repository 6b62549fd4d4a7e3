/** The queues that were lost during a run. */
import { formatJobLoss, type JobLoss } from "../../../resources/index.ts";
import type { DemandReport } from "../../../sidecar/reports/demand-report.ts";
import type { TermDecision } from "../../../sidecar/terms/queue-term.ts";

/** The loss of one Demand's queue. */
export type LostJobs = Omit<JobLoss, "pod" | "start"> & { readonly demand: string };

/** A loss that the authority has decided. It has numbers only if the primary closed the queue. */
export function lostQueue(demand: string, decision: TermDecision, nowEpochMs: number) {
  const { deadJobs } = decision;
  const cause = decision.cause === "oldReplica" ? "OldReplica" : "PairEnded";
  const numbers = deadJobs === undefined ? {} : { jobs: 0, deadJobs };
  return { demand, cause, ...numbers, time: formatTime(nowEpochMs) } as const;
}

/** The queues that a sidecar has dropped, because their Demands were created again. */
export function reportedLosses(demands: readonly DemandReport[]): LostJobs[] {
  return demands.flatMap(({ name: demand, lostQueue }) => {
    if (lostQueue === undefined) return [];
    const { isInDatabase, ...lost } = lostQueue;
    return { demand, cause: isInDatabase ? "Stranded" : "Recreated", ...lost };
  });
}

function formatTime(epochMs: number): string {
  return new Date(epochMs).toISOString().replace(/\.\d+Z$/, "Z");
}

/** @param program The name of the replica, such as `web-0`. */
export function formatLostJobs(program: string, { demand, ...loss }: LostJobs): string {
  return formatJobLoss(demand, { ...loss, pod: program });
}
