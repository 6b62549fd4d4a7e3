/**
 * The idempotency keys and the tombstones of a queue in memory, as hashes (key-set.ts).
 *
 * **Problem.** A key that is forgotten early runs its job twice, and nobody is told. So a key is
 * stored in the tick of its add, and stays for `retention.keys.maxAge`, whatever becomes of its
 * job. When the room for keys is full, new ones are refused (../../queue/key-room.ts). Only a
 * discard, an erasure, or a `retention.keys.maxJobs` of the manifest deletes a key earlier. The
 * `JobStore` also knows the key of each job that it retains, however old that is.
 *
 * **Keys that our libraries make up** have a `keyLifetime`, and take none of that room. A `window`
 * key is in a set of its own, and not on its job. An `outcome` key is only on its job.
 *
 * **Tombstones** are a third set, with one entry for each erased tenant (../../host/erasure.ts).
 */
import type { AddOptions } from "../../core/add-options.ts";
import { keyWindowMs } from "../../core/add-options.ts";
import { isJobId } from "../../core/job-id.ts";
import { tombstoneLifetimeMs } from "../../core/tombstone.ts";
import type { DemandComponents } from "../../core/ports.ts";
import { evictionBatch, hasUnprotectedShare } from "../../core/retention-shares.ts";
import type { DemandOptions } from "../demand-options.ts";
import type { RecordOf, RestoredRecord, StateRecords } from "../state-records.ts";
import { type Hash, tagOf } from "./key-block.ts";
import { KeySet } from "./key-set.ts";

/** The memory of a key, with its part of a record and of the hash table. A test measures it. */
export const bytesPerKey = 96;

/** Each round may scan all keys. What is left then is evicted from all tenants, oldest first. */
const maxEvictionRounds = 32;

/** A job, or the options of an add. */
export type Keyed = Pick<AddOptions, "tenant" | "kind" | "idempotencyKey" | "keyLifetime">;

/** The first add of a key. */
export interface KeyedAdd {
  readonly digest: string;
  readonly id: string;
  readonly addedAtMs: number;
}

type KeyLimits = DemandOptions["retention"]["keys"];

export class RetainedKeys {
  readonly #hashOf: DemandComponents["hashOf"];
  readonly #records: StateRecords;
  readonly #keys: KeySet;
  readonly #windowKeys: KeySet;
  readonly #tombstones: KeySet;
  /** See `adopt`. */
  #unstored: { readonly keyed: Keyed; readonly add: KeyedAdd; readonly sequence?: number }[] = [];
  /** An add needs each of these hashes several times. */
  #lastKey: { readonly keyed?: Keyed; readonly hash: Hash } = { hash: "" };
  #lastTenant = { name: "", hash: "" };

  constructor(records: StateRecords, hashOf: DemandComponents["hashOf"]) {
    this.#hashOf = hashOf;
    this.#records = records;
    this.#keys = new KeySet("keys", records);
    this.#windowKeys = new KeySet("window", records);
    this.#tombstones = new KeySet("tombstones", records);
  }

  /** The number of keys that take room. */
  get size(): number {
    return this.#keys.size;
  }

  get recordCount(): number {
    return this.#keys.recordCount + this.#windowKeys.recordCount + this.#tombstones.recordCount;
  }

  get heapBytes(): number {
    return this.#keys.heapBytes + this.#windowKeys.heapBytes + this.#tombstones.heapBytes;
  }

  get payloadBytes(): number {
    return this.#keys.payloadBytes + this.#windowKeys.payloadBytes + this.#tombstones.payloadBytes;
  }

  /** The most keys that a named tenant has, unless the jobs without a tenant have more. */
  get largestCount(): number {
    const { tag, count } = this.#keys.largest();
    return tag === 0 ? 0 : count;
  }

  countOf(tenant: string): number {
    return this.#keys.countOf(this.#tenantTag(tenant));
  }

