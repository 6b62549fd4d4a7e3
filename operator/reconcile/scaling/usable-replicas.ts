/**
 * How many replicas of a worker can get work from the queues of a route.
 *
 * A queue has `maxProviders` slots, less those that pods of other Capabilities hold. Two limits
 * follow from that, and the lower one applies:
 *
 * 1. The work. Each queue needs a replica for every `jobsPerReplica` jobs, but it cannot use more
 *    replicas than it has slots or unblocked jobs. These needs are added up.
 * 2. The slots. A worker joins every queue that has a free slot, with or without jobs, up to
 *    `maxDemands` queues (`sidecar/work/worker/placement.ts`). So the slots of several queues do
 *    not add up: the first ten workers fill two queues of ten slots, and both refuse the
 *    eleventh. More workers find a slot only if there are more queues than one worker joins.
 */
import type { QueueWork } from "../route.ts";

/** The Capability whose replicas are counted. */
export interface Workers {
  readonly jobsPerReplica: number;
  readonly maxDemands: number;
  /** The uids of the pods that it selects. */
  readonly podUids: ReadonlySet<string>;
}

/** The most replicas that the queues need and can give work to. It is 0 without work. */
export function usableReplicas(
  queues: readonly QueueWork[],
  { jobsPerReplica, maxDemands, podUids }: Workers,
): number {
  const slotCounts: number[] = [];
  let usableJobs = 0;
  let maxBusySlots = 0;
  for (const { jobs, unblockedJobs, maxProviders, workers } of queues) {
    const slots = Math.max(0, maxProviders - workers.filter((it) => !podUids.has(it)).length);
    slotCounts.push(slots);
    usableJobs += Math.min(jobs, Math.min(slots, unblockedJobs) * jobsPerReplica);
    if (jobs > 0) maxBusySlots = Math.max(maxBusySlots, slots);
  }
  // An empty queue with very many slots must not raise the limit for the queues that have work.
  const allSlots = slotCounts.reduce((sum, slots) => sum + Math.min(slots, maxBusySlots), 0);
  const admitted = Math.max(maxBusySlots, Math.ceil(allSlots / maxDemands));
  return Math.min(Math.ceil(usableJobs / jobsPerReplica), admitted);
}
