/** What follows from the charges of a pod that fills. ../core/memory-charge.ts has the rules. */
import {
  addCharges,
  type Charge,
  chargeOf,
  noCharge,
  type PodMemory,
} from "../core/memory-charge.ts";

const reserveShare = 1 / 8;

/** The rest of the limit takes a burst of adds, until the other Demands have made room. */
const tightShare = 3 / 4;

/** Outcomes may have this part of a full pod. */
export const leastOutcomeShare = 1 / 8;

/** Above each share of a pod's limit, outcomes are evicted down to a share of its charge. */
const evictions = [
  { aboveShare: tightShare, endedShare: leastOutcomeShare },
  { aboveShare: 1 + reserveShare, endedShare: 1 / 32 },
] as const;

/** It is above `tightShare`, or the outcomes of a busy queue would leave these records no room. */
const expendableAboveShare = 7 / 8;

/**
 * Whether a Demand with this charge would exceed even the pod's reserve.
 * @param counted with `open`, outcomes do not count, because their primaries will evict them.
 * @param usable the part of the reserve that it may use.
 */
export function exceedsReserve(
  charge: Charge,
  { limit, others }: PodMemory,
  counted: "all" | "open",
  usable = 1,
): boolean {
  const sum = addCharges(charge, others);
  const needed = counted === "open" ? withoutEvictable(sum) : sum;
  return excessBytes(needed, limit, 1 + usable * reserveShare) > 0;
}

/** Whether the pod is so full of what cannot be evicted that errors must be stored briefly. */
export function isTight(charge: Charge, { limit, others }: PodMemory): boolean {
  return excessBytes(withoutEvictable(addCharges(charge, others)), limit, tightShare) > 0;
}

/** The shares of its expendable records and outcomes that each Demand of the pod must evict. */
export function sharesToEvict(
  charge: Charge,
  { limit, others }: PodMemory,
): { readonly expendable: number; readonly ended: number } {
  const sum = addCharges(charge, others);
  const bytes = Math.min(excessBytes(sum, limit, expendableAboveShare), sum.expendableBytes);
  const expendable = Math.max(0, bytes) / Math.max(1, sum.expendableBytes);
  return { expendable, ended: endedShareToEvict(withoutExpendable(sum), limit) };
}

/** Whether a Demand may have to evict. An idle one does not know that its weight counts less. */
export function mayNeedEviction(memory: PodMemory): boolean {
  const { limit, others } = memory;
  if (others.batchWeight > 0 && excessBytes(others, limit, expendableAboveShare) > 0) return true;
  const { expendable, ended } = sharesToEvict(noCharge, memory);
  return expendable > 0 || ended > 0;
}

function withoutEvictable(charge: Charge): Charge {
  const sum = withoutExpendable(charge);
  const totalBytes = sum.totalBytes - sum.endedBytes;
  return { ...sum, totalBytes, heapBytes: Math.min(sum.heapBytes, totalBytes) };
}

function withoutExpendable(charge: Charge): Charge {
  const bytes = charge.expendableBytes;
  return addCharges(charge, chargeOf(bytes, 0, bytes, bytes), -1);
}

function endedShareToEvict(sum: Charge, limit: Charge): number {
  const bytes = evictions.map(({ aboveShare, endedShare }) =>
    Math.min(excessBytes(sum, limit, aboveShare), sum.endedBytes - endedShare * sum.totalBytes),
  );
  return Math.max(0, ...bytes) / Math.max(1, sum.endedBytes);
}

function excessBytes(sum: Charge, limit: Charge, share: number): number {
  const { heapBytes, totalBytes } = addCharges(sum, limit, -share);
  return Math.max(heapBytes, totalBytes);
}
