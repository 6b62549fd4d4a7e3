/** Garbage collector tuning for a process that holds much data and is mostly idle. */
import { collectGarbage, setHeapGrowth } from "../../runtime/process/v8-settings.ts";

/** How far the heap may grow beyond the live data before the next full collection. */
const growingPercent = 30;

/** How often the CPU usage is sampled. */
const sampleIntervalMs = 2_000;
/** A process that used less CPU time than this between two samples is idle. */
const idleBelowMs = 100;
/** After this much CPU time, there is enough garbage to make a collection worthwhile. */
const minWorkMs = 500;

/** Detects when a process becomes idle after a period of work. */
export class IdleDetector {
  #workedMs = 0;

  /**
   * Call this every two seconds.
   * @param busyMs the CPU time that the process has used since the last call.
   * @returns whether it has just become idle. True once after each long enough period of work.
   */
  sample(busyMs: number): boolean {
    this.#workedMs += busyMs;
    if (busyMs >= idleBelowMs || this.#workedMs < minWorkMs) return false;
    this.#workedMs = 0;
    return true;
  }
}

/**
 * Keeps the heap close to the size of its live data. Call it at the start of the main file. By
 * default, a heap of 30 MB may grow fourfold in a burst of writes, and the garbage stays until the
 * heap is full.
 * - The heap grows by at most a third between two collections, which take about 20 ms each.
 * - When the process becomes idle, the garbage is collected and its pages are returned to the
 *   system. This takes three times as long as a normal collection, which retains the pages.
 */
export function keepHeapSmall(): void {
  setHeapGrowth(growingPercent);
  const detector = new IdleDetector();
  let last = process.cpuUsage();
  setInterval(() => {
    const { user, system } = process.cpuUsage(last);
    last = process.cpuUsage();
    if (!detector.sample((user + system) / 1_000)) return;
    collectGarbage({ type: "major", flavor: "last-resort" });
  }, sampleIntervalMs).unref();
}
