/**
 * Follows the peak resident memory of sidecars in the `/proc` of this machine. A program that read
 * it inside a container would itself count towards the container's limit.
 */
import { readdirSync, readFileSync } from "node:fs";
import type { Timeline } from "../ordinary-day/timeline.ts";

export class PeakMemory implements Disposable {
  /** By the name of the pod. */
  readonly #peaksMiB = new Map<string, number>();
  readonly #timer: NodeJS.Timeout;

  constructor({ sidecars }: Timeline) {
    this.#timer = setInterval(() => this.#sample(sidecars), 1_000);
  }

  /** Lists the peaks of the sidecars that have run since the last call, the highest first. */
  take(): string {
    const peaks = [...this.#peaksMiB.values()].toSorted((a, b) => b - a);
    this.#peaksMiB.clear();
    return peaks.length === 0 ? "unknown" : `${peaks.join(", ")} MiB`;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  #sample(sidecars: ReadonlyMap<string, string>): void {
    for (const pid of readdirSync("/proc").filter((it) => /^\d+$/.test(it))) {
      const containerId = readOf(pid, "cgroup")
        .match(/[0-9a-f]{64}/g)
        ?.findLast((it) => sidecars.has(it));
      const pod = sidecars.get(containerId ?? "");
      if (pod === undefined) continue;
      const peakKiB = Number(/^VmHWM:\s*(\d+)/m.exec(readOf(pid, "status"))?.[1] ?? 0);
      this.#peaksMiB.set(pod, Math.max(this.#peaksMiB.get(pod) ?? 0, Math.round(peakKiB / 1_024)));
    }
  }
}

function readOf(pid: string, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    // The process has ended.
    return "";
  }
}
