/**
 * Computes the record of a session after a write, a touch or a deletion.
 *
 * **Tags from values.** In a tier with `redis`, each write reads the paths of `redis.tags` from its
 * value. These tags are never inherited, so a session loses one when its user signs out.
 *
 * **Bars.** A revoked key is barred until its record would have expired. HTTP and the SDK cannot
 * write it. A Redis client can write a value without tags: PHP and Laravel reuse the id of the
 * cookie, and nobody could sign in again if they could not store a CSRF token. That is safe only if
 * the revoked value had a tag, since a late save of it is then recognized. Only such a tombstone
 * has `barredUntilMs`, and any other revoked key rejects all writes. Every later record of the key,
 * even a tombstone, carries that time unchanged. The record is retained until then, because its
 * former expiry times include that of the revoked tombstone. retained-tags.ts explains the bar of a
 * single tag.
 */
import {
  compareStamps,
  isExpected,
  laterStamp,
  noStamp,
  type Stamp,
  stampAfter,
} from "../../../runtime/pure/stamp.ts";
import {
  endWhenReplacedMs,
  maxTags,
  replacedUntilMs,
  type SessionRecord,
} from "../store/records/index.ts";
import { type SessionLifetime, yieldsAboveMs } from "../../../runtime/pure/session-lifetime.ts";
import { findRetained, retainedTagsAfter } from "./retained-tags.ts";
import type { StoredValue } from "./value-paths.ts";

/** The record that is to be stored, or why there is none. */
export type NextRecord =
  | { readonly ok: true; readonly record: SessionRecord; readonly isNew: boolean }
  | { readonly ok: false; readonly refusal: "none" | "revoked" | "conflict" };

/** The state in which a call is decided. */
export interface RecordContext {
  readonly found: SessionRecord | undefined;
  /** In ms since 1970. */
  readonly nowMs: number;
  /** The tier's idle and absolute timeouts. */
  readonly lifetime: SessionLifetime;
  /** Present if the tier has a Redis listener. `tagsOf` hashes the texts at `redis.tags`. */
  readonly redis?: { readonly tagsOf: (stored: StoredValue) => readonly string[] } | undefined;
  /** The last version that this primary has assigned, for any key. @default none */
  readonly last?: Stamp | undefined;
}

/** A write. An absent field is inherited from the session, or else from the tier. */
export interface RecordToWrite {
  readonly value: Uint8Array;
  readonly ttlMs?: number | undefined;
  readonly maxAgeMs?: number | undefined;
  readonly tags?: readonly string[] | undefined;
  /** `noStamp`: only if there is no session. `anyStamp`: only if there is one. */
  readonly expected?: Stamp | undefined;
  /** The hard expiry starts again, and only `inheritedTags` are retained. See retained-tags.ts. */
  readonly renew?: boolean | undefined;
  /** The write may have one of these only if the key has or retains it, since a bar expires. */
  readonly inheritedTags?: readonly string[] | undefined;
  /** As in `SessionRecord`. It is not inherited. */
  readonly isHash?: boolean | undefined;
  /** As in `SessionRecord`. */
  readonly prefixes?: readonly string[] | undefined;
  /**
   * How Redis treats a session's own TTL. `replace`: it is not inherited. `keep`: the expiry stays.
   * @default it is inherited, and starts again
   */
  readonly ttl?: "replace" | "keep" | undefined;
  /** Whether a barred key takes the value if it has no tags. @default false */
  readonly passesBarUntagged?: boolean | undefined;
}

/** The clocks of two primaries differ by less than this. */
const maxSkewMs = 1_000;
/** The lifetime of an unknown id's tombstone. A write of that id may still be in flight. */
const shortTombstoneMs = 30_000;

/** Whether a record is a session that has not expired. */
export function isAlive(
  record: SessionRecord | undefined,
  nowMs: number,
): record is SessionRecord & { readonly value: Uint8Array } {
  return record?.value !== undefined && record.expiresAtMs > nowMs;
}

/** Whether the record is the tombstone of a revocation that is still in force. */
export function isRevoked(record: SessionRecord | undefined, nowMs: number): boolean {
  return record?.isRevoked === true && record.expiresAtMs > nowMs;
}

