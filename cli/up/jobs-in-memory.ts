/** What `up` says at its end about the jobs that were only in memory. No I/O. */
import { type DemandReport, unfinishedJobsOf } from "../../sidecar/reports/demand-report.ts";
import { queueOf } from "../inspect/index.ts";

export interface LastReports {
  /** The names of the Demands with `store: Memory`. */
  readonly demands: readonly string[];
  /** What each sidecar has reported after the programs had stopped. Undefined if it was silent. */
  readonly sidecars: readonly (readonly DemandReport[] | undefined)[];
  /** A queue without unfinished jobs closes in the drain. These are its dead jobs, by Demand. */
  readonly deadOfClosed: ReadonlyMap<string, number>;
}

/** @returns undefined if no job was in memory. */
export function jobsInMemoryMessage(last: LastReports): string | undefined {
  const parts = last.demands.flatMap((name) => {
    const jobs = formatJobs(name, last);
    return jobs === "" ? [] : `${name} (${jobs})`;
  });
  if (parts.length === 0) return undefined;
  return (
    `Jobs in memory end with spillway up: ${parts.join(", ")}. ` +
    "To keep jobs, write `store: Postgres` in the Demand."
  );
}

function formatJobs(demand: string, { sidecars, deadOfClosed }: LastReports): string {
  const reports = sidecars.flatMap((it) => it ?? []).filter(({ name }) => name === demand);
  const queue = queueOf(reports);
  const dead = queue?.counts.dead ?? deadOfClosed.get(demand);
  if (dead === undefined) {
    // In a switchover no pod reports counts. A queue that has closed has no backup any more.
    const isSwitchover = reports.some(({ replication }) => replication?.role === "backup");
    return isSwitchover || sidecars.includes(undefined) ? "number unknown" : "";
  }
  const unfinished = queue === undefined ? 0 : unfinishedJobsOf(queue);
  return [
    ...(unfinished > 0 ? [`${unfinished} unfinished`] : []),
    ...(dead > 0 ? [`${dead} dead`] : []),
  ].join(", ");
}
