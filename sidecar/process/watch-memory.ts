/** Makes a sidecar refuse new jobs when memory is short, and return memory when it is idle. */
import { type Logger, realClock, realTimers } from "../../runtime/index.ts";
import {
  type MemoryAlarm,
  MemoryMonitor,
  readMemoryUse,
  residentBytes,
} from "../../runtime/process/memory-alarm.ts";
import { type HeapMode, heapPolicy } from "../../runtime/process/heap-policy.ts";
import { memoryLimitBytes } from "../../runtime/process/memory-limit.ts";
import {
  collectGarbage,
  setHeapGrowth,
  startSavingMemory,
  stopSavingMemory,
} from "../../runtime/process/v8-settings.ts";
import { performance } from "node:perf_hooks";

const warnEveryMs = 60_000;

/** Call this once, before the node starts. */
export function watchMemory(logger: Logger): MemoryAlarm {
  let trim: (() => void) | undefined;
  void mallocTrim().then((loaded) => (trim = loaded));
  const alarm = new MemoryMonitor({
    clock: realClock,
    timers: realTimers,
    activeMs: () => realClock.nowMs() - performance.nodeTiming.idleTime,
    read: () => readMemoryUse(memoryLimitBytes()),
    collect: () => {
      collectGarbage({ type: "major" });
      // Another thread frees the buffers. The next collection waits for it.
      collectGarbage({ type: "minor" });
      trim?.();
    },
  });
  const adjustHeap = heapPolicy({
    clock: realClock,
    cpuMs: () => {
      const { user, system } = process.threadCpuUsage();
      return (user + system) / 1_000;
    },
    residentBytes,
    setMode,
    trim: () => trim?.(),
  });
  alarm.listen(({ share }) => adjustHeap(share));
  let warnAtMs = -Infinity;
  alarm.listen(({ share, limitBytes, excessBytes }) => {
    if (excessBytes === 0 || realClock.nowMs() < warnAtMs) return;
    warnAtMs = realClock.nowMs() + warnEveryMs;
    logger.warn(
      { usedBytes: Math.round(share * limitBytes), limitBytes },
      "memory is short. Queues refuse new jobs, and may drop old outcomes and dead jobs. " +
        "Start more workers, or raise the annotation spillway.dev/memory-limit",
    );
  });
  return alarm;
}

function setMode(mode: HeapMode): void {
  setHeapGrowth(mode === "speed" ? 200 : 0);
  if (mode === "memory") startSavingMemory();
  else stopSavingMemory();
}

/**
 * glibc retains freed memory until it is told to return it, so memory would seem short forever.
 * @returns undefined with other C libraries, which return it by themselves.
 */
async function mallocTrim(): Promise<(() => void) | undefined> {
  try {
    const { default: koffi } = await import("koffi");
    const trim = koffi.load(null).func("int malloc_trim(size_t)");
    return () => void trim(0);
  } catch {
    return undefined;
  }
}
