/**
 * The memory alarm of a sidecar. Each queue and buffer has its own limit, but their sum is more
 * than a container has. Queues also account for their memory in advance
 * (sidecar/work/core/memory-charge.ts).
 *
 * - `ok`: nothing is restricted.
 * - `high`: queues refuse adds beyond a small floor.
 * - `critical`: the sidecar also takes no new replicas, and drops its oldest outcomes.
 *
 * The sidecar's main file creates one alarm and passes it down. An embedded node has none, because
 * a library must not force garbage collections on its host program.
 *
 * Source: RabbitMQ, "Memory Alarms"; OpenTelemetry Collector, `memorylimiterprocessor`.
 */
import { readFileSync } from "node:fs";
import { getHeapStatistics } from "node:v8";
import type { Timers } from "../clock.ts";
import type { Clock, MemoryLevel } from "../pure/ports.ts";

/** The share of memory above which each level begins. The rest is for buffers and garbage. */
export const thresholds = { high: 0.65, critical: 0.75 } as const;

/** Above `thresholds.high`, garbage is collected once a second, using at most 5 % of the time. */
const steady = { everyMs: 1_000, maxTimeShare: 1 / 20 } as const;

/** After growth by `step` it may use 25 % of the time, and above `urgentShare` it runs at once. */
const growing = { step: 1 / 32, maxTimeShare: 1 / 4, urgentShare: 0.72 } as const;

/** The next sample is taken before memory that grows at 1 GB/s could reach the threshold. */
const sampling = { bytesPerMs: 1_000_000, minMs: 10, maxMs: 1_000 } as const;

/** A process that was active for less than `maxShare` of that time skips samples for `maxMs`. */
const skipping = { maxShare: 1 / 8, maxMs: 2_000 } as const;

export interface MemoryLimits {
  /** The limit of the container or the host, minus shared memory. */
  readonly limitBytes: number;
  /** The limit of V8's heap, with the young generation. */
  readonly heapLimitBytes: number;
}

/** The memory usage of a process. */
export interface MemoryUse extends MemoryLimits {
  /** From 0 to 1: the used share of `limitBytes` or of the heap's limit, whichever is larger. */
  readonly share: number;
}

/** One measurement. */
export interface MemorySample extends MemoryUse {
  readonly level: MemoryLevel;
  /** How much must be freed to return to `ok`. Known only after a collection, otherwise 0. */
  readonly excessBytes: number;
}

/** The view of the memory level that the components of a node get. */
export interface MemoryAlarm {
  readonly level: MemoryLevel;
  /** As of the last sample. */
  readonly limits: MemoryLimits;
  /** Reports each sample. @returns a function that unsubscribes. */
  listen(listener: (sample: MemorySample) => void): () => void;
  /**
   * Collects garbage now, if so many more bytes would pass the critical share. Call it before a
   * step that allocates much at once, because no sample can interrupt that.
   */
  makeRoom(bytes: number): void;
}

export interface MemoryMonitorComponents {
  readonly clock: Clock;
  readonly timers: Timers;
  /** How long the event loop has been active so far. Memory does not grow while it waits. */
  readonly activeMs: () => number;
  readonly read: () => MemoryUse;
  /** Collects garbage, and returns free memory to the system. */
  readonly collect: () => void;
}

/** Samples the memory from its creation until the process ends. */
export class MemoryMonitor implements MemoryAlarm {
  readonly #components: MemoryMonitorComponents;
  readonly #listeners = new Set<(sample: MemorySample) => void>();
  #lastCollection = { share: 0, beganMs: -Infinity, tookMs: 0 };
  #level: MemoryLevel = "ok";
  #limits: MemoryLimits = { limitBytes: 0, heapLimitBytes: 0 };

  constructor(components: MemoryMonitorComponents) {
    this.#components = components;
    this.#sample();
  }

  get level(): MemoryLevel {
    return this.#level;
  }