  /** @returns the first add of a key that has not expired, and a test of its request's digest. */
  find(keyed: Keyed, { maxAgeMs }: KeyLimits, nowMs: number) {
    const lifetimeMs = keyed.keyLifetime === "window" ? keyWindowMs : maxAgeMs;
    const entry = this.#setOf(keyed)?.find(this.#keyHash(keyed), nowMs - lifetimeMs);
    // The ids in another pod's block are checked only here, because few are ever read.
    if (entry === undefined || !isJobId(entry.id)) return undefined;
    const hasDigest = (digest: string): boolean => entry.digestTag === digestTagOf(digest);
    return { id: entry.id, hasDigest };
  }

  /** Stores a key that `find` has not found. */
  add(keyed: Keyed, { digest, id, addedAtMs }: KeyedAdd): void {
    this.#setOf(keyed)?.add(this.#keyHash(keyed), {
      tenantTag: this.#tenantTag(keyed.tenant),
      digestTag: digestTagOf(digest),
      id,
      addedAtMs,
    });
  }

  /** Frees the key of a job that is discarded. */
  delete(keyed: Keyed): void {
    if (this.size > 0) this.#keys.delete(this.#keyHash(keyed));
    // The cache must not keep an erased job.
    this.#lastKey = { hash: "" };
  }

  /** Deletes up to `most` keys of a tenant. @returns whether none is left. */
  erase(tenant: string | undefined, most: number): boolean {
    const tag = this.#tenantTag(tenant);
    const sets = [this.#keys, this.#windowKeys];
    for (const set of sets) set.deleteOldest(tag, most);
    return sets.every((it) => it.countOf(tag) === 0);
  }

  hasTombstone(tenant: string | undefined, nowMs: number): boolean {
    if (!tenant || this.#tombstones.size === 0) return false;
    const sinceMs = nowMs - tombstoneLifetimeMs;
    return this.#tombstones.find(this.#tenantHash(tenant), sinceMs) !== undefined;
  }

  /** @returns whether the tenant had one. */
  setTombstone(tenant: string, isSet: boolean, nowMs: number): boolean {
    const hash = this.#tenantHash(tenant);
    const hadOne = this.hasTombstone(tenant, nowMs);
    this.#tombstones.delete(hash);
    if (isSet) this.#tombstones.add(hash, { tenantTag: 0, digestTag: 0, id: "", addedAtMs: nowMs });
    return hadOne;
  }

  tombstones(nowMs: number): RecordOf<"keyBlock">[] {
    return [...this.#tombstones.records(nowMs)];
  }

  /** Adds the tombstones of another queue. */
  adoptTombstones(blocks: readonly RecordOf<"keyBlock">[], nowMs: number): void {
    for (const block of blocks) this.#tombstones.merge(block, nowMs);
  }

  restore({ record, recordedAtMs, sequence }: RestoredRecord<RecordOf<"keyBlock">>): void {
    const sets = [this.#keys, this.#windowKeys, this.#tombstones];
    sets.find(({ name }) => name === record.set)?.restore(record, recordedAtMs, sequence);
  }

  /** Takes over a key that a primary without blocks has stored as a record of its own. */
  restoreSingle({ record, recordedAtMs, sequence }: RestoredRecord<RecordOf<"key">>): void {
    const { tenant, kind, key: idempotencyKey, digest, jobId: id } = record;
    const addedAtMs = recordedAtMs - Math.max(0, record.addedMsAgo);
    const recordAt = (nowMs: number) =>
      ({ case: "key", value: { ...record, addedMsAgo: nowMs - addedAtMs } }) as const;
    this.#records.put({ record: recordAt }, sequence);
    const add = { digest, id, addedAtMs };
    this.#unstored.push({ keyed: { tenant, kind, idempotencyKey }, add, sequence });
  }

  /**
   * Takes over the key of a restored job, which a primary without blocks has stored only there. The
   * next `trim` stores it, because a restore must change no record.
   */
  adopt(keyed: Keyed, add: KeyedAdd, limits: KeyLimits, nowMs: number): void {
    if (keyed.keyLifetime !== undefined || add.addedAtMs + limits.maxAgeMs <= nowMs) return;
    if (this.find(keyed, limits, nowMs) === undefined) this.#unstored.push({ keyed, add });
  }

  /**
   * Deletes the keys that have expired, or exceed a limit of the manifest.
   * @param keysOfJobs that limit is for the keys beyond those of retained jobs.
   */
  trim(limits: KeyLimits, keysOfJobs: number, nowMs: number): void {
    if (this.#unstored.length > 0) this.#storeRestored(limits, nowMs);
    const { maxJobs = Infinity, maxAgeMs } = limits;
    const keys = this.#keys;
    keys.expire(maxAgeMs, nowMs);
    this.#windowKeys.expire(keyWindowMs, nowMs);
    this.#tombstones.expire(tombstoneLifetimeMs, nowMs);
    if (keys.size - keysOfJobs <= maxJobs * (1 + evictionBatch.share)) return;
    const excess = (): number => keys.size - keysOfJobs - maxJobs;
    for (let round = 0; round < maxEvictionRounds && excess() > 0; round++) {
      const { tag, count } = keys.largest();
      if (!hasUnprotectedShare(count, maxJobs)) break;
      // In slices, so that tenants which have about as much lose about as much.
      const slice = Math.max(count - maxJobs, Math.ceil(count * evictionBatch.share));
      keys.deleteOldest(tag, Math.min(slice, excess()));
    }
    keys.deleteOldest(undefined, excess());
  }

  nextDeadlineMs({ maxAgeMs }: KeyLimits): number {
    return Math.min(
      this.#keys.nextDeadlineMs(maxAgeMs),
      this.#windowKeys.nextDeadlineMs(keyWindowMs),
      this.#tombstones.nextDeadlineMs(tombstoneLifetimeMs),
    );
  }

  #storeRestored(limits: KeyLimits, nowMs: number): void {
    const oldestFirst = this.#unstored.sort((a, b) => a.add.addedAtMs - b.add.addedAtMs);
    this.#unstored = [];
    for (const { keyed, add, sequence } of oldestFirst) {
      this.#records.remove(sequence);
      if (this.find(keyed, limits, nowMs) === undefined) this.add(keyed, add);
    }
  }

  #setOf({ keyLifetime }: Keyed): KeySet | undefined {
    if (keyLifetime === undefined) return this.#keys;
    return keyLifetime === "window" ? this.#windowKeys : undefined;
  }

  /** No part has a control character. */
  #keyHash(keyed: Keyed): Hash {
    if (keyed === this.#lastKey.keyed) return this.#lastKey.hash;
    const { tenant = "", kind = "", idempotencyKey = "" } = keyed;
    const hash = this.#hashOf(`${tenant}\n${kind}\n${idempotencyKey}`);
    this.#lastKey = { keyed, hash };
    return hash;
  }

  #tenantHash(name: string): Hash {
    if (name !== this.#lastTenant.name) this.#lastTenant = { name, hash: this.#hashOf(name) };
    return this.#lastTenant.hash;
  }

  #tenantTag(tenant: string | undefined): number {
    return tenant ? tagOf(this.#tenantHash(tenant)) : 0;
  }
}

/** Folds a digest into 53 bits. It is a hash already, so this need not mix well. */
function digestTagOf(digest: string): number {
  let high = 0;
  let low = 0;
  for (let at = 0; at < digest.length; at++) {
    high = Math.imul(high ^ digest.charCodeAt(at), 0x0100_0193);
    low = Math.imul(low ^ digest.charCodeAt(at), 0x5bd1_e995);
  }
  return (high >>> 0) * 2 ** 21 + (low >>> 11);
}
