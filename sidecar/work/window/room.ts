/**
 * Decides how much of its pod's memory a window may take.
 *
 * Each window may take a share of what the other Demands leave free, by the pod's ledger
 * (../core/memory-charge.ts). Network switches share their buffers with such a *dynamic threshold*.
 * So one busy Demand among idle ones has a whole window, many busy ones never use up the memory,
 * and a window drops waiting jobs when other queues grow.
 */
import { exemptLimits, type PodMemory, recordBytes } from "../core/memory-charge.ts";

/** These limits hold for the open jobs of a window, and once more for its recent outcomes. */
export interface Room {
  readonly jobs: number;
  readonly bytes: number;
}

const mostRoom: Room = { jobs: 10_000, bytes: 64 * 1_048_576 };

/** A window has this much even during a memory alarm, so that no Demand stands still. */
export const leastRoom: Room = { jobs: exemptLimits.maxJobs, bytes: exemptLimits.maxBytes };

/** The rest of the pod's limit is for running loads, and for adds to queues in memory. */
const usableShare = 3 / 4;

const shareOfFree = 1 / 4;

/** @param memory is undefined if the pod knows no limit. */
export function roomIn(memory: PodMemory | undefined): Room {
  if (memory === undefined) return mostRoom;
  const { limit, others } = memory;
  const bytes = shareOfFree * (usableShare * limit.totalBytes - others.totalBytes);
  const heapBytes = shareOfFree * (usableShare * limit.heapBytes - others.heapBytes);
  const jobs = Math.min(bytes, heapBytes) / recordBytes.job;
  return { jobs: bounded("jobs", jobs), bytes: bounded("bytes", bytes) };
}

function bounded(unit: keyof Room, value: number): number {
  return Math.max(leastRoom[unit], Math.min(mostRoom[unit], Math.floor(value)));
}