/** The record after a write. Every value passes through here, from any protocol. */
export function afterWrite(write: RecordToWrite, context: RecordContext): NextRecord {
  const { found, nowMs } = context;
  const before = isAlive(found, nowMs) ? found : undefined;
  const tags = tagsAfter(write, before, context);
  const barredUntilMs = barEndOf(context);
  const mayPass = write.passesBarUntagged === true && found?.barredUntilMs !== undefined;
  const { value, expected, renew = false, inheritedTags } = write;
  // Setting a bar gives the key a new version, so this writer has read it since. A further
  // revocation of a barred tag leaves the key as it is, so the read may be older than that one.
  const isInformed = before && expected && compareStamps(before.version, expected) === 0;
  const isSignIn = (tag: string) => isInformed === true && inheritedTags?.includes(tag) !== true;
  const hasBarredTag = tags?.some(
    (tag) => findRetained(found, tag, nowMs)?.isBarred && !isSignIn(tag),
  );
  if (hasBarredTag || (barredUntilMs !== undefined && (!mayPass || (tags ?? []).length > 0))) {
    return { ok: false, refusal: "revoked" };
  }
  const isForgotten = (tag: string): boolean =>
    before?.tags?.includes(tag) !== true && findRetained(found, tag, nowMs) === undefined;
  if (inheritedTags?.some((tag) => tags?.includes(tag) === true && isForgotten(tag))) {
    return { ok: false, refusal: "revoked" };
  }
  // This comes after the bars, because the SDK's `keepsBars` asks for them with a wrong version.
  if (expected !== undefined && !isExpected(before?.version ?? noStamp, expected)) {
    return { ok: false, refusal: "conflict" };
  }
  const version = nextVersion(context);
  const retained = retainedTagsAfter(found, tags, nowMs);
  const inherited = inheritedTags && retained?.filter(({ tag }) => inheritedTags.includes(tag));
  const record = {
    firstVersion: before?.firstVersion ?? version,
    version,
    ...timesAfter(write, before, context),
    formerExpiryMs: found && replacedUntilMs(found, nowMs),
    tags,
    retainedTags: renew ? inherited : retained,
    value,
    isHash: write.isHash,
    prefixes: write.prefixes,
    barredUntilMs,
  };
  return { ok: true, record, isNew: before === undefined };
}

function timesAfter(
  write: RecordToWrite,
  before: SessionRecord | undefined,
  { nowMs, lifetime }: RecordContext,
) {
  const ownTtlMs = write.ttlMs ?? (write.ttl === "replace" ? undefined : before?.ownTtlMs);
  const isOfRedis = write.ttl !== undefined || before?.isPersistent === true;
  const isPersistent = isOfRedis && ownTtlMs === undefined && lifetime.hasPersistentKeys === true;
  const keepsExpiry = write.ttl === "keep" && before?.ownTtlMs !== undefined;
  const ttlMs = isPersistent ? Infinity : (ownTtlMs ?? lifetime.ttlMs);
  const endMs = keepsExpiry ? before.expiresAtMs : nowMs + ttlMs;
  const { maxAgeMs = lifetime.maxAgeMs, renew = false } = write;
  const yields = lifetime.maxAgeYields === true;
  const limit =
    before !== undefined && write.maxAgeMs === undefined && !renew
      ? before
      : {
          hardExpiresAtMs: nowMs + (yields ? maxAgeMs : Math.min(maxAgeMs, lifetime.maxAgeMs)),
          hasDefaultMaxAge: (yields && write.maxAgeMs === undefined) || undefined,
        };
  const hardExpiresAtMs = hardExpiryAfter(limit, ownTtlMs ?? 0, nowMs, lifetime);
  return {
    expiresAtMs: Math.min(endMs, hardExpiresAtMs),
    hardExpiresAtMs,
    hasDefaultMaxAge: limit.hasDefaultMaxAge,
    isPersistent: isPersistent || undefined,
    ownTtlMs,
  };
}

/** The hard expiry of a session that is written or touched with a TTL (session-lifetime.ts). */
function hardExpiryAfter(
  {
    hardExpiresAtMs,
    hasDefaultMaxAge,
  }: Pick<SessionRecord, "hardExpiresAtMs" | "hasDefaultMaxAge">,
  ttlMs: number,
  nowMs: number,
  lifetime: SessionLifetime,
): number {
  const yields = hasDefaultMaxAge === true && ttlMs > yieldsAboveMs(lifetime);
  return yields ? Math.max(hardExpiresAtMs, nowMs + ttlMs) : hardExpiresAtMs;
}

/** The tags that a program has stated, now or earlier, and those of the value. */
function tagsAfter(
  write: RecordToWrite,
  before: (SessionRecord & StoredValue) | undefined,
  { redis }: RecordContext,
): readonly string[] | undefined {
  // Only Spillway's own records have no prefixes.
  if (redis === undefined || write.prefixes === undefined) return write.tags ?? before?.tags;
  const own = redis.tagsOf(write);
  const lacking = (write.tags ?? before?.tags ?? []).filter((tag) => !own.includes(tag));
  const mayBeStale = write.tags === undefined && before !== undefined && lacking.length > 0;
  const stale = mayBeStale ? redis.tagsOf(before) : [];
  return [...new Set([...own, ...lacking.filter((tag) => !stale.includes(tag))])].slice(0, maxTags);
}

/** @returns undefined if the key is not barred. */
function barEndOf({ found, nowMs }: RecordContext): number | undefined {
  const revokedUntilMs = found?.isRevoked === true ? found.expiresAtMs : 0;
  const endMs = Math.max(revokedUntilMs, found?.barredUntilMs ?? 0);
  return endMs > nowMs ? endMs : undefined;
}

