/**
 * Lets a revocation reach the keys that have lost its tag.
 *
 * **The problem.** A thief keeps a slow request running, and signs out with another. The key is
 * then deleted, or names nobody, or names the thief's own account. The victim revokes her tag, and
 * the slow request saves her session again.
 *
 * **The rule.** When a key loses a tag, it *retains* all tags of that value, until the latest
 * expiry that the key has had. A search finds the key by them. A revocation *bars* its tag there:
 * until that time, no write of the key may have it. The current value lives on, because it is not
 * that user's.
 *
 * **Sign-in.** Many applications keep the key when its user signs in again. So a write may have a
 * barred tag if it is conditional on the version of the live session, and does not inherit the tag.
 * Its writer has seen the key after the revocation, and without that user. The write lifts the bar,
 * and the key is then the user's again, for everybody who has its id. A slow request has an older
 * version. The SDK's stores try again with a newer one, but first make sure that none of the tags
 * is barred (`keepsBars`). So a sign-in at a bar fails if it races with another save. A Redis
 * client names no version here, so it never passes a bar.
 *
 * Only the revocation that sets a bar changes the version. Otherwise each revocation would rewrite
 * every key that is barred already. So a sign-in that has read the key between two revocations
 * passes, as one under a new id does.
 *
 * **Renewal.** @fastify/session keeps a key when it regenerates a session. So a write with `renew`
 * drops what the key retains, though a bar applies to that write as to any other.
 * That is safe because the SDK's store refuses every later save of a request that began before it.
 * The renewing request may still bring a tag back, so those that it *inherits* stay retained.
 *
 * **The limit.** The first 8 tags are never evicted for a newer one, and a tag that returns keeps
 * its slot. So a thief who signs in with many accounts cannot push out the victim's, which was
 * there first. The other 4 slots are for the latest tags, which a successor may inherit.
 */
import {
  maxRetainedTags,
  maxTags,
  replacedUntilMs,
  type RetainedTag,
  type SessionRecord,
} from "../store/records/index.ts";

const firstCount = maxRetainedTags - maxTags;

/** The retained tags of the record that replaces `found`, and has `nextTags`. */
export function retainedTagsAfter(
  found: SessionRecord | undefined,
  nextTags: readonly string[] | undefined,
  nowMs: number,
): readonly RetainedTag[] | undefined {
  if (found === undefined) return undefined;
  const { tags = [], retainedTags } = found;
  const losesTag = tags.some((tag) => nextTags?.includes(tag) !== true);
  if (!losesTag && retainedTags === undefined) return undefined;
  const all = new Map(retainedTags?.map((it) => [it.tag, it]));
  const untilMs = replacedUntilMs(found, nowMs);
  for (const tag of tags) {
    if (losesTag || all.has(tag)) all.set(tag, { tag, untilMs, isBarred: false });
  }
  const retained = [...all.values()]
    .filter((it) => it.untilMs > nowMs)
    .map((it) => (nextTags?.includes(it.tag) === true ? { ...it, isBarred: false } : it));
  return retained.length === 0 ? undefined : withinLimit(retained, tags);
}

function withinLimit(retained: readonly RetainedTag[], latest: readonly string[]): RetainedTag[] {
  const rank = ({ tag }: RetainedTag): number => Number(latest.includes(tag));
  const later = retained.slice(firstCount).toSorted((one, other) => rank(one) - rank(other));
  return [...retained.slice(0, firstCount), ...later.slice(-maxTags)];
}

/** @returns undefined unless the record still retains the tag. */
export function findRetained(
  record: SessionRecord | undefined,
  tag: string,
  nowMs: number,
): RetainedTag | undefined {
  return record?.retainedTags?.find((it) => it.tag === tag && it.untilMs > nowMs);
}

/** Whether the record retains the tag in one of the places that a newer tag may take. */
export function mayPushOut({ retainedTags = [] }: SessionRecord, tag: string): boolean {
  return retainedTags.findIndex((it) => it.tag === tag) >= firstCount;
}

/** Whether the record retains the tag, and no revocation has barred it. */
export function retainsUnbarred(
  record: SessionRecord | undefined,
  tag: string,
  nowMs: number,
): boolean {
  return findRetained(record, tag, nowMs)?.isBarred === false;
}

/** The record with further retained tags. */
export function withRetainedTags(
  record: SessionRecord,
  tags: readonly string[],
  nowMs: number,
): SessionRecord {
  const current = record.retainedTags?.filter((it) => it.untilMs > nowMs) ?? [];
  const further = [...new Set(tags)]
    .filter((tag) => findRetained(record, tag, nowMs) === undefined)
    .map((tag) => ({ tag, untilMs: replacedUntilMs(record, nowMs), isBarred: false }));
  return { ...record, retainedTags: withinLimit([...current, ...further], tags) };
}

/** The record with the tag barred, if it retains it. */
export function withBarredTag(record: SessionRecord, tag: string): SessionRecord {
  const bar = (it: RetainedTag) => (it.tag === tag ? { ...it, isBarred: true } : it);
  return { ...record, retainedTags: record.retainedTags?.map(bar) };
}
