/**
 * Checkpoints let a long job resume where its last attempt stopped.
 *
 * A job has one checkpoint, stored in its record. Only the current lease can write it, and the
 * write is acknowledged only after the commit, so each later delivery has every acknowledged
 * checkpoint. A retry and a redrive keep it. It is deleted when the job ends, unless the job is
 * dead. Only the names and ids of its batches stay with the outcome, because a parent's children
 * may outlive it.
 *
 * **Progress is not failure.** A new checkpoint restarts `maxRuntime`. An attempt that has changed
 * the checkpoint resets the failure count, so its own failure counts as the first. `maxFailures`
 * ends a job that always saves something and then fails. A job whose last attempt has crashed is
 * delivered once more if it has a checkpoint, because it may have to undo what it has done.
 *
 * **Memory.** Checkpoints do not count towards `queue.maxBytes`, but they do towards the pod's
 * memory limit. Adds may fill the whole limit of a pod, so checkpoints need its reserve
 * (../core/memory-charge.ts). A job's first checkpoint may use half of the reserve, and a growing
 * one all of it. If every job needed more, none could finish, so a few may exceed the reserve until
 * they end. Other saves are refused. The worker then releases the job, or fails the attempt if
 * it has lost the result of a step.
 */
import { type Checkpoint, checkpointBytes, type Job } from "../core/job.ts";
import { onlyBatches } from "../core/job-batches.ts";
import { wrapNumber } from "../core/job-counters.ts";

/** Up to this total, no checkpoint lacks memory. So one full queue does not stop the others. */
const exemptBytes = 1_048_576;

const maxOverdrawnJobs = 16;

const none: Checkpoint = {
  data: new Uint8Array(0),
  generation: 0,
  earlierFailures: 0,
  hashBefore: undefined,
  savedAtMs: 0,
};

/** The checkpoints of a queue's open jobs. */
export class Checkpoints {
  readonly #overdrawn = new Set<Job>();
  #sizeBytes = 0;

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** Counts a job that has become open. */
  join(job: Job): void {
    this.#sizeBytes += checkpointBytes(job);
  }

  leave(job: Job): void {
    this.#sizeBytes -= checkpointBytes(job);
    this.#overdrawn.delete(job);
  }

  /**
   * Whether the job's checkpoint may get this size.
   * @param fits says whether more bytes fit into this part of the reserve.
   */
  admits(job: Job, sizeBytes: number, fits: (bytes: number, usable: number) => boolean): boolean {
    const beforeBytes = checkpointBytes(job);
    const bytes = sizeBytes - beforeBytes;
    if (bytes <= 0 || this.#sizeBytes + bytes <= exemptBytes) return true;
    if (beforeBytes === 0) return fits(bytes, 1 / 2);
    if (fits(bytes, 1)) return true;
    if (this.#overdrawn.size < maxOverdrawnJobs) this.#overdrawn.add(job);
    return this.#overdrawn.has(job);
  }

  /** Replaces the checkpoint of a running job. @returns false if it already had this one. */
  save(job: Job, data: Uint8Array, nowMs: number): boolean {
    const before = job.checkpoint ?? none;
    if (data.length === before.data.length && data.every((it, at) => it === before.data[at])) {
      return false;
    }
    const hashBefore = before.hashBefore ?? hashOf(before);
    // A view would pin the buffer of its message for as long as the job sleeps.
    job.checkpoint = { ...before, data: new Uint8Array(data), hashBefore, savedAtMs: nowMs };
    this.#sizeBytes += data.length - before.data.length;
    return true;
  }

  /** Call it when an attempt ends, before its failure is counted. */
  countProgress(job: Job): void {
    const { checkpoint } = job;
    if (checkpoint?.hashBefore === undefined) return;
    const hasProgress = checkpoint.hashBefore !== hashOf(checkpoint);
    const earlierFailures = checkpoint.earlierFailures + (hasProgress ? job.failed : 0);
    job.checkpoint = { ...checkpoint, earlierFailures, hashBefore: undefined };
    if (hasProgress) job.failed = 0;
  }
}

/** The checkpoint with which a dead job begins its next run. */
export function checkpointOfNextRun({ checkpoint }: Job, restarts: boolean): Job["checkpoint"] {
  if (restarts) return { ...none, generation: wrapNumber((checkpoint?.generation ?? 0) + 1) };
  return checkpoint && { ...checkpoint, earlierFailures: 0, hashBefore: undefined };
}

/** A job in a final state retains only the batches of its checkpoint. */
export function finalCheckpoint({ checkpoint }: Job): Job["checkpoint"] {
  const data = checkpoint && onlyBatches(checkpoint.data);
  return data && { ...none, data };
}

/** The failures of the job's run, also those that progress has followed. */
export function allFailures({ failed, checkpoint }: Job): number {
  return failed + (checkpoint?.earlierFailures ?? 0);
}

/** The hash is FNV-1a. A collision only leaves the count of failures as it is. */
function hashOf({ data }: Checkpoint): number {
  let hash = 0x811c9dc5;
  for (const byte of data) hash = Math.imul(hash ^ byte, 0x01000193);
  return hash >>> 0;
}
