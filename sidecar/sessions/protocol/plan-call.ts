/** Decides what one call does to the record of its key. */
import { isExpected, noStamp, stampMs } from "../../../runtime/pure/stamp.ts";
import { maxFormerTags, replacedUntilMs, type SessionRecord } from "../store/records/index.ts";
import {
  tombstoneOf,
  isAlive,
  isRevoked,
  nextVersion,
  type RecordContext,
  afterTouch,
  afterWrite,
} from "./next-record.ts";
import { type CallResult, type KeyCall, writtenValueOf } from "./messages.ts";
import { applyChange } from "./operations.ts";
import {
  findRetained,
  mayPushOut,
  retainsUnbarred,
  withBarredTag,
  withRetainedTags,
} from "./retained-tags.ts";

/** The response to a call, and the write that it needs. */
export interface Plan {
  /** The response, once the record is stored and the invalidation is complete. */
  readonly result: CallResult;
  /** To be stored under the current term. Absent: the record stays as it is. */
  readonly record?: SessionRecord | undefined;
  /**
   * Whether programs can see a change, if only of the expiry. Cache entries must then be
   * invalidated. Otherwise the call may be repeated.
   */
  readonly isChange: boolean;
}

const conflict: CallResult = { type: "refused", reason: "conflict" };

/** @param context `found` is the newest record of a majority, or one of the current term. */
export function planCall(call: KeyCall, term: number, context: RecordContext): Plan {
  const { found } = context;
  const { result, record } = decide(call, context);
  const isCommitted = found?.term === term;
  if (record === undefined) {
    // A write that failed in an earlier term may remain at one owner. This keeps it from surfacing.
    const rewritten = found === undefined || isCommitted ? undefined : { ...found, term };
    return { result, record: rewritten, isChange: false };
  }
  const earlierTags = [...(found?.tags ?? []), ...((isCommitted ? [] : found?.formerTags) ?? [])];
  const isUnlisted = (tag: string): boolean =>
    record.tags?.includes(tag) !== true && findRetained(record, tag, context.nowMs) === undefined;
  const lostTags = [...new Set(earlierTags)].filter(
    (tag) => isUnlisted(tag) || mayPushOut(record, tag),
  );
  if (found !== undefined && lostTags.length > maxFormerTags) {
    // Once `found` is committed, its former tags are gone for good. The front sends the call again.
    return { result: { type: "moved" }, record: { ...found, term }, isChange: false };
  }
  // A renewal drops the retained tags, and it may fail too. They get the room that is left.
  const dropped = found?.retainedTags
    ?.filter(({ tag, untilMs }) => untilMs > context.nowMs && isUnlisted(tag))
    .map(({ tag }) => tag);
  const formerTags = dropped
    ? [...new Set([...lostTags, ...dropped])].slice(0, maxFormerTags)
    : lostTags;
  const formerExpiryMs = found && replacedUntilMs(found, context.nowMs);
  const hidesPersistent = found?.isPersistent ?? found?.hidesPersistent;
  const next = { ...record, term, formerTags, formerExpiryMs, hidesPersistent };
  return { result, record: next, isChange: true };
}

function decide(call: KeyCall, context: RecordContext): Omit<Plan, "isChange"> {
  const { found, nowMs } = context;
  switch (call.type) {
    case "read":
      return { result: resultOf(found, nowMs) };
    case "peek": {
      const isListed = isAlive(found, nowMs) && found.tags?.includes(call.tag) === true;
      if (!isListed || !isInDatabase(found, call)) {
        const isRetained = retainsUnbarred(found, call.tag, nowMs) && !isRevoked(found, nowMs);
        return { result: { type: "refused", reason: isRetained ? "ended" : "none" } };
      }
      const value = call.withValue ? found.value : undefined;
      return { result: { ...sessionOf(found, nowMs), value } };
    }
    case "reserve": {
      const isFree = found === undefined || found.expiresAtMs <= nowMs;
      if (!isFree && !isReserved(found, call.tags, nowMs)) return { result: conflict };
      const record = { ...tombstoneOf(false, context), tags: isFree ? call.tags : found.tags };
      return { result: { type: "ended", wasAlive: false }, record };
    }
    case "retain":
      return decideRetain(call, context);
    case "write": {
      const { tags = [] } = call.session;
      if (call.ifReserved === true && !isReserved(found, tags, nowMs)) return { result: conflict };
      if (isAlive(found, nowMs) && found.isHash === true) {
        return { result: { type: "refused", reason: "hash" } };
      }
      const next = afterWrite(call.session, { ...context, lifetime: lifetimeOf(call, context) });
      if (!next.ok) return { result: { type: "refused", reason: next.refusal } };
      const { record, isNew } = next;
      return { result: { ...sessionOf(record, nowMs), value: undefined, isNew }, record };
    }
    case "touch": {
      const next = afterTouch(call.ttlMs, context);
      if (!next.ok || found === undefined) return { result: resultOf(found, nowMs) };
      const gainMs = next.record.expiresAtMs - found.expiresAtMs;
      const isUnmet = call.ifNoTtl === true && (found.ownTtlMs !== undefined || gainMs < 0);
      if (gainMs === 0 || isUnmet) return { result: sessionOf(found, nowMs) };
      return { result: sessionOf(next.record, nowMs), record: next.record };
    }
    case "end":
      return decideEnd(call, context);
    case "change":
      return decideChange(call, context);
  }
}

