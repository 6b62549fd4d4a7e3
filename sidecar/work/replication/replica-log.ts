/**
 * The queue on a disk, with `durability: Disk` or `queue.dedicated.storage`. This file decides what
 * is written, and sidecar/work/host/log-slots.ts writes it.
 *
 * **Commit.** A primary holds the effects of a tick, and a backup its confirmation, until the disk
 * has the tick. So the disks of a term's members have every change committed in it.
 *
 * **Atomicity.** A disk always has the queue as it was after some tick. A `change` is written
 * whole or not at all. A `fill` builds a second replica beside the stored one, and replaces it
 * with its last write.
 *
 * **Succession.** A disk names the pods that have used it, its `writers`. A new pod adds itself
 * before it reports. If a term names one of its predecessors, it has every committed change, and
 * nothing more can be committed without that member. So it acts like a proposed backup: it may take
 * over, and the same queue continues with its leases. If no pod is in that position, the authority
 * waits for both disks, and names the newer (sidecar/terms/queue-term.ts).
 *
 * **Failures.** A failed write is repeated. Meanwhile a backup confirms nothing, so the primary
 * continues without it. A primary refuses adds and changes places with its backup. If it has none,
 * the queue waits.
 *
 * **A group of one** (`Disk`) syncs its writes a second later, so a power cut can lose acknowledged
 * jobs. Each writer notes the last sequence that it found, which tells these jobs from finished
 * ones. A crash can tear a change of more than 1 MiB, of which nothing was acknowledged yet. While
 * its disk fails, the queue refuses adds, and works off its jobs without the disk.
 */