/**
 * The record after a touch.
 * @param ttlMs If absent, the session's own TTL is used.
 */
export function afterTouch(ttlMs: number | undefined, context: RecordContext): NextRecord {
  const { found, nowMs, lifetime } = context;
  if (isRevoked(found, nowMs)) return { ok: false, refusal: "revoked" };
  if (!isAlive(found, nowMs)) return { ok: false, refusal: "none" };
  const isPersistent = found.isPersistent === true && lifetime.hasPersistentKeys === true;
  const wantedMs = ttlMs ?? found.ownTtlMs ?? (isPersistent ? Infinity : lifetime.ttlMs);
  const hardExpiresAtMs = hardExpiryAfter(found, wantedMs, nowMs, lifetime);
  const expiresAtMs = Math.min(nowMs + wantedMs, hardExpiresAtMs);
  // Shortening the lifetime creates a new version, which would fail a conditional write. So an
  // expiry that is earlier only by the skew of two clocks is ignored.
  const isSooner = expiresAtMs <= found.expiresAtMs - maxSkewMs;
  const record = isSooner
    ? { ...found, version: nextVersion(context), expiresAtMs, isPersistent: undefined }
    : { ...found, hardExpiresAtMs, expiresAtMs: Math.max(expiresAtMs, found.expiresAtMs) };
  return { ok: true, record, isNew: false };
}

/**
 * The record of a live session with exactly this TTL.
 * @param ownTtlMs Undefined takes its TTL away.
 */
export function afterExpire(
  found: SessionRecord,
  ownTtlMs: number | undefined,
  context: RecordContext,
): SessionRecord {
  const { nowMs, lifetime } = context;
  const isPersistent = (ownTtlMs === undefined && lifetime.hasPersistentKeys) || undefined;
  const ttlMs = isPersistent ? Infinity : (ownTtlMs ?? lifetime.ttlMs);
  const expiresAtMs = Math.min(nowMs + ttlMs, found.hardExpiresAtMs);
  const formerExpiryMs = replacedUntilMs(found, nowMs);
  const next = { ...found, expiresAtMs, formerExpiryMs, ownTtlMs, isPersistent };
  // The new version tells a RENAME in progress that its copy must not have the TTL.
  if (ownTtlMs === undefined) return { ...next, version: nextVersion(context) };
  if (expiresAtMs === found.expiresAtMs && found.ownTtlMs !== undefined) return found;
  // Among records of one version the later expiry wins, so any other needs a new version.
  const version = expiresAtMs > found.expiresAtMs ? found.version : nextVersion(context);
  return { ...next, version };
}

/**
 * The tombstone of a session.
 * @param revokes Whether to refuse writes for as long as the session could have lived.
 */
export function tombstoneOf(revokes: boolean, context: RecordContext): SessionRecord {
  const { found, nowMs, lifetime } = context;
  const version = nextVersion(context);
  // A visitor can have invented ids revoked, by signing out. Long tombstones would fill the store.
  const existed = found?.value !== undefined;
  // So would released locks. A tier with `redis` may have no absolute timeout at all.
  const isShort = context.redis !== undefined;
  const otherwiseMs =
    nowMs + (revokes && existed && !isShort ? lifetime.maxAgeMs : shortTombstoneMs);
  const endOf = (it: SessionRecord): number =>
    isShort ? endWhenReplacedMs(it, nowMs) : it.hardExpiresAtMs;
  const untilMs = isAlive(found, nowMs) ? endOf(found) : otherwiseMs;
  // A second sign-out does not shorten the tombstone of the first.
  const expiresAtMs = Math.max(untilMs, existed ? 0 : (found?.expiresAtMs ?? 0));
  const isStillRevoked = revokes || isRevoked(found, nowMs);
  const barEndMs = found?.barredUntilMs === undefined ? undefined : barEndOf(context);
  const retainedTags = retainedTagsAfter(found, undefined, nowMs);
  return {
    firstVersion: version,
    version,
    expiresAtMs,
    hardExpiresAtMs: expiresAtMs,
    formerExpiryMs: found && replacedUntilMs(found, nowMs),
    retainedTags,
    // The first prefix tells a revocation the database.
    prefixes: retainedTags && found?.prefixes?.slice(0, 1),
    isRevoked: isStillRevoked,
    barredUntilMs: revokes && hadTag(context) ? Math.max(expiresAtMs, barEndMs ?? 0) : barEndMs,
  };
}

/** Whether the value names a user, or did so until the key was deleted. */
function hadTag({ found, nowMs, redis }: RecordContext): boolean {
  if (redis === undefined || found === undefined) return false;
  if (isAlive(found, nowMs)) return redis.tagsOf(found).length > 0;
  return found.isRevoked !== true && found.retainedTags !== undefined;
}

/** A version above that of the record, and above all that this primary has assigned. */
export function nextVersion({ found, nowMs, last = noStamp }: RecordContext): Stamp {
  return stampAfter(nowMs, laterStamp(found?.version ?? noStamp, last));
}
