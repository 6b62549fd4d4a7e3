/** The ids of batches, and the limits of their pages. ../jobs/batches.ts explains batches. */

export const batchLimits = {
  levels: 4,
  pageJobs: 1_000,
  /** The most jobs, and the most pages, of one batch. Their counts have 32 bits. */
  size: 4_000_000_000,
  cursorLength: 4_096,
  idLength: 512,
} as const;

/** The parts of an id that a queue reads. */
export interface BatchParts {
  /** 1, or 1 more than that of the parent's own batch. */
  readonly level: number;
  readonly parentId: string;
}

/** @returns undefined unless the id is `LEVEL.JOB_ID.GENERATION.NAME`. */
export function parseBatchId(id: string): BatchParts | undefined {
  const found =
    id.length <= batchLimits.idLength ? /^([1-4])\.([-\w]+)\.\d+\.[ -~]+$/.exec(id) : null;
  return found === null ? undefined : { level: Number(found[1]), parentId: found[2] ?? "" };
}
