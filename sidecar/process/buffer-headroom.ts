/**
 * Gives the heap more headroom while large payloads pass through.
 *
 * V8 counts new buffers against the limit of the old generation, but sets that limit by how fast
 * objects are allocated. Large payloads need many bytes of buffers and few objects, so V8 marked
 * the whole heap after every second item of 1 MiB, which took three quarters of the CPU time. A
 * higher limit is asked for only while buffers come and go, so an idle sidecar stays small.
 * Source: V8, `src/heap/heap-controller.cc`, which reads the flag after each major collection.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { realClock } from "../../runtime/index.ts";
import type { MemoryAlarm } from "../../runtime/memory-alarm.ts";

/** A change of `bytes` in external memory between two samples raises the limit for `forMs`. */
const busy = { bytes: 4 * 1_048_576, forMs: 10_000 } as const;

/** Above this share of the memory limit, V8 chooses the heap limit itself. */
const maxShare = 0.5;

/** Call this only once. */
export function maintainBufferHeadroom(alarm: MemoryAlarm): void {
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
