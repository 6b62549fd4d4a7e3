/**
 * Memory accounting for queues, so that a queue accepts only jobs that also fit at its backup.
 *
 * **Problem.** A measurement shows what a queue takes now, at its primary. It must also fit at its
 * backup, and during a change of role, when a pod has each record twice but each payload once.
 *
 * **Charge.** The primary computes the charge of its queue (jobs/job-store.ts), and sends it with
 * its changes. Each pod adds up its queues and replicas (host/memory-ledger.ts). A backup sends its
 * limit, and the charge of its other Demands, with each confirmation.
 *
 * **The limit** applies to adds. An add is refused unless it fits at the primary and at every pod
 * that has a replica or is receiving one (a *fill*). A nearly empty queue is exempt, so that none
 * starves another.
 *
 * **The reserve** is an extra eighth of the limit. It absorbs data that grows without an add
 * (results and errors), and the adds that several primaries admit before they hear of each other.
 * So a new pod with the same limit can take a full queue. Beyond the reserve:
 * - a pod declines a fill whose open jobs do not fit, unless it is the backup already;
 * - a pod that is being filled drops its old replica, unless it is the backup.
 *
 * Checkpoints may use the reserve too (../jobs/checkpoints.ts), and so may one page of each level
 * of batches (../queue/batch-calls.ts). A queue that is full could not end its jobs otherwise.
 * For the same reason, what an SQS worker sends may use half of it (../queue/queue-full.ts).
 *
 * **Outcomes are evicted.** They have limits for each Demand, but many Demands share a pod. When it
 * is three quarters full, each primary evicts its part of them (../jobs/outcomes.ts), until they
 * take an eighth of the charge. Beyond the reserve they keep 1/32. Dead jobs and idempotency keys
 * are never evicted, so they keep adds out like open jobs.
 *
 * **Expendable records** are those of batches that nobody needs (../jobs/batches.ts). They are
 * evicted above seven eighths of the limit, down to none, and they never count towards the eviction
 * of an outcome of any Demand.
 *
 * All other memory is only measured (runtime/process/memory-alarm.ts).
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";

export interface Charge {
  /** The part on V8's heap, which has a limit of its own: everything but payloads. */
  readonly heapBytes: number;
  readonly totalBytes: number;
  /** The part of `totalBytes` that can be evicted. It is 0 in a limit. */
  readonly endedBytes: number;
  /** The part of `endedBytes` that is evicted first. It is all on the heap. */
  readonly expendableBytes: number;
  /** Demands divide the memory for unsaved records by this weight (../jobs/batches.ts). */
  readonly batchWeight: number;
  /** What idempotency keys take of their room (../queue/key-room.ts). */
  readonly keyBytes: number;
}

/** The parts that have a limit. */
export type LimitedPart = "heapBytes" | "totalBytes";

/** The memory of a pod, as one of its Demands sees it. */
export interface PodMemory {
  readonly nodeId: NodeId;
  /** For the queues and replicas of all its Demands. */
  readonly limit: Charge;
  /** The charge of its other Demands. */
  readonly others: Charge;
}

/** The needs of an add or a page. An add that replaces a request needs only the difference. */
export interface Growth {
  readonly jobs: number;
  readonly bytes: number;
}

/**
 * The heap of a record without its strings and payloads. A job takes about 700 bytes in a queue
 * and 800 in a replica, and a change of role doubles that. Two replicas share the record of a
 * receipt. An open job that has options is also charged for their message,
 * twice. A test compares these with the heap.
 */
export const recordBytes = { job: 2_048, options: 288, other: 1_024 } as const;

/** A queue below these limits never lacks memory, so that one full queue does not stop others. */
export const exemptLimits = { maxJobs: 100, maxBytes: 1_048_576 } as const;

export const noCharge: Charge = chargeOf(0, 0);

export function chargeOf(
  heapBytes: number,
  payloadBytes: number,
  endedBytes = 0,
  expendableBytes = 0,
): { -readonly [Part in keyof Charge]: Charge[Part] } {
  const totalBytes = heapBytes + payloadBytes;
  return { heapBytes, totalBytes, endedBytes, expendableBytes, batchWeight: 0, keyBytes: 0 };
}

export function addCharges(one: Charge, other: Charge, factor = 1): Charge {
  return {
    heapBytes: one.heapBytes + factor * other.heapBytes,
    totalBytes: one.totalBytes + factor * other.totalBytes,
    endedBytes: one.endedBytes + factor * other.endedBytes,
    expendableBytes: one.expendableBytes + factor * other.expendableBytes,
    batchWeight: one.batchWeight + factor * other.batchWeight,
    keyBytes: one.keyBytes + factor * other.keyBytes,
  };
}
