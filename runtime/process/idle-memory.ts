/**
 * Returns the memory of a burst to the system. A mostly idle process would otherwise retain more
 * garbage than live data: V8 lets the heap grow to twice its size or more before it collects, and
 * glibc retains what is freed.
 *
 * No collection is forced. One that releases pages stopped a relief process on a busy host for
 * 0.8 s, which is almost a whole lease. V8's memory saver mode does the same work incrementally.
 */
import type { Clock } from "../pure/ports.ts";

/** A process is idle if it uses less CPU time than `maxCpuMs` in a whole window. */
const idle = { windowMs: 5_000, maxCpuMs: 250 } as const;

/** A trim walks all free blocks, so it is repeated only after the memory has changed this much. */
const trimAfterBytes = 1_048_576;

export interface IdleMemoryComponents {
  readonly clock: Clock;
  /** The CPU time that the main thread has used so far. */
  readonly cpuMs: () => number;
  readonly residentBytes: () => number;
  /** Chooses whether the garbage collector favours memory over throughput. */
  readonly setSaving: (isSaving: boolean) => void;
  /** Returns the allocator's free pages to the system. */
  readonly trim: () => void;
}

/** @returns a function that must be called several times in each window. */
export function shrinkWhenIdle(components: IdleMemoryComponents): () => void {
  const { clock, cpuMs, residentBytes, setSaving, trim } = components;
  let start = { atMs: clock.nowMs(), cpuMs: cpuMs() };
  let wasIdle = false;
  let trimmedBytes = 0;
  return () => {
    const now = { atMs: clock.nowMs(), cpuMs: cpuMs() };
    const isIdle = now.cpuMs - start.cpuMs < idle.maxCpuMs;
    if (isIdle && now.atMs - start.atMs < idle.windowMs) return;
    start = now;
    if (isIdle !== wasIdle) setSaving(isIdle);
    wasIdle = isIdle;
    if (!isIdle || Math.abs(residentBytes() - trimmedBytes) < trimAfterBytes) return;
    trim();
    trimmedBytes = residentBytes();
  };
}
