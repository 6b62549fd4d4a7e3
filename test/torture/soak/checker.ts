/**
 * The soak's checkers.
 *
 * A leak must be told from three harmless things. Caches fill and code warms up at the start, so
 * the first four tenths of a run do not count. Work in flight comes and goes, so each later tenth
 * counts with its lowest sample, its *floor*. A failover moves some MiB from one process to another
 * at once, so the growth is the median of the five differences between those floors. Two such steps
 * up do not look like a leak, and a step down does not hide one.
 */
import type { TenantEntry } from "./tenant-checker.ts";

/** What a process holds after a full garbage collection. */
export interface Usage {
  readonly heapKiB: number;
  readonly buffersKiB: number;
  readonly descriptors: number;
}

export interface Sample extends Usage {
  /** The name of the process. */
  readonly name: string;
}

/** What a program has seen. A job is `found` if it still waits just before its program ends it. */
export type Entry =
  | { readonly type: "acknowledged"; readonly store: string; readonly id: string }
  | { readonly type: "ran" | "found"; readonly id: string }
  | TenantEntry
  | {
      readonly type: "activity";
      readonly name: string;
      readonly atMs: number;
      readonly error?: string;
    };

const judgedTenths = [4, 5, 6, 7, 8, 9];

/** @param allowed the growth in each tenth of the run that counts as noise. */
export function checkGrowth(
  samples: readonly Sample[],
  allowed: Usage,
  print: (line: string) => void,
  growthOf = medianStep,
): string[] {
  const wrong: string[] = [];
  for (const measure of ["heapKiB", "buffersKiB", "descriptors"] as const) {
    for (const [name, own] of Map.groupBy(samples, (it) => it.name)) {
      const floors = floorsOf(own.map((it) => it[measure]));
      const growth = growthOf(floors);
      print(`${measure} of ${name}: ${floors.join(" ")} (growth ${growth})`);
      if (growth <= allowed[measure]) continue;
      wrong.push(
        `${measure} of ${name} still grows, by ${growth} in each tenth of the run. ` +
          `The limit is ${allowed[measure]}`,
      );
    }
  }
  return wrong;
}

function floorsOf(values: readonly number[]): number[] {
  if (values.length < 10) throw new Error(`the check needs 10 samples, but has ${values.length}`);
  const startOf = (tenth: number) => Math.floor((tenth * values.length) / 10);
  return judgedTenths.map((it) => Math.min(...values.slice(startOf(it), startOf(it + 1))));
}

/**
 * The growth by least squares, for a process without failovers. Unlike the median, it does not take
 * a heap for leaking that rises slowly and falls back at once.
 */
export function fittedSlope(floors: readonly number[]): number {
  const middle = (floors.length - 1) / 2;
  const covariance = floors.reduce((sum, floor, index) => sum + (index - middle) * floor, 0);
  const variance = floors.reduce((sum, _, index) => sum + (index - middle) ** 2, 0);
  return Math.round(covariance / variance);
}

function medianStep(floors: readonly number[]): number {
  const steps = floors.slice(1).map((floor, index) => floor - (floors[index] ?? 0));
  const [, lower = 0, median = 0, upper = 0] = steps.toSorted((a, b) => a - b);
  // Floors that go up and down in turn have a positive median too, but then the mean is lower.
  return Math.min(median, Math.floor((lower + median + upper) / 3));
}

/** @returns the ids of the acknowledged jobs that have neither run to their end nor been found. */
export function missingJobs(entries: readonly Entry[], store: string): string[] {
  const seen = new Set(
    entries.flatMap((it) => (it.type === "ran" || it.type === "found" ? it.id : [])),
  );
  return entries.flatMap((it) =>
    it.type === "acknowledged" && it.store === store && !seen.has(it.id) ? it.id : [],
  );
}

/**
 * A product that hangs or refuses everything would neither grow nor lose a job. So each activity
 * must still succeed late in the run, and more often than it fails. A busy machine fails a few.
 */
export function checkActivities(entries: readonly Entry[], sinceMs: number): string[] {
  const activities = entries.filter((it) => it.type === "activity");
  return [...Map.groupBy(activities, (it) => it.name)].flatMap(([name, all]) => {
    const late = all.filter((it) => it.atMs >= sinceMs);
    const errors = late.flatMap((it) => it.error ?? []);
    if (errors.length < late.length / 2) return [];
    if (late.length === 0) return `"${name}" has stopped`;
    return `"${name}" has failed ${errors.length} of ${late.length} times: ${errors.at(-1)}`;
  });
}

/**
 * A channel that a bug has closed is opened again, and so is a process that has crashed. Only the
 * log shows such a bug. A slow database is none.
 * @param lines the output of `spillway up`, or the operator's log.
 * @param linesWithCrashes so many of them are from the time in which the database was killed.
 */
export function loggedErrors(lines: readonly string[], linesWithCrashes = 0): string[] {
  const error = /(│ |"level":")(error|fatal)\b|ended \(exit code [1-9]/;
  const isExpected = (line: string, index: number) =>
    line.includes("cannot be reached (timeout)") ||
    (index < linesWithCrashes && line.includes("the database cannot be used"));
  return lines.filter((it, index) => error.test(it) && !isExpected(it, index));
}
