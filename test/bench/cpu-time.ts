/** CPU time of the processes that a benchmark measures, as Linux accounts it. */
import { readdirSync, readFileSync } from "node:fs";

/** `/proc` counts in ticks of 10 ms on every architecture that Node supports. */
const tickUs = 10_000;

/** @returns the user and system time of all threads of these processes so far, µs. */
export function cpuTimeUs(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + timeInStatUs(pid, 14), 0);
}

/** The same without ticks, which are too coarse for idle processes. It misses ended threads. */
export function idleCpuTimeUs(pids: readonly number[]): number {
  return pids
    .flatMap((pid) => readdirSync(`/proc/${pid}/task`).map((it) => `/proc/${pid}/task/${it}`))
    .map((task) => Number.parseInt(readFileSync(`${task}/schedstat`, "utf8"), 10))
    .reduce((sum, ns) => sum + ns / 1_000, 0);
}

/** @returns the user and system time of this process's children that have exited, µs. */
export function childrenCpuTimeUs(): number {
  return timeInStatUs(process.pid, 16);
}

/** @param field the number that proc(5) gives to a user time. The system time follows it. */
function timeInStatUs(pid: number, field: number): number {
  const stat = readFileSync(`/proc/${String(pid)}/stat`, "utf8");
  // The command's name may contain spaces. The fields after it begin with number 3.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[field - 3]) + Number(fields[field - 2])) * tickUs;
}

/**
 * Runs a load and measures what the processes spend meanwhile.
 * @returns the figures of the load, and the CPU time for each of its `count` operations, µs.
 * @throws {Error} `ENOENT` when one of the processes has ended.
 */
export async function withCpuTime<T extends { readonly count: number }>(
  pids: readonly number[],
  load: () => Promise<T>,
): Promise<T & { readonly cpuEachUs: number }> {
  const beforeUs = cpuTimeUs(pids);
  const figures = await load();
  return { ...figures, cpuEachUs: (cpuTimeUs(pids) - beforeUs) / figures.count };
}