function decideRetain(
  { tags, expected, prefixes }: Extract<KeyCall, { type: "retain" }>,
  context: RecordContext,
): Omit<Plan, "isChange"> {
  const { found, nowMs } = context;
  const live = isAlive(found, nowMs) ? found : undefined;
  if (expected !== undefined && !isExpected(live?.version ?? noStamp, expected)) {
    return { result: conflict };
  }
  const next = live
    ? { ...live, version: nextVersion(context) }
    : { ...tombstoneOf(false, context), prefixes: prefixes?.slice(0, 1) };
  const result: CallResult = live ? sessionOf(next, nowMs) : { type: "ended", wasAlive: false };
  return { result, record: withRetainedTags(next, tags, nowMs) };
}

function decideChange(
  call: Extract<KeyCall, { type: "change" }>,
  context: RecordContext,
): Omit<Plan, "isChange"> {
  const { found, nowMs } = context;
  const applied = applyChange(call, context);
  if (applied === undefined) return { result: { type: "refused", reason: "large" } };
  const { outcomes, record: last, isDropped } = applied;
  const record = last === found ? undefined : last;
  const wasAlive = isAlive(found, nowMs);
  if (!isAlive(last, nowMs))
    return { result: { type: "ended", wasAlive, outcomes, isDropped }, record };
  const value = last.value === writtenValueOf(call) ? undefined : last.value;
  return {
    result: { ...sessionOf(last, nowMs), value, isNew: !wasAlive, outcomes, isDropped },
    record,
  };
}

function decideEnd(
  call: Extract<KeyCall, { type: "end" }>,
  context: RecordContext,
): Omit<Plan, "isChange"> {
  const { found, nowMs } = context;
  const { revokes, ifTagged: tag } = call;
  const wasAlive = isAlive(found, nowMs);
  const ended = { type: "ended", wasAlive } as const;
  if (tag === undefined) return { result: ended, record: tombstoneOf(revokes, context) };
  const spared = { type: "ended", wasAlive: false } as const;
  if (found === undefined || !isInDatabase(found, call)) return { result: spared };
  if (found.tags?.includes(tag) === true) {
    const record = tombstoneOf(revokes && wasAlive, context);
    return { result: ended, record: revokes ? withBarredTag(record, tag) : record };
  }
  if (!revokes || !retainsUnbarred(found, tag, nowMs)) return { result: spared };
  // A deleted key is revoked as a whole, because a late save by HTTP need not state its tags.
  const isDeleted = found.value === undefined && found.expiresAtMs > nowMs;
  const record =
    isDeleted && found.isRevoked !== true
      ? tombstoneOf(true, context)
      : { ...found, version: nextVersion(context) };
  return { result: spared, record: withBarredTag(record, tag) };
}

function isInDatabase(
  { prefixes }: SessionRecord,
  { ifPrefixed }: Extract<KeyCall, { type: "peek" | "end" }>,
): boolean {
  return ifPrefixed === undefined || prefixes?.includes(ifPrefixed) === true;
}

/** The tier's absolute timeout is only for sessions. */
function lifetimeOf(call: Extract<KeyCall, { type: "write" }>, { lifetime }: RecordContext) {
  const { maxAgeMs = lifetime.maxAgeMs } = call.session;
  return call.isInternal === true ? { ...lifetime, maxAgeMs } : lifetime;
}

/** A reservation is a tombstone with tags. No other tombstone has any. */
function isReserved(record: SessionRecord | undefined, tags: readonly string[], nowMs: number) {
  if (record === undefined || record.value !== undefined || record.expiresAtMs <= nowMs)
    return false;
  const { tags: reserved = [] } = record;
  return reserved.length > 0 && tags.every((tag) => reserved.includes(tag));
}

function resultOf(record: SessionRecord | undefined, nowMs: number): CallResult {
  if (isRevoked(record, nowMs)) return { type: "refused", reason: "revoked" };
  const isTombstone =
    record !== undefined && record.value === undefined && record.expiresAtMs > nowMs;
  if (isAlive(record, nowMs)) return sessionOf(record, nowMs);
  return {
    type: "refused",
    reason: isTombstone && !isReserved(record, [], nowMs) ? "ended" : "none",
  };
}

function sessionOf(record: SessionRecord, nowMs: number) {
  return {
    type: "session",
    value: record.value,
    version: record.version,
    expiresInMs: record.expiresAtMs - nowMs,
    hardExpiresInMs: record.hardExpiresAtMs - nowMs,
    ownTtlMs: record.ownTtlMs,
    ageMs: Math.max(0, nowMs - stampMs(record.firstVersion)),
    isNew: false,
    isHash: record.isHash,
  } as const;
}
