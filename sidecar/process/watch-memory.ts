/** Makes a sidecar refuse new items when memory is short, and return memory when it is idle. */
import {
  type GarbageCollector,
  garbageCollector,
} from "../../runtime/process/garbage-collector.ts";
import { type Logger, realClock, realTimers } from "../../runtime/index.ts";
import {
  type MemoryAlarm,
  MemoryMonitor,
  readMemoryUse,
  residentBytes,
} from "../../runtime/process/memory-alarm.ts";
import { shrinkWhenIdle } from "../../runtime/process/idle-memory.ts";
import { memoryLimitBytes } from "../../runtime/process/memory-limit.ts";
import { performance } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";

const warnEveryMs = 60_000;

/** Call this once, before the node starts. */
export function watchMemory(logger: Logger): MemoryAlarm {
  let collect: GarbageCollector | undefined;
  let trim: (() => void) | undefined;
  void mallocTrim().then((loaded) => (trim = loaded));
  const containerBytes = memoryLimitBytes();
  const alarm = new MemoryMonitor({
    clock: realClock,
    timers: realTimers,
    activeMs: () => realClock.nowMs() - performance.nodeTiming.idleTime,
    read: () => readMemoryUse(containerBytes),
    collect: () => {
      collect ??= garbageCollector();
      collect({ type: "major" });
      // Another thread frees the buffers. The next collection waits for it.
      collect({ type: "minor" });
      trim?.();
    },
  });
  maintainBufferHeadroom(alarm);
  alarm.listen(
    shrinkWhenIdle({
      clock: realClock,
      cpuMs: () => {
        const { user, system } = process.threadCpuUsage();
        return (user + system) / 1_000;
      },
      residentBytes,
      // V8 reads the flag at each decision: `Heap::ShouldOptimizeForMemoryUsage`.
      setSaving: (isSaving) => setFlagsFromString(`--${isSaving ? "" : "no-"}memory-saver-mode`),
      trim: () => trim?.(),
    }),
  );
  let warnAtMs = -Infinity;
  alarm.listen(({ share, limitBytes, excessBytes }) => {
    if (excessBytes === 0 || realClock.nowMs() < warnAtMs) return;
    warnAtMs = realClock.nowMs() + warnEveryMs;
    logger.warn(
      { usedBytes: Math.round(share * limitBytes), limitBytes },
      "memory is short. Queues refuse new items, and may drop old outcomes and dead items. " +
        "Start more providers, or raise the annotation spillway.dev/memory-limit",
    );
  });
  return alarm;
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

/** A change of `bytes` in external memory between two samples raises the limit for `forMs`. */
const busy = { bytes: 4 * 1_048_576, forMs: 10_000 } as const;

/** Above this share of the memory limit, V8 chooses the heap limit itself. */
const maxShare = 0.5;

/**
 * Gives the heap more headroom while large payloads pass through.
 *
 * V8 counts new buffers against the limit of the old generation, but sets that limit by how fast
 * objects are allocated. Large payloads need many bytes of buffers and few objects, so V8 marked
 * the whole heap after every second item of 1 MiB, which took three quarters of the CPU time. A
 * higher limit is asked for only while buffers come and go, so an idle sidecar stays small.
 * Source: V8, `src/heap/heap-controller.cc`, which reads the flag after each major collection.
 */
function maintainBufferHeadroom(alarm: MemoryAlarm): void {
  let lastBytes = getHeapStatistics().external_memory;
  let busyUntilMs = -Infinity;
  let percent = 0;
  alarm.listen(({ share }) => {
    const [bytes, nowMs] = [getHeapStatistics().external_memory, realClock.nowMs()];
    if (Math.abs(bytes - lastBytes) > busy.bytes) busyUntilMs = nowMs + busy.forMs;
    lastBytes = bytes;
    // With 0, V8 chooses.
    const wanted = nowMs < busyUntilMs && share < maxShare ? 200 : 0;
    if (wanted !== percent) setFlagsFromString(`--heap-growing-percent=${wanted}`);
    percent = wanted;
  });
}
