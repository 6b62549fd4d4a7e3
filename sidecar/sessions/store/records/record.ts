/**
 * The record that owners store for a session, and the order of records. The order is total, so
 * replicas converge in whatever order they receive writes.
 */
import { compareStamps, type Stamp, stampMs } from "../../../../runtime/pure/stamp.ts";

/** A session, or its tombstone. */
export interface SessionRecord {
  /** The term of the primary that wrote it. @default 0 */
  readonly term?: number | undefined;
  /** The version of the session's first write. For a tombstone, that of the deletion. */
  readonly firstVersion: Stamp;
  /** The version of the latest write. */
  readonly version: Stamp;
  /** When it expires unless it is touched, in ms since 1970. A tombstone lasts until then. */
  readonly expiresAtMs: number;
  /** When it expires even if it is touched, in ms since 1970. */
  readonly hardExpiresAtMs: number;
  /** Whether it has a maximum age that nobody has chosen (session-lifetime.ts). @default false */
  readonly hasDefaultMaxAge?: boolean | undefined;
  /** Whether it is a Redis key that has no TTL and no idle timeout. @default false */
  readonly isPersistent?: boolean | undefined;
  /**
   * Whether the key has been persistent. A stale replica may have that record for ever, so this one
   * is purged only when anti-entropy has found no such replica. @default false
   */
  readonly hidesPersistent?: boolean | undefined;
  /** The latest `replacedUntilMs` of the records that it replaced, ms since 1970. @default 0 */
  readonly formerExpiryMs?: number | undefined;
  /** How far a touch extends it. Absent if it uses the tier's TTL. */
  readonly ownTtlMs?: number | undefined;
  /** The tags by which it can be revoked: hashes of 8 bytes, as Latin-1 strings. @default none */
  readonly tags?: readonly string[] | undefined;
  /**
   * Tags that the key has lost by a write that may not have reached a majority. A search finds the
   * record by them too, because the tagged record may still turn out to be the current one.
   */
  readonly formerTags?: readonly string[] | undefined;
  /** A search finds the record by them too. @default none */
  readonly retainedTags?: readonly RetainedTag[] | undefined;
  /** Absent in a tombstone. */
  readonly value?: Uint8Array | undefined;
  /** Whether the value is a Redis hash, as `encodeHash` writes it. @default false */
  readonly isHash?: boolean | undefined;
  /** The key's prefixes, from `SessionKeys.prefixesOf`. Only a tier with `redis` stores them. */
  readonly prefixes?: readonly string[] | undefined;
  /** Nothing may be written under the key until this tombstone expires. */
  readonly isRevoked?: boolean | undefined;
  /** The key was revoked before this record, and is barred until then, in ms since 1970. */
  readonly barredUntilMs?: number | undefined;
}

/** A tag that the key has had, and that a late save may bring back (retained-tags.ts). */
export interface RetainedTag {
  readonly tag: string;
  /** When the value that had it would have expired, in ms since 1970. */
  readonly untilMs: number;
  /** Whether it was revoked since, so that no write of the key may have it. */
  readonly isBarred: boolean;
}

/** A key and its record. */
export type Entry = readonly [key: string, record: SessionRecord];

/**
 * A record is retained this long after its expiry, because clocks differ and writes may be in
 * flight. For a tombstone it is at most its own lifetime again, because anyone can delete invented
 * ids.
 *
 * A known limit: a touch that failed may remain at one owner. If that owner is unavailable until
 * the others have purged the expired session, the touched record comes back until its own expiry.
 * Ruling that out would mean retaining every record until its hard expiry.
 */
const retentionMs = 5 * 60_000;

/** A search also finds a record by its former tags and its retained tags. */
export function indexedTagsOf(record: SessionRecord | undefined): readonly string[] {
  const { tags = [], formerTags = [], retainedTags = [] } = record ?? {};
  if (formerTags.length + retainedTags.length === 0) return tags;
  return [...tags, ...formerTags, ...retainedTags.map(({ tag }) => tag)];
}

/** The latest expiry that the key ever had, ms since 1970. A stale replica may still have it. */
export function latestExpiryMs({ expiresAtMs, formerExpiryMs = 0 }: SessionRecord): number {
  return Math.max(expiresAtMs, formerExpiryMs);
}

/** The tombstone of a persistent key lasts this long, and so do its bar and its retained tags. */
const persistentTombstoneMs = 30 * 60_000;

/** Until when a record that is replaced now counts as alive for a late save, in ms since 1970. */
export function endWhenReplacedMs({ expiresAtMs, isPersistent }: SessionRecord, nowMs: number) {
  return isPersistent === true ? Math.min(expiresAtMs, nowMs + persistentTombstoneMs) : expiresAtMs;
}

/** Like `endWhenReplacedMs`, but for all earlier records of the key too. */
export function replacedUntilMs(record: SessionRecord, nowMs: number): number {
  return Math.max(endWhenReplacedMs(record, nowMs), record.formerExpiryMs ?? 0);
}

/** When a record may be purged, in ms since 1970. */
export function retainedUntilMs(record: SessionRecord): number {
  const { value, firstVersion } = record;
  const expiresAtMs = latestExpiryMs(record);
  // A session that has lost its value in `afterSweep` differs from a deletion by its two expiries.
  const isDeletion = value === undefined && record.hardExpiresAtMs <= record.expiresAtMs;
  const lifetimeMs = isDeletion ? Math.max(0, expiresAtMs - stampMs(firstVersion)) : Infinity;
  return expiresAtMs + Math.min(lifetimeMs, retentionMs);
}

/** A value is retained this long after its expiry, because the clock of a primary may be behind. */
const valueRetentionMs = 10_000;

/**
 * Returns the record after a sweep. An expired session becomes a tombstone with the same
 * place in the order, because a former expiry may retain it for weeks.
 * @param repairedBeforeMs No owner has a persistent record that was replaced before this time.
 */
export function afterSweep(
  record: SessionRecord,
  nowEpochMs: number,
  repairedBeforeMs = -Infinity,
): SessionRecord | undefined {
  const untilMs = retainedUntilMs(record);
  const isNeeded = record.hidesPersistent === true && stampMs(record.version) >= repairedBeforeMs;
  if (untilMs < nowEpochMs && !isNeeded) return undefined;
  if (record.value === undefined || record.expiresAtMs + valueRetentionMs >= nowEpochMs) {
    return record;
  }
  const tombstone = { ...record, value: undefined };
  return retainedUntilMs(tombstone) === untilMs ? tombstone : record;
}

/**
 * Orders records by term, then by version. A touch keeps both, so the later expiry comes next.
 * @returns A positive number if `one` is newer, and 0 if they are equal.
 */
export function compareRecords(one: SessionRecord, other: SessionRecord): number {
  return (
    (one.term ?? 0) - (other.term ?? 0) ||
    compareStamps(one.version, other.version) ||
    one.expiresAtMs - other.expiresAtMs
  );
}

/** The newer of two records. Any record is newer than `undefined`. */
export function newerRecord(
  one: SessionRecord | undefined,
  other: SessionRecord | undefined,
): SessionRecord | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  return compareRecords(one, other) >= 0 ? one : other;
}
