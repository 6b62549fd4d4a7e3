/** A write-ahead log in memory, which outlives the nodes that use it. */
import type { ChangedJobs, QueueStore } from "../../sidecar/work/host/host-components.ts";

type Entry = { readonly key: string; readonly bytes: Uint8Array; readonly writtenAtMs: number };

export class MemoryDisk implements QueueStore {
  isDamaged = false;
  /** Each write waits for it, and fails if it rejects. */
  beforeWrite = (): Promise<void> => Promise.resolve();
  #queues = new Map<string, Map<string, Entry>>();

  tryReserve(): boolean {
    return true;
  }

  release(): void {}

  list(queue: string): Iterable<Entry> {
    return this.#queues.get(queue)?.values() ?? [];
  }

  async write(queue: string, { jobs, isSnapshot }: ChangedJobs, writtenAtMs: number) {
    await this.beforeWrite();
    const entries = new Map(isSnapshot ? [] : this.#queues.get(queue));
    for (const { key, bytes } of jobs) {
      if (bytes === undefined) entries.delete(key);
      else entries.set(key, { key, bytes, writtenAtMs });
    }
    this.#queues.set(queue, entries);
  }

  commit(...args: Parameters<QueueStore["commit"]>): Promise<void> {
    return this.write(...args);
  }

  /** The disk after a power cut that loses all later writes. */
  copy(): MemoryDisk {
    const copy = new MemoryDisk();
    copy.#queues = new Map(this.#queues);
    return copy;
  }
}