  get limits(): MemoryLimits {
    return this.#limits;
  }

  listen(listener: (sample: MemorySample) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  makeRoom(bytes: number): void {
    const { share, limitBytes } = this.#components.read();
    if (share + bytes / limitBytes > thresholds.critical) this.#collect();
  }

  #sample(): void {
    const before = this.#components.read();
    const isCollected = before.share > thresholds.high && this.#isDue(before.share);
    const use = isCollected ? this.#collect() : before;
    this.#limits = use;
    const overBytes = (use.share - thresholds.high) * use.limitBytes;
    this.#lastCollection.share = Math.min(use.share, this.#lastCollection.share);
    // Nothing is dropped because of garbage: `critical` needs a collection that did not help.
    if (this.#lastCollection.share > thresholds.critical) this.#level = "critical";
    else this.#level = overBytes > 0 ? "high" : "ok";
    const { bytesPerMs, minMs, maxMs } = sampling;
    const waitMs = Math.min(Math.max(-overBytes / bytesPerMs, minMs), maxMs);
    this.#schedule(waitMs, overBytes > 0 ? 0 : skipping.maxMs);
    const excessBytes = isCollected ? Math.max(0, overBytes) : 0;
    for (const listener of this.#listeners) listener({ ...use, level: this.#level, excessBytes });
  }

  #schedule(waitMs: number, maxSkipMs: number): void {
    const { clock, timers, activeMs } = this.#components;
    const untilMs = clock.nowMs() + maxSkipMs;
    const activeBeforeMs = activeMs();
    const check = (): void => {
      const usedMs = activeMs() - activeBeforeMs;
      if (usedMs >= waitMs * skipping.maxShare || clock.nowMs() >= untilMs) this.#sample();
      else timers.after(Math.floor(waitMs - usedMs), check);
    };
    timers.after(waitMs, check);
  }

  #isDue(share: number): boolean {
    const { share: shareAfter, beganMs: startedAtMs, tookMs: durationMs } = this.#lastCollection;
    const elapsedMs = this.#components.clock.nowMs() - startedAtMs;
    return share > shareAfter + growing.step
      ? share > growing.urgentShare || elapsedMs >= durationMs / growing.maxTimeShare
      : elapsedMs >= Math.max(steady.everyMs, durationMs / steady.maxTimeShare);
  }

  #collect(): MemoryUse {
    const { clock, collect, read } = this.#components;
    const startedAtMs = clock.nowMs();
    collect();
    const use = read();
    this.#lastCollection = {
      share: use.share,
      beganMs: startedAtMs,
      tookMs: clock.nowMs() - startedAtMs,
    };
    return use;
  }
}

/**
 * Measures this process. File-backed pages do not count, because Linux can reclaim them.
 * @param containerBytes the limit of the container or the host.
 */
export function readMemoryUse(containerBytes: number): MemoryUse {
  const status = readStatus();
  const bytesOf = (field: RegExp): number => Number(field.exec(status)?.[1] ?? 0) * 1_024;
  const usedBytes = bytesOf(/^RssAnon:\s+(\d+)/m) || residentBytes();
  const limitBytes = Math.max(usedBytes, containerBytes - bytesOf(/^RssShmem:\s+(\d+)/m));
  const heap = getHeapStatistics();
  const share = Math.max(usedBytes / limitBytes, heap.used_heap_size / heap.heap_size_limit);
  return { share, limitBytes, heapLimitBytes: heap.heap_size_limit };
}

/** On Linux, Node needs a file of /proc for this. Without it, only what V8 holds is counted. */
export function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    const heap = getHeapStatistics();
    return heap.total_physical_size + heap.external_memory;
  }
}

/** @returns an empty string on systems other than Linux, or if the file cannot be opened. */
function readStatus(): string {
  try {
    return readFileSync("/proc/self/status", "latin1");
  } catch {
    return "";
  }
}
