/**
 * Uses a table to cache the sessions that pods share. One process, the sidecar, writes the entries.
 * Programs read them without it, also while it is paused or dead. `protocol/relief-engine.ts` has
 * the protocol that this serves.
 *
 * **Leases.** The table has a *lease word* for each relief pod: the time until which that pod's
 * entries may be used. All times of the cache are on the host's monotonic clock, which a reader
 * reads for every hit. A lapsed lease only hides entries, and a renewal shows them again.
 *
 * **Grants.** The table has a word for each partition, its *grant*: the pod whose entries count,
 * and a serial number. An entry stores its partition and the grant under which it was written, and
 * is *current* while the grant is unchanged. So one memory write drops all entries of a partition,
 * without a lock and whatever the size of the table. The sweep frees their slots later. A grant's
 * value repeats only after 2^24 other grants, so a lease word can be given to another pod.
 *
 * **Order.** The writer drops entries before it renews a lease. A reader loads the lease word, then
 * the grant, then the set's seqlock. So a reader that sees a renewal sees every earlier drop.
 *
 * **Locks.** A drop never waits and never fails. If a program holds the lock of the entry's set,
 * the whole partition is dropped instead.
 *
 * A table that replaces another starts with no grants and no leases.
 */
import type { Clock } from "../../../runtime/pure/ports.ts";
import type { Stamp } from "../../../runtime/pure/stamp.ts";
import type { Layout } from "./geometry.ts";
import type { KeyLock } from "./key-lock.ts";
import type { SetLocks } from "./set-locks.ts";
import type { SetWays } from "./set-ways.ts";
import { cacheWords } from "./sizes.ts";
import type { Slots } from "./slots.ts";
import type { TableKey } from "./table-key.ts";
import { ways } from "./table-limits.ts";
import type { TableMemory } from "./table-memory.ts";

/** A session to be cached. Times are on the host's monotonic clock. */
export interface SessionToCache {
  readonly value: Uint8Array;
  readonly version: Stamp;
  readonly expiresAtMs: number;
  readonly hardExpiresAtMs: number;
  /** Undefined if the session uses the tier's TTL. */
  readonly ownTtlMs: number | undefined;
  /** Whether the value is a Redis hash. @default false */
  readonly isHash?: boolean | undefined;
  /** The index of its relief pod's lease word, 1 … 255. */
  readonly pod: number;
  /** 0 … 1,023. */
  readonly partition: number;
}

export interface CacheParts {
  readonly memory: TableMemory;
  readonly layout: Layout;
  readonly locks: SetLocks;
  readonly slots: Slots;
  readonly ways: SetWays;
  readonly keyLock: KeyLock;
  readonly machineClock: Clock;
}

/** The low bits of a grant are its pod, or 0 for none. */
const podMask = cacheWords.leases - 1;

/** The leases and grants of one table, and the entries under them. */
export class Cache {
  readonly #parts: CacheParts;
  readonly #memory: TableMemory;
  readonly #slots: Slots;
  readonly #leasesIndex: number;
  readonly #grantsIndex: number;

  constructor(parts: CacheParts) {
    this.#parts = parts;
    this.#memory = parts.memory;
    this.#slots = parts.slots;
    this.#leasesIndex = parts.layout.leasesAt / 8;
    this.#grantsIndex = parts.layout.grantsAt / 4;
  }

  /** Whether a slot has a cache entry that has neither expired nor been dropped. */
  isCurrent(at: number, nowMs: number): boolean {
    const slots = this.#slots;
    if (!slots.isCached(at) || slots.isExpired(at, nowMs)) return false;
    return this.#memory.load(this.#grantsIndex + slots.partitionOf(at)) === slots.grantOf(at);
  }

  /**
   * Whether a reader may use a slot's entry. Call it inside the set's seqlock.
   * @param staleMs how long ago the lease may have ended.
   */
  isUsable(at: number, nowMs: number, staleMs: number): boolean {
    const leaseEndMs =
      this.#memory.doubles[this.#leasesIndex + (this.#slots.grantOf(at) & podMask)];
    this.#memory.readBarrier();
    return (leaseEndMs ?? 0) + staleMs > nowMs && this.isCurrent(at, nowMs);
  }

  /** Does nothing if the session is too large, or if another process holds a lock. */
  put(key: TableKey, session: SessionToCache): void {
    const { keyLock, slots, ways: setWays, machineClock } = this.#parts;
    const { value, pod, partition } = session;
    if (key.byteLength + value.length > slots.payloadBytes || !keyLock.acquire(key, true)) return;
    try {
      if ((this.#grantOf(partition) & podMask) !== pod) this.#grant(partition, pod);
      const { set, way } = keyLock;
      const nowMs = machineClock.nowMs();
      const content = {
        value,
        version: session.version,
        expiresAtMs: session.expiresAtMs,
        hardExpiresAtMs: session.hardExpiresAtMs,
        ownTtlMs: session.ownTtlMs,
        tags: [],
        tombstone: undefined,
        createdAtMs: nowMs,
        cached: { partition, grant: this.#grantOf(partition), isHash: session.isHash === true },
      };
      setWays.write(key, content, set, way >= 0 ? way : setWays.allocate(set, nowMs));
    } finally {
      keyLock.release();
    }
  }

  /**
   * Drops the entry of a key.
   * @param key Only its hash is used, so about one drop in a few thousand removes another entry
   *   too.
   */
  drop(key: TableKey, partition: number): void {
    const isFreed =
      this.#free(key.home, key.fingerprint) && this.#free(key.alternate, key.fingerprint);
    if (!isFreed) this.#grant(partition, 0);
  }

  /** Drops the entries of a pod. Without `partitions`, all of them. */
  dropOfPod(pod: number, partitions: Iterable<number> = allPartitions()): void {
    for (const partition of partitions) {
      const isGranted =
        partition < cacheWords.grants && (this.#grantOf(partition) & podMask) === pod;
      if (isGranted) this.#grant(partition, 0);
    }
  }

  /**
   * Drops every entry. A new writer starts with this, because its pod numbers may differ from those
   * of the previous writer.
   */
  dropAll(): void {
    for (const partition of allPartitions()) this.#grant(partition, 0);
  }

  setLease(pod: number, untilMs: number): void {
    this.#memory.setDouble(this.#leasesIndex + pod, untilMs);
  }

  #grantOf(partition: number): number {
    return this.#memory.words[this.#grantsIndex + partition] ?? 0;
  }

  #grant(partition: number, pod: number): void {
    const serial = (this.#grantOf(partition) & ~podMask) + cacheWords.leases;
    this.#memory.storeInOrder(this.#grantsIndex + partition, serial | pod);
  }

  /** @returns false if another process holds the set. */
  #free(set: number, fingerprint: number): boolean {
    const { locks, ways: setWays } = this.#parts;
    const line = locks.lineOf(set);
    for (let way = 0; way < ways; way += 1) {
      // Only this process adds entries, so it needs no lock to find them.
      if (setWays.fingerprintOf(set, way) !== fingerprint) continue;
      if (!locks.acquire(line)) return false;
      setWays.free(set, way);
      locks.release(line);
    }
    return true;
  }
}

function allPartitions(): Iterable<number> {
  return Array.from({ length: cacheWords.grants }).keys();
}
