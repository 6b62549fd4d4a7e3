/**
 * Merges the job lists of several pods into one, the newest first. No I/O.
 *
 * Each pod returns a page from its own cursor. A pod that has stopped early, at its limit or after
 * examining 10,000 jobs, may have further jobs up to the time where it stopped. Nothing older
 * than that is listed yet, and the other pods return it again for the next page.
 *
 * Cursors alone are not enough. A pod that has restarted refuses its cursor, and a new primary has
 * none, so they are asked from the top, and their times may differ slightly. So a position also has
 * all job ids that were listed. A pod that has reached its end is still asked, because it may
 * become the primary.
 */
import type { ReportedJob, ReportedJobPage } from "../inspect/index.ts";

export interface ListPosition {
  /** By node id. */
  readonly cursors: ReadonlyMap<string, string>;
  readonly listed: ReadonlySet<string>;
  /** Newer jobs were added after the first page, and do not belong on a later one. */
  readonly untilMs?: number;
}

export const listStart: ListPosition = { cursors: new Map(), listed: new Set() };

export interface PodPage extends ReportedJobPage {
  readonly nodeId: string;
}

export interface MergedJobs {
  readonly jobs: readonly (Omit<ReportedJob, "cursor"> & { readonly nodeId: string })[];
  readonly next?: ListPosition;
}

/** How much later a job may seem to have been created at the next primary. */
const maxShiftMs = 1_000;

/** @param pages The responses to the cursors of `from`. A silent pod has none. */
export function mergeJobs(
  pages: readonly PodPage[],
  from: ListPosition,
  limit: number,
): MergedJobs {
  const completeToMs = Math.max(...pages.map(({ next }) => next?.createdAtMs ?? -Infinity));
  const candidates = pages
    .flatMap(({ nodeId, jobs }) => jobs.map((job) => ({ ...job, nodeId })))
    .sort((left, right) => right.createdAtMs - left.createdAtMs);
  const cursors = new Map(from.cursors);
  const listed = new Set(from.listed);
  const unfinished = new Set<string>();
  const jobs: MergedJobs["jobs"][number][] = [];
  for (const { cursor, ...job } of candidates) {
    const isNew = !listed.has(job.id) && job.createdAtMs <= (from.untilMs ?? Infinity);
    if (unfinished.has(job.nodeId)) continue;
    if (isNew && (jobs.length === limit || job.createdAtMs < completeToMs)) {
      unfinished.add(job.nodeId);
      continue;
    }
    cursors.set(job.nodeId, cursor);
    if (!isNew) continue;
    listed.add(job.id);
    jobs.push(job);
  }
  for (const { nodeId, next } of pages) {
    if (next === undefined || unfinished.has(nodeId)) continue;
    cursors.set(nodeId, next.cursor);
    unfinished.add(nodeId);
  }
  if (unfinished.size === 0) return { jobs };
  const untilMs = from.untilMs ?? (jobs[0] && jobs[0].createdAtMs + maxShiftMs);
  return { jobs, next: { cursors, listed, untilMs } };
}