import type {
  Job,
  Record as QueueRecord,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { isSameMember, type Member, type QueueVersion, type Term } from "../../terms/queue-term.ts";
import type { DemandQueue, QueueNumbers } from "../queue/demand-queue.ts";
import { volumeRefusals, type WorkRefusal } from "../core/refusal.ts";
import type { JobIdParts } from "../core/job-id.ts";

/** A failed write is repeated after this time, and one that takes longer counts as failing. */
const retryMs = 5_000;
/** Only a pod that is restarted this often without a new term loses its claim to the queue. */
const maxWriters = 32;

/** The current record for a sequence. Without a job, it is a deletion. */
export function recordAt(queue: DemandQueue, sequence: number, nowMs: number): QueueRecord {
  const job = queue.record(sequence, nowMs);
  return {
    $typeName: "spillway.queues.v1.Record",
    sequence: BigInt(sequence),
    job,
    hasSameRequest: false,
  };
}

/** A job as a replica has it. The durations in its record count from `recordedAtMs`. */
export interface TimedRecord {
  readonly record: Job;
  readonly recordedAtMs: number;
}

/** Which state of which queue a replica has. */
export interface ReplicaState {
  readonly queueId: number;
  readonly version: QueueVersion;
  readonly numbers: QueueNumbers;
}

export interface Writer extends Member {
  /** The last sequence that the disk had when this pod started. */
  readonly foundSequence: number;
}

export interface ReplicaHeader {
  /** The pods that have used the disk, the latest last. */
  readonly writers: readonly Writer[];
  /** Undefined if the disk has no replica. */
  readonly state: ReplicaState | undefined;
}

/** The replica that a pod finds on its disk when it starts. */
export interface StoredReplica extends ReplicaHeader {
  readonly jobs: Map<number, TimedRecord>;
  readonly space: DiskSpace;
}

/** The free space of a disk, which the queues of all Demands share. */
export interface DiskSpace {
  /** Reserves space for a new job until `release`. @returns false if there is not enough. */
  tryReserve(sizeBytes: number): boolean;
  release(sizeBytes: number): void;
}

/** There is one at a time. Give `replicaWritten` once it is committed. */
export interface ReplicaWrite {
  readonly type: "writeReplica";
  /** `newFill` restarts the second replica, and `fill` continues it. */
  readonly kind: "change" | "newFill" | "fill";
  readonly records: readonly QueueRecord[];
  /** A change always has one. A fill with one replaces the stored replica. */
  readonly header: ReplicaHeader | undefined;
}

export interface ReplicaWritten {
  readonly type: "replicaWritten";
  readonly hasFailed: boolean;
}

/** Writes that are made together (group commit). */
interface Batch extends Pick<ReplicaWrite, "kind" | "header"> {
  readonly records: Map<bigint, QueueRecord>;
  readonly lastWrite: number;
}

export class ReplicaLog {
  readonly #predecessors: readonly Member[];
  readonly #writers: readonly Writer[];
  readonly #space: DiskSpace;
  #waiting: Batch[] = [];
  #inFlight: Batch | undefined;
  #lastWrite = 0;
  #finishedWrite = 0;
  #busySinceMs = Infinity;
  /** Set from a failure until the next success. */
  #retryAtMs: number | undefined;
  /** The space that is reserved for adds which are not written yet. */
  readonly #admittedBytes = { waiting: 0, inFlight: 0 };

  constructor(self: Member, { writers, state, jobs, space }: StoredReplica) {
    let foundSequence = state?.numbers.lastSequence ?? 0;
    // A crash can leave a group of one with records that are newer than the header.
    for (const sequence of jobs.keys()) foundSequence = Math.max(foundSequence, sequence);
    this.#space = space;
    this.#predecessors = writers;
    this.#writers = [...writers, { ...self, foundSequence }].slice(-maxWriters);
    this.write("change", [], state);
  }

  /** The number of the write that has, or will have, everything so far. */
  get lastWrite(): number {
    return this.#lastWrite;
  }

  /** The disk has all writes up to this one. From 1 on, it names this pod as a writer. */
  get finishedWrite(): number {
    return this.#finishedWrite;
  }

  /** Since when a write is due and none has succeeded. Infinity if none is due. */
  get busySinceMs(): number {
    return this.#busySinceMs;
  }

  /** Whether the last write has failed, or the log is closed. */
  get hasFailed(): boolean {
    return this.#retryAtMs !== undefined;
  }

  isFailing(nowMs: number): boolean {
    return this.hasFailed || nowMs - this.#busySinceMs >= retryMs;
  }

  /** Whether this pod has the disk of one of the term's members. */
  succeeds({ primary, backup }: Term): boolean {
    return this.#predecessors.some((it) => isSameMember(it, primary) || isSameMember(it, backup));
  }

  /** Whether a pod with this id has used the disk. */
  wasUsedBy(nodeId: NodeId): boolean {
    return this.#writers.some((it) => it.nodeId === nodeId);
  }

  /** Whether the add of this job id was missing from the disk after its issuer had ended. */
  hasLost({ incarnation, sequence }: JobIdParts): boolean {
    return this.#writers.some((it) => it.incarnation > incarnation && it.foundSequence < sequence);
  }

  /** @returns why a new job of this size must be refused, if it must. */
  admit(sizeBytes: number, nowMs: number): WorkRefusal | undefined {
    if (this.isFailing(nowMs)) return volumeRefusals.unwritable;
    if (!this.#space.tryReserve(sizeBytes)) return volumeRefusals.full;
    this.#admittedBytes.waiting += sizeBytes;
    return undefined;
  }

  /** @param state what the replica is afterwards. Undefined for a fill that is not complete. */
  write(kind: Batch["kind"], records: readonly QueueRecord[], state: ReplicaState | undefined) {
    const isComplete = kind === "change" || state !== undefined;
    const header = isComplete ? { writers: this.#writers, state } : undefined;
    const bySequence = new Map(records.map((it) => [it.sequence, it]));
    this.#lastWrite += 1;
    this.#append({ kind, header, records: bySequence, lastWrite: this.#lastWrite });
  }

  /** Called at the end of each tick. @returns the write to start now, if any. */
  next(nowMs: number): ReplicaWrite | undefined {
    if (this.#inFlight !== undefined || nowMs < (this.#retryAtMs ?? 0)) return undefined;
    const admitted = this.#admittedBytes;
    this.#inFlight = this.#waiting.shift();
    admitted.inFlight += admitted.waiting;
    admitted.waiting = 0;
    // Without a write, the admitted adds were repeats or were refused.
    if (this.#inFlight === undefined) return void this.#release();
    this.#busySinceMs = Math.min(this.#busySinceMs, nowMs);
    const { kind, records, header } = this.#inFlight;
    return { type: "writeReplica", kind, records: [...records.values()], header };
  }

  written({ hasFailed }: ReplicaWritten, nowMs: number): void {
    const batch = this.#inFlight;
    if (batch === undefined) return;
    this.#inFlight = undefined;
    if (hasFailed) {
      this.#retryAtMs = nowMs + retryMs;
      for (const it of [batch, ...this.#waiting.splice(0)]) this.#append(it);
      return;
    }
    this.#finishedWrite = batch.lastWrite;
    this.#release();
    this.#retryAtMs = undefined;
    this.#busySinceMs = Infinity;
  }

  /** Writes nothing more. */
  close(): void {
    this.#retryAtMs = Infinity;
    this.#admittedBytes.inFlight += this.#admittedBytes.waiting;
    this.#admittedBytes.waiting = 0;
    this.#release();
  }

  nextDeadlineMs(): number {
    const isDue = this.#inFlight === undefined && this.#waiting.length > 0;
    return isDue ? (this.#retryAtMs ?? 0) : Infinity;
  }

  #release(): void {
    this.#space.release(this.#admittedBytes.inFlight);
    this.#admittedBytes.inFlight = 0;
  }

  #append(batch: Batch): void {
    const last = this.#waiting.at(-1);
    // After a complete fill, later changes apply to the new replica.
    const continuation = last?.header === undefined ? "fill" : "change";
    if (last === undefined || batch.kind !== continuation) {
      this.#waiting.push(batch);
      return;
    }
    for (const [sequence, record] of batch.records) last.records.set(sequence, record);
    this.#waiting[this.#waiting.length - 1] = { ...batch, kind: last.kind, records: last.records };
  }
}
