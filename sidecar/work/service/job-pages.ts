/** Limits the size of a page of jobs. */
import { apiLimits } from "../../http/limits.ts";
import type { JobPage, JobInfo } from "./work-service.ts";

/** The part of a job that may be large. */
export function resultOf({ outcome }: JobInfo): Uint8Array | string {
  switch (outcome?.kind) {
    case "result":
      return outcome.result;
    case "error":
      return outcome.error.message + outcome.error.details;
    default:
      return "";
  }
}

/** The size of what a list has of a job's payloads and errors. */
export function listedBytes(job: JobInfo): number {
  const { request = "", tenant = "", failure } = job;
  const textLength = tenant.length + (failure?.message.length ?? 0);
  return resultOf(job).length + request.length + textLength;
}

/** Truncates a page whose payloads are too large for one response. The first job always stays. */
export function truncatePage(page: JobPage): JobPage {
  let bytes = 0;
  const end = page.jobs.findIndex((job, index) => {
    bytes += listedBytes(job);
    return index > 0 && bytes > apiLimits.pageResultBytes;
  });
  return end === -1 ? page : { ...page, jobs: page.jobs.slice(0, end), more: true };
}

/** A job of a page that has the jobs of several queues needs more than its sequence. */
export type PagedJob = JobInfo & { readonly cursor?: string };

/** The cursor of the page that follows this job. */
export function cursorAfter({ sequence, cursor }: PagedJob): string {
  return cursor ?? String(sequence);
}
