/** Stores the records of a simulated pod's disk in memory. */
import {
  afterSweep,
  compareRecords,
  type Cursor,
  type Entry,
  indexedTagsOf,
  partitionOf,
  type RecordStore,
  type SessionRecord,
} from "../../../sidecar/sessions/store/records/index.ts";

/** Tells when an older record takes the place of a newer one. */
export class MemoryStore implements RecordStore {
  purgedBeforeMs = 0;
  readonly #partitions = new Map<number, Map<string, SessionRecord>>();
  readonly #onOlder: (key: string) => void;

  constructor(onOlder: (key: string) => void) {
    this.#onOlder = onOlder;
  }

  /** The disk as it is now. */
  copy(): MemoryStore {
    const copy = new MemoryStore(this.#onOlder);
    for (const [partition, records] of this.#partitions) {
      copy.#partitions.set(partition, new Map(records));
    }
    return copy;
  }

  get(key: string): SessionRecord | undefined {
    return this.#partitions.get(partitionOf(key))?.get(key);
  }

  put([key, record]: Entry): void {
    const before = this.get(key);
    if (before !== undefined && compareRecords(before, record) > 0) this.#onOlder(key);
    const partition = partitionOf(key);
    const records = this.#partitions.get(partition) ?? new Map<string, SessionRecord>();
    this.#partitions.set(partition, records.set(key, record));
  }

  tagged(tag: string, partitions: ReadonlySet<number>, after = ""): readonly Entry[] {
    const first = after === "" ? 0 : partitionOf(after);
    return [...partitions]
      .filter((partition) => partition >= first && this.#partitions.has(partition))
      .flatMap((partition) => this.list(partition === first ? { partition, after } : { partition }))
      .filter(([, record]) => indexedTagsOf(record).includes(tag));
  }

  list({ partition, after = "" }: Cursor): readonly Entry[] {
    const records = this.#partitions.get(partition);
    if (records === undefined) return [];
    const found = [...records].filter(([key]) => key > after);
    return found.toSorted(([left], [right]) => (left < right ? -1 : 1));
  }

  /** Forgets records whose time is over, as `RecordFile` does. */
  purgeExpired(nowEpochMs: number, repairedBeforeMs?: number): void {
    this.purgedBeforeMs = nowEpochMs;
    for (const records of this.#partitions.values()) {
      for (const [key, record] of records) {
        const swept = afterSweep(record, nowEpochMs, repairedBeforeMs);
        if (swept === undefined) records.delete(key);
        else if (swept !== record) records.set(key, swept);
      }
    }
  }

  drop(partition: number, count: number): number {
    const records = this.#partitions.get(partition) ?? new Map<string, SessionRecord>();
    const some = [...records.keys()].slice(0, count);
    for (const key of some) records.delete(key);
    return some.length;
  }
}
