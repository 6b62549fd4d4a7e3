/**
 * Idempotency keys that no job carries: the job was evicted with its outcome, or the add only
 * replaced the request of a job (unique-keys.ts). Each is a small record, written in the same
 * tick as the deletion of its job. Its age counts from its add.
 * ../core/retention-shares.ts says which are evicted first.
 */
import { type HeapAccess, IndexedHeap } from "../../../runtime/pure/collections/indexed-heap.ts";
import type { DemandOptions } from "./demand-options.ts";
import { type KeyScope, KeysByTenantAndKind } from "./scoped-keys.ts";
import type {
  QueueRecord,
  Recorded,
  RecordOf,
  RestoredRecord,
  StateRecords,
} from "./state-records.ts";
import { RetentionShares } from "../core/retention-shares.ts";

/** An add that had an idempotency key. */
export interface KeyedAdd {
  readonly tenant: string | undefined;
  readonly kind: string | undefined;
  readonly key: string;
  readonly digest: string;
  readonly id: string;
  readonly addedAtMs: number;
}

/** Expired keys are removed this much later, so that they need few ticks of their own. */
const sweepDelayMs = 1_000;

/** The memory of an entry besides its strings. A test compares it with the heap. */
const entryOverheadBytes = 512;

class RetainedKey implements KeyedAdd, Recorded {
  readonly tenant: string | undefined;
  readonly kind: string | undefined;
  readonly key: string;
  readonly digest: string;
  readonly id: string;
  readonly addedAtMs: number;
  sequence = 0;
  heapIndex = -1;
  tenantHeapIndex = -1;

  constructor({ tenant, kind, key, digest, id, addedAtMs }: KeyedAdd) {
    this.tenant = tenant;
    this.kind = kind;
    this.key = key;
    this.digest = digest;
    this.id = id;
    this.addedAtMs = addedAtMs;
  }

  record(nowMs: number): QueueRecord {
    const { tenant, kind, key, digest, id: jobId } = this;
    const $typeName = "spillway.queues.v1.KeyRecord";
    const addedMsAgo = nowMs - this.addedAtMs;
    return { case: "key", value: { $typeName, tenant, kind, key, digest, jobId, addedMsAgo } };
  }
}

const byAgeInTenant: HeapAccess<RetainedKey> = {
  before: (left, right) => (left.addedAtMs - right.addedAtMs || left.sequence - right.sequence) < 0,
  indexOf: (entry) => entry.tenantHeapIndex,
  setIndex: (entry, index) => {
    entry.tenantHeapIndex = index;
  },
};

export class RetainedKeys {
  readonly #records: StateRecords;
  readonly #byKey = new KeysByTenantAndKind<RetainedKey>((entry) => entry.tenant);
  readonly #byAge = new IndexedHeap<RetainedKey>({
    before: (left, right) => left.addedAtMs < right.addedAtMs,
    indexOf: (entry) => entry.heapIndex,
    setIndex: (entry, index) => {
      entry.heapIndex = index;
    },
  });
  readonly #shares = new RetentionShares<RetainedKey>(
    () => new IndexedHeap(byAgeInTenant),
    (entry) => entry.addedAtMs,
  );
  #sizeBytes = 0;

  constructor(records: StateRecords) {
    this.#records = records;
  }

  get sizeBytes(): number {
    return this.#sizeBytes + this.#byKey.overheadBytes + this.#shares.overheadBytes;
  }

  /** The part of `sizeBytes` that the keys, their kinds and their tenants take. */
  get keyBytes(): number {
    return this.sizeBytes - this.#byAge.size * entryOverheadBytes;
  }

  get(scope: KeyScope, key: string): KeyedAdd | undefined {
    return this.#byKey.get(scope, key);
  }

  /** Stores a key, unless it is known. When queues are merged, one key can have had two adds. */
  add(add: KeyedAdd, restoredSequence?: number): void {
    if (this.#byKey.get(add, add.key) !== undefined) return;
    const entry = new RetainedKey(add);
    entry.sequence = this.#records.put(entry, restoredSequence);
    this.#byKey.set(entry, entry.key, entry);
    this.#byAge.put(entry);
    this.#shares.add(entry.tenant, entry, sizeOf(entry));
    this.#sizeBytes += sizeOf(entry);
  }

  restore({ record, recordedAtMs, sequence }: RestoredRecord<RecordOf<"key">>): void {
    const { tenant, kind, key, digest, jobId: id, addedMsAgo } = record;
    const addedAtMs = recordedAtMs - Math.max(0, addedMsAgo);
    this.add({ tenant: tenant || undefined, kind, key, digest, id, addedAtMs }, sequence);
  }

  /** Deletes up to `most` keys of a tenant. @returns whether none is left. */
  erase(tenant: string | undefined, most: number): boolean {
    for (let count = 0; count < most; count++) {
      const oldest = this.#shares.oldestOf(tenant);
      if (oldest === undefined) return true;
      this.#remove(oldest);
    }
    return false;
  }

  /** Evicts the keys that exceed the limits. */
  trim({ retention }: DemandOptions, nowMs: number): void {
    const { maxJobs = Infinity, maxAgeMs } = retention.keys;
    for (let oldest = this.#byAge.peek(); oldest !== undefined; oldest = this.#byAge.peek()) {
      if (oldest.addedAtMs + maxAgeMs <= nowMs) this.#remove(oldest);
      else if (this.#byAge.size <= maxJobs) return;
      else this.#remove(this.#shares.victim("count", maxJobs) ?? oldest);
    }
  }

  /** Evicts keys, because memory is short. */
  evict(dropBytes: number): void {
    const maxBytes = this.sizeBytes - dropBytes;
    for (let it = this.#byAge.peek(); it && this.sizeBytes > maxBytes; it = this.#byAge.peek()) {
      this.#remove(this.#shares.victim("bytes", maxBytes) ?? it);
    }
  }

  nextDeadlineMs({ retention }: DemandOptions): number {
    const oldest = this.#byAge.peek();
    if (oldest === undefined) return Infinity;
    return oldest.addedAtMs + retention.keys.maxAgeMs + sweepDelayMs;
  }

  #remove(entry: RetainedKey): void {
    this.#byAge.remove(entry);
    this.#shares.remove(entry.tenant, entry, sizeOf(entry));
    this.#byKey.delete(entry, entry.key);
    this.#records.remove(entry.sequence);
    this.#sizeBytes -= sizeOf(entry);
  }
}

function sizeOf({ tenant = "", kind = "", key }: KeyedAdd): number {
  return entryOverheadBytes + 2 * (tenant.length + kind.length + key.length);
}
