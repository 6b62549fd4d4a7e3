/**
 * What owners keep of a session, and which of two copies is the newer one. The order is total, so
 * copies that meet in any order end as the same.
 */
import { compareStamps, type Stamp, stampMs } from "../../../runtime/pure/stamp.ts";

/** A session, or the mark that it has ended. */
export interface SessionRecord {
  /** The term of the primary that wrote it. @default 0 */
  readonly term?: number | undefined;
  /** When the session began. Of the mark: when it was ended; what began before is over. */
  readonly began: Stamp;
  /** Of the latest write. */
  readonly stamp: Stamp;
  /** When it ends unless it is used, ms since 1970. The mark is kept until then. */
  readonly endsAtMs: number;
  /** When it ends, used or not, ms since 1970. */
  readonly hardEndsAtMs: number;
  /** The latest expiry of the records that it replaced, ms since 1970. @default 0 */
  readonly formerExpiryMs?: number | undefined;
  /** What a use prolongs it by, ms. Absent: as its tier has it. */
  readonly ownTtlMs?: number | undefined;
  /** What it may be ended by together with others: 8 bytes each, as characters. Absent: none. */
  readonly tags?: readonly string[] | undefined;
  /**
   * Tags that the key has lost by a write that may not have reached a majority. A search finds the
   * record by them too, because the tagged record may still turn out to be the current one.
   */
  readonly formerTags?: readonly string[] | undefined;
  /** Absent: the session has ended. */
  readonly value?: Uint8Array | undefined;
  /** Nothing may be written under its key until the mark is forgotten. */
  readonly isRevoked?: boolean | undefined;
}

/**
 * The limit of `formerTags`. It is at least that of `tags`, because one write may remove them all.
 */
export const maxFormerTags = 8;

/**
 * A record is kept this long beyond its end, ms: clocks differ, and writes may be on their way. The
 * mark of an end is kept twice as long as it counts at most: anybody may end what never was.
 *
 * A known limit: a touch that failed may lie at one owner. If that owner is away until the others
 * have forgotten the expired session, the touched record comes back until its own expiry. Ruling
 * that out would mean retaining every record until its hard expiry.
 */
const keptAfterEndMs = 5 * 60_000;

/** The latest expiry that the key ever had, ms since 1970. A stale replica may still have it. */
export function latestExpiryMs({ endsAtMs, formerExpiryMs = 0 }: SessionRecord): number {
  return Math.max(endsAtMs, formerExpiryMs);
}

/** When a record may be forgotten, ms since 1970. */
export function keptUntilMs(record: SessionRecord): number {
  const { value, began } = record;
  const endsAtMs = latestExpiryMs(record);
  const countsMs = value === undefined ? Math.max(0, endsAtMs - stampMs(began)) : Infinity;
  return endsAtMs + Math.min(countsMs, keptAfterEndMs);
}

/**
 * Orders records by term, then by version. A touch keeps both, so the later expiry comes next.
 * @returns above 0: `one` is the newer; 0: they are the same.
 */
export function compareRecords(one: SessionRecord, other: SessionRecord): number {
  return (
    (one.term ?? 0) - (other.term ?? 0) ||
    compareStamps(one.stamp, other.stamp) ||
    one.endsAtMs - other.endsAtMs
  );
}

/** The newer one; `undefined` loses. */
export function newerRecord(
  one: SessionRecord | undefined,
  other: SessionRecord | undefined,
): SessionRecord | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  return compareRecords(one, other) >= 0 ? one : other;
}
