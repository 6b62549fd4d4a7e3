/**
 * The alarm for the memory of a sidecar as a whole. Each queue and buffer has its own limit, but
 * their sum is more than a container has.
 *
 * - `ok`: nothing is restricted.
 * - `high`: queues refuse adds beyond a small floor, and the sidecar takes no new replicas.
 * - `critical`: it also drops its replicas of other pods' queues, and its oldest outcomes.
 *
 * The sidecar's main file makes one and passes it down. A node that runs inside a program has none,
 * because a library may not collect the garbage of its host.
 * Source: RabbitMQ, "Memory Alarms"; OpenTelemetry Collector, `memorylimiterprocessor`.
 */
import { readFileSync } from "node:fs";
import { getHeapStatistics } from "node:v8";
import type { Timers } from "./clock.ts";
import type { Clock, MemoryLevel } from "./pure/ports.ts";

/** The shares of the memory above which each level begins. The rest is for buffers and garbage. */
const shares = { high: 0.65, critical: 0.75 } as const;

/** Above `shares.high`, garbage is collected once a second, in at most a twentieth of the time. */
const atRest = { everyMs: 1_000, mostTime: 1 / 20 } as const;

/** And after growth by `step`: in at most a quarter of the time, or at once above `urgentShare`. */
const growing = { step: 1 / 32, mostTime: 1 / 4, urgentShare: 0.72 } as const;

/** The next sample comes before memory that grows at 1 GB/s can be short. */
const sampling = { bytesPerMs: 1_000_000, leastMs: 10, mostMs: 1_000 } as const;

/** What a process uses. */
export interface MemoryUse {
  /** The larger of two shares, 0 to 1: of `limitBytes`, and of the heap's limit. */
  readonly share: number;
  /** The limit of the container or the machine, less shared memory. */
  readonly limitBytes: number;
}

/** One measurement. */
export interface MemorySample extends MemoryUse {
  readonly level: MemoryLevel;
  /** What must be freed to return to `ok`. It is known only after a collection, and else 0. */
  readonly excessBytes: number;
}

/** What the parts of a node know of the memory. */
export interface MemoryAlarm {
  readonly level: MemoryLevel;
  /** Reports each sample. @returns a function that ends this. */
  listen(listener: (sample: MemorySample) => void): () => void;
}

/** What a monitor works with. */
export interface MemoryMonitorComponents {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly read: () => MemoryUse;
  /** Collects garbage, and returns free memory to the system. */
  readonly collect: () => void;
}

/** Samples the memory from its creation until the process ends. */
export class MemoryMonitor implements MemoryAlarm {
  readonly #components: MemoryMonitorComponents;
  readonly #listeners = new Set<(sample: MemorySample) => void>();
  #collected = { share: 0, beganMs: -Infinity, tookMs: 0 };
  #level: MemoryLevel = "ok";

  constructor(components: MemoryMonitorComponents) {
    this.#components = components;
    this.#sample();
  }

  get level(): MemoryLevel {
    return this.#level;
  }

  listen(listener: (sample: MemorySample) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  #sample(): void {
    const before = this.#components.read();
    const isCollected = before.share > shares.high && this.#isDue(before.share);
    const use = isCollected ? this.#collect() : before;
    const overBytes = (use.share - shares.high) * use.limitBytes;
    this.#collected.share = Math.min(use.share, this.#collected.share);
    // Nothing is dropped because of garbage: `critical` needs a collection that did not help.
    if (this.#collected.share > shares.critical) this.#level = "critical";
    else this.#level = overBytes > 0 ? "high" : "ok";
    const { bytesPerMs, leastMs, mostMs } = sampling;
    const waitMs = Math.min(Math.max(-overBytes / bytesPerMs, leastMs), mostMs);
    this.#components.timers.after(waitMs, () => this.#sample());
    const excessBytes = isCollected ? Math.max(0, overBytes) : 0;
    for (const listener of this.#listeners) listener({ ...use, level: this.#level, excessBytes });
  }

  #isDue(share: number): boolean {
    const { share: left, beganMs, tookMs } = this.#collected;
    const agoMs = this.#components.clock.nowMs() - beganMs;
    return share > left + growing.step
      ? share > growing.urgentShare || agoMs >= tookMs / growing.mostTime
      : agoMs >= Math.max(atRest.everyMs, tookMs / atRest.mostTime);
  }

  #collect(): MemoryUse {
    const { clock, collect, read } = this.#components;
    const beganMs = clock.nowMs();
    collect();
    const use = read();
    this.#collected = { share: use.share, beganMs, tookMs: clock.nowMs() - beganMs };
    return use;
  }
}

/**
 * Measures this process. Pages of files do not count: Linux takes them back when memory is needed.
 * @param containerBytes the limit of the container or the machine.
 */
export function readMemoryUse(containerBytes: number): MemoryUse {
  const status = readStatus();
  const bytesOf = (field: RegExp): number => Number(field.exec(status)?.[1] ?? 0) * 1_024;
  const usedBytes = bytesOf(/^RssAnon:\s+(\d+)/m) || process.memoryUsage.rss();
  const limitBytes = Math.max(usedBytes, containerBytes - bytesOf(/^RssShmem:\s+(\d+)/m));
  const heap = getHeapStatistics();
  const share = Math.max(usedBytes / limitBytes, heap.used_heap_size / heap.heap_size_limit);
  return { share, limitBytes };
}

/** @returns nothing on other systems than Linux, and when no file can be opened. */
function readStatus(): string {
  try {
    return readFileSync("/proc/self/status", "latin1");
  } catch {
    return "";
  }
}
