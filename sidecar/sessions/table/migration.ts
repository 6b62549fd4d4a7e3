/**
 * Moves the sessions of a table into its successor, which has other sizes.
 *
 * The problem: other processes use the old table meanwhile. A write that is acknowledged there must
 * not be missed, or a session that was signed out would be alive again in the new table.
 *
 * The process that creates the successor holds the table's file lock, and takes these steps:
 *
 * 1. Freeze. It sets a word in the old header. Every writer loads that word after it has taken a
 *    lock, and if it is set releases the lock and reports `busy`. Readers continue.
 * 2. Drain. It waits until it has seen every lock free once. A writer either took its first lock
 *    before the freeze, and has finished by then, or it sees the freeze. Both sides store before
 *    they load, as in Dekker's algorithm. Locks of dead processes are repaired as always.
 * 3. Copy. The old table no longer changes, and nobody else sees the new one. Each live session is
 *    written with its version, expiry times, ttl and tags, and so is each tombstone. Sessions whose
 *    tag was revoked are not copied, so watermarks can replace the revoked tags (revocations.ts).
 *    Cache entries are not copied either, because they would miss invalidations meanwhile.
 * 4. Switch. The old table is retired, and only then does the new one get its name. So no process
 *    reads the old table after another has written to the new one. The old one stays frozen.
 *
 * If a live process holds a lock for too long in step 2, the old table is thawed and stays in use.
 * If the migrating process dies in steps 1 to 3, the kernel frees the file lock, and any writer
 * thaws the old table, which is unchanged. If it dies between the two halves of step 4, the
 * sessions are lost, but no ended session is revived.
 *
 * A session that does not fit into a smaller table or a smaller entry counts as evicted. So does
 * one with tags if the hash seed changes: tags are stored as hashes, so nobody could revoke it. The
 * tombstone of a revoked id is evicted only for another such tombstone, and only if its set in the
 * new table holds nothing else.
 */
import { counter, type Counters } from "./counters.ts";
import type { KeyLock } from "./key-lock.ts";
import type { Revocations } from "./revocations.ts";
import { isLocked, type SetLocks } from "./set-locks.ts";
import type { SetWays } from "./set-ways.ts";
import type { SlotContent, Slots } from "./slots.ts";
import { stampMs } from "../../../runtime/pure/stamp.ts";
import type { TableKey } from "./table-key.ts";
import { ways } from "./table-limits.ts";

export interface MigrationParts {
  readonly locks: SetLocks;
  readonly slots: Slots;
  readonly ways: SetWays;
  readonly keyLock: KeyLock;
  readonly counters: Counters;
  readonly revocations: Revocations;
}

/** The table that sessions move to. */
export interface MigrationTarget {
  readonly migration: Migration;
  /** Uses the target's seed and number of sets. */
  readonly key: TableKey;
  /** Whether both tables have the same hash seed. */
  readonly hasSameSeed: boolean;
}

/** The steps of a migration that look into a table's sets. */
export class Migration {
  readonly #parts: MigrationParts;

  constructor(parts: MigrationParts) {
    this.#parts = parts;
  }

  /**
   * Whether no process is writing to a set now.
   * @param set The index after the last set stands for the lock of the revoked tags.
   */
  isDrained(set: number): boolean {
    const { locks } = this.#parts;
    return !isLocked(locks.waitForUnlock(locks.lineOf(set)));
  }

  /** Copies one set of this table, which is frozen and drained. */
  copySet(set: number, target: MigrationTarget, nowMs: number): void {
    const { slots, ways: setWays } = this.#parts;
    for (let way = 0; way < ways; way += 1) {
      if (!setWays.isFilled(set, way)) continue;
      const at = slots.at(set, way);
      if (slots.isTombstone(at) ? slots.isExpired(at, nowMs) : !slots.isAlive(at, nowMs)) continue;
      target.key.loadBytes(slots.keyOf(at));
      target.migration.#insert(target, slots.contentOf(at), nowMs);
    }
  }

  #insert({ key, hasSameSeed }: MigrationTarget, content: SlotContent, nowMs: number): void {
    const { keyLock, slots, ways: setWays, counters, revocations } = this.#parts;
    const { value, tags, tombstone } = content;
    const fits = key.byteLength + value.length + 8 * tags.length <= slots.payloadBytes;
    if (!fits || (tags.length > 0 && !hasSameSeed) || !keyLock.acquire(key, true)) {
      if (tombstone === undefined) counters.add(counter.evict);
      return;
    }
    if (tombstone !== "revoked" && setWays.countRevokedIds(keyLock.set, nowMs) === ways) {
      if (tombstone === undefined) counters.add(counter.evict);
      keyLock.release();
      return;
    }
    // A later revocation of a tag must cover this entry's version, and last as long as it can live.
    counters.recordWriteTime(stampMs(content.version));
    revocations.recordHardExpiry(content.hardExpiresAtMs);
    setWays.write(key, content, keyLock.set, setWays.allocate(keyLock.set, nowMs));
    keyLock.release();
  }
}
