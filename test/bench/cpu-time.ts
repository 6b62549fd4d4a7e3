/** CPU time of the processes that a benchmark measures, as Linux accounts it. */
import { readFileSync } from "node:fs";

/** `/proc` counts in ticks of 10 ms on every architecture that Node supports. */
const tickUs = 10_000;

/** @returns the user and system time of all threads of these processes so far, µs. */
export function cpuTimeUs(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => {
    const stat = readFileSync(`/proc/${String(pid)}/stat`, "utf8");
    // The command's name may contain spaces. The fields after it begin with number 3 of proc(5).
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return sum + (Number(fields[14 - 3]) + Number(fields[15 - 3])) * tickUs;
  }, 0);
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
