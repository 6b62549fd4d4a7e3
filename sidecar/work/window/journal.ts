/**
 * A short job changes its row once, and not twice. The first leases that a large write grants are
 * listed in one record, a *page* of the journal, and their rows stay ready. A job's next change,
 * which is mostly its end, is written to its row. A lease that lasts for 100 ms is moved there too.
 *
 * **Invariant.** A row that has never been written has a lease exactly if a page lists it. So a
 * page is never edited, and is deleted in the write that reaches the last of its rows. Each has a
 * sequence of its own, because an old transaction would keep all versions of one record in the way.
 *
 * **Who sees a lease.** The engine has it, so lookups and cancels do. A new primary fetches the
 * rows of all pages before it starts. A search in the database first has the journal emptied. Only
 * the counts of a report may take such a job for ready.
 *
 * Jobs with an ordering key or a unique key are left out, because statements act on their state.
 */
import type { JournalRecord } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { ChurnMap } from "../../../runtime/pure/collections/churn-map.ts";
import { Job, type JobLease, type KnownJob } from "../core/job.ts";
import type { ResultOf, Row, StateChange } from "./statements.ts";

const maxAgeMs = 100;

/** A page costs about as much as this many changes of rows. */
export const minPageLeases = 16;

/** A job whose only change is its first lease. */
export interface FirstLease {
  readonly rowId: number;
  readonly job: Job;
  readonly worker: JobLease["worker"];
}

interface Page {
  /** It is negative, so that it is no other record's. */
  readonly sequence: number;
  /** The sequences of the jobs whose rows have not been written. */
  readonly jobs: Set<number>;
  dueAtMs: number;
}

/** @param job its row has never been written. */
export function firstLeaseOf(rowId: number, job: KnownJob | undefined): FirstLease | undefined {
  if (!(job instanceof Job) || job.state !== "running" || job.lease === undefined) return undefined;
  const isPlain =
    job.delivery === 1 && !job.isWoken && (job.orderingKey ?? job.uniqueKey) === undefined;
  return isPlain ? { rowId, job, worker: job.lease.worker } : undefined;
}

export class Journal {
  /** The oldest first. */
  readonly #pages = new Set<Page>();
  readonly #byJob = new ChurnMap<number, Page>();
  #lastSequence = 0;
  /** The running write deletes a page. */
  #isDeleting = false;

  /** Whether every committed lease is in its row. */
  get isEmpty(): boolean {
    return this.#pages.size === 0 && !this.#isDeleting;
  }

  /** When a write must move leases to their rows. */
  get dueAtMs(): number {
    return this.#pages.values().next().value?.dueAtMs ?? Infinity;
  }

  /** Lets the next write move all leases. */
  flush(): void {
    for (const page of this.#pages) page.dueAtMs = 0;
  }

  /** The sequences of the jobs whose leases must be moved now. */
  dueJobs(nowMs: number): number[] {
    return [...this.#pages].flatMap(({ jobs, dueAtMs }) => (dueAtMs <= nowMs ? [...jobs] : []));
  }

  /** The next write has the row of this job. */
  remove(sequence: number): void {
    if (this.#byJob.get(sequence)?.jobs.delete(sequence)) this.#byJob.delete(sequence);
  }

  /** The next write deletes the pages that are used up, and adds one with these leases. */
  takeChanges(leases: readonly FirstLease[], nowMs: number): StateChange[] {
    const usedUp = [...this.#pages].filter(({ jobs }) => jobs.size === 0);
    for (const page of usedUp) this.#pages.delete(page);
    this.#isDeleting = usedUp.length > 0;
    const deletions = usedUp.map(({ sequence }) => ({ sequence, record: undefined }));
    if (leases.length === 0) return deletions;
    const sequence = this.#lastSequence - 1;
    this.#addPage(
      sequence,
      leases.map(({ job }) => job.sequence),
      nowMs + maxAgeMs,
    );
    return [...deletions, { sequence, record: { case: "journal", value: recordOf(leases) } }];
  }

  written(): void {
    this.#isDeleting = false;
  }

  /**
   * The first write of a term deletes the pages of earlier ones, and so must have all their rows.
   */
  takeOver({ states }: ResultOf<"start">): void {
    for (const { record, sequence } of states) {
      if (record.case === "journal") this.#addPage(sequence, [], 0);
    }
  }

  #addPage(sequence: number, jobs: readonly number[], dueAtMs: number): void {
    const page = { sequence, jobs: new Set(jobs), dueAtMs };
    this.#pages.add(page);
    this.#lastSequence = Math.min(this.#lastSequence, sequence);
    for (const it of jobs) this.#byJob.set(it, page);
  }
}

function recordOf(all: readonly FirstLease[]): JournalRecord {
  const byWorker = Map.groupBy(all, ({ worker }) => worker);
  return {
    $typeName: "spillway.queues.v1.JournalRecord",
    leases: Array.from(byWorker, ([{ nodeId, incarnation, capability }, own]) => ({
      $typeName: "spillway.queues.v1.JournalLeases",
      lease: {
        $typeName: "spillway.queues.v1.RunningLease",
        nodeId,
        incarnation: BigInt(incarnation),
        capability,
        end: "",
      },
      rowIds: own.map(({ rowId }) => rowId),
      sequences: own.map(({ job }) => job.sequence),
      createdEpochMs: own.map(({ job }) => job.createdEpochMs ?? 0),
    })),
  };
}

function listsIn({ states }: ResultOf<"start">): JournalRecord["leases"] {
  return states.flatMap(({ record }) => (record.case === "journal" ? record.value.leases : []));
}

/** The rows that the pages of earlier terms list. */
export function journalledRowIds(started: ResultOf<"start">): number[] {
  return listsIn(started).flatMap(({ rowIds }) => rowIds);
}

/** Those of the listed rows that have never been written, as they would be with their leases. */
export function leasedRows(started: ResultOf<"start">, listed: readonly Row[]): Row[] {
  const byId = new Map(listed.map((row) => [row.rowId, row]));
  return listsIn(started).flatMap(({ lease, rowIds, sequences, createdEpochMs }) =>
    rowIds.flatMap((rowId, at) => {
      const row = byId.get(rowId);
      if (row?.job?.sequence !== 0) return [];
      const granted = { state: "running", acquired: 1, delivery: 1, lease };
      const record = {
        ...row.job.record,
        ...granted,
        createdEpochMs: createdEpochMs[at] || undefined,
      };
      return {
        ...row,
        state: "running",
        job: { ...row.job, record, sequence: sequences[at] ?? 0 },
      };
    }),
  );
}
