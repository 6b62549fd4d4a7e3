import type { MemoryAlarm, MemorySample } from "../../runtime/process/memory-alarm.ts";
import type { MemoryLevel } from "../../runtime/pure/ports.ts";

/** The alarm of a sidecar with 80 MiB, set by the test. */
export class FakeMemoryAlarm implements MemoryAlarm {
  level: MemoryLevel = "ok";
  readonly #listeners = new Set<(sample: MemorySample) => void>();

  listen(listener: (sample: MemorySample) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Reports one sample. */
  set(level: MemoryLevel, excessBytes = 0): void {
    this.level = level;
    const sample = { level, excessBytes, limitBytes: 80 * 2 ** 20, share: 0.8 };
    for (const listener of this.#listeners) listener(sample);
  }
}
