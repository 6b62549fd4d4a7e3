import type { MemoryAlarm, MemorySample } from "../../runtime/process/memory-alarm.ts";
import type { MemoryLevel } from "../../runtime/pure/ports.ts";

/** The alarm of a sidecar with 80 MiB, set by the test. */
export class FakeMemoryAlarm implements MemoryAlarm {
  level: MemoryLevel = "ok";
  /** Queues are charged against these, so by default they always fit. */
  limits = { limitBytes: 2 ** 40, heapLimitBytes: 2 ** 40 };
  readonly #listeners = new Set<(sample: MemorySample) => void>();

  listen(listener: (sample: MemorySample) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  makeRoom(): void {}

  /** Reports one sample. */
  set(level: MemoryLevel, excessBytes = 0): void {
    this.level = level;
    const sample = { ...this.limits, level, excessBytes, limitBytes: 80 * 2 ** 20, share: 0.8 };
    for (const listener of this.#listeners) listener(sample);
  }
}
