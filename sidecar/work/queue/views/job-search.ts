/**
 * Lists the jobs of a node's queues, the newest first. Each queue has an index for each state, and
 * a search merges those that it needs. So a rare state is found at once, however busy the queue is.
 * Payloads are never read.
 */
import { IndexedHeap } from "../../../../runtime/pure/collections/indexed-heap.ts";
import { type Age, isOlder } from "../../jobs/age-index.ts";
import type { DemandQueue } from "../demand-queue.ts";
import { failureOf, lastAttempts } from "../../jobs/job-attempts.ts";
import { type JobFilter, matchesFilter, maxScannedJobs } from "../../jobs/job-filter.ts";
import { jobStates, type KnownJob } from "../../core/job.ts";

/** A filter, and what else a person may search for. */
export interface JobSearch extends Omit<JobFilter, "ids"> {
  /** Any key. */
  readonly key?: string | undefined;
  /** The node id of a worker that has run one of its last attempts. */
  readonly worker?: string | undefined;
  /** A key, a kind, a Demand, the end of a job id, or a part of an error in any case. */
  readonly search?: string | undefined;
  /** Only jobs that are older than this. */
  readonly after?: Age | undefined;
  readonly limit: number;
}

export interface FoundJobs<Q> {
  readonly jobs: readonly { readonly owner: Q; readonly age: Age }[];
  /** The last job that was looked at. Undefined if no other follows. */
  readonly next: Age | undefined;
}

/** One index, and the newest of its jobs that has not been looked at. */
interface Source<Q> {
  readonly owner: Q;
  readonly queue: DemandQueue;
  readonly rest: Iterator<KnownJob, undefined>;
  job: KnownJob;
  heapIndex: number;
}

/** @param queues by their owners, which the result names. */
export function searchJobs<Q>(
  queues: ReadonlyMap<Q, DemandQueue>,
  search: JobSearch,
  nowMs: number,
): FoundJobs<Q> {
  const sources = new IndexedHeap<Source<Q>>({
    before: (left, right) => isOlder(right.job, left.job),
    indexOf: (source) => source.heapIndex,
    setIndex: (source, index) => {
      source.heapIndex = index;
    },
  });
  const { after = { createdAtMs: Infinity, sequence: 0 } } = search;
  for (const [owner, queue] of queues) {
    for (const state of search.state === undefined ? jobStates : [search.state]) {
      const rest = queue.olderThan(state, after);
      const job = rest.next().value;
      if (job !== undefined) sources.put({ owner, queue, rest, job, heapIndex: -1 });
    }
  }
  const jobs: FoundJobs<Q>["jobs"][number][] = [];
  const isMatch = matcherOf(search, nowMs);
  let next: Age | undefined;
  for (let scanned = 0; scanned < maxScannedJobs && jobs.length < search.limit; scanned++) {
    const source = sources.peek();
    if (source === undefined) break;
    next = source.job;
    if (isMatch(source.job, source.queue)) jobs.push({ owner: source.owner, age: source.job });
    const older = source.rest.next().value;
    source.job = older ?? source.job;
    if (older === undefined) sources.remove(source);
    else sources.put(source);
  }
  return { jobs, next: sources.size === 0 ? undefined : next };
}

/** Tests a job for all fields of a search that say what is wanted. */
export function matcherOf(
  search: JobSearch,
  nowMs: number,
): (job: KnownJob, queue: DemandQueue) => boolean {
  const hasText = search.search === undefined ? () => true : textMatcher(search.search);
  return (job, queue) =>
    matchesFilter(job, search, nowMs) && matches(job, search) && hasText(job, queue);
}

function matches(job: KnownJob, { key, worker }: JobSearch): boolean {
  return (
    (key === undefined || hasKey(job, key)) &&
    (worker === undefined || lastAttempts(job, 0).some((it) => it.worker === worker))
  );
}

function textMatcher(text: string): (job: KnownJob, queue: DemandQueue) => boolean {
  const lowered = text.toLowerCase();
  // The console shows the last 10 characters of a job id, after an ellipsis.
  const jobIdEnd = /^(?:…|\.{3})?([-\w]{8,})$/.exec(text)?.[1];
  return (job, queue) => {
    if (queue.name === text || job.kind === text || hasKey(job, text)) return true;
    if (jobIdEnd !== undefined && queue.job(job.sequence)?.id.endsWith(jobIdEnd)) return true;
    const failure = failureOf(job);
    return (
      failure !== undefined && `${failure.code} ${failure.message}`.toLowerCase().includes(lowered)
    );
  };
}

function hasKey(job: KnownJob, key: string): boolean {
  if (job.idempotencyKey === key || job.orderingKey === key) return true;
  return job.tenant === key || job.uniqueKey === key;
}
