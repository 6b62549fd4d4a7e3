/**
 * Trades memory for speed while a process is busy, and returns the memory when it is idle.
 *
 * **Busy.** In a container, V8 lets a heap grow only a little between two major collections, and it
 * counts new buffers against that allowance. A queue then spends a third of its CPU time on marking
 * the same jobs, and three quarters with payloads of 1 MiB. So the heap of a busy process may
 * triple, while the process uses less than half of its memory limit.
 *
 * **Idle.** A process would retain more garbage than live data, and glibc retains what is freed. So
 * one collection returns the free pages. It is incremental: a blocking collection once paused a
 * relief process on a busy host for 0.8 s, which is almost a whole lease. The process waits for a
 * minute first, because a burst that meets a shrunken heap is a quarter slower.
 */
import type { Clock } from "../pure/ports.ts";

/** A process is busy if it uses `minCpuMs` of CPU time within a window. */
const busy = { windowMs: 5_000, minCpuMs: 250 } as const;

const restMs = 60_000;

/** Above this share of the memory limit, V8 chooses the heap's growth itself. */
const maxShareToGrow = 0.5;

/** A trim walks all free blocks, so it is repeated only after the memory has changed this much. */
const trimAfterBytes = 1_048_576;

/** The goal of the garbage collector. With `neither`, V8 uses its defaults. */
export type HeapMode = "speed" | "neither" | "memory";

export interface HeapPolicyComponents {
  readonly clock: Clock;
  /** The CPU time that the main thread has used so far. */
  readonly cpuMs: () => number;
  readonly residentBytes: () => number;
  /** Is called when the mode changes. It begins as `neither`. */
  readonly setMode: (mode: HeapMode) => void;
  /** Returns the allocator's free pages to the system. */
  readonly trim: () => void;
}

/**
 * @returns a function that must be called several times in each window, with the used share of the
 *   memory limit.
 */
export function heapPolicy(components: HeapPolicyComponents): (share: number) => void {
  const { clock, cpuMs, residentBytes, setMode, trim } = components;
  const startedAtMs = clock.nowMs();
  let window = { atMs: startedAtMs, cpuMs: cpuMs() };
  let restsAtMs = startedAtMs + busy.windowMs;
  let mode: HeapMode = "neither";
  let trimmedBytes = 0;
  return (share) => {
    const now = { atMs: clock.nowMs(), cpuMs: cpuMs() };
    const isBusy = now.cpuMs - window.cpuMs >= busy.minCpuMs;
    const hasWindowEnded = isBusy || now.atMs - window.atMs >= busy.windowMs;
    if (hasWindowEnded) window = now;
    // The start is no burst, so a young process waits only as long as it has lived.
    if (isBusy) restsAtMs = now.atMs + Math.min(restMs, now.atMs - startedAtMs);
    const rests = hasWindowEnded ? !isBusy && now.atMs >= restsAtMs : mode === "memory";
    const next = rests ? "memory" : share < maxShareToGrow ? "speed" : "neither";
    if (next !== mode) setMode(next);
    mode = next;
    if (!rests || !hasWindowEnded) return;
    if (Math.abs(residentBytes() - trimmedBytes) < trimAfterBytes) return;
    trim();
    trimmedBytes = residentBytes();
  };
}
