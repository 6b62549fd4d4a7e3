/**
 * Lists and ends the shared sessions that have a tag. A search returns the keys that may have it,
 * and the primary of each key then decides. So neither is atomic: a session that gets the tag
 * meanwhile may be missed. A revocation misses none that inherits the tag (inheritance.ts).
 *
 * A store that evicts may have lost keys from its index. A revocation then ends the others, and
 * fails, because a thief may still be signed in.
 */
import { stampMs } from "../../../runtime/pure/stamp.ts";
import { refusal, type Result } from "../../refusals/refusal.ts";
import type { KeysResult, SessionResult } from "../protocol/messages.ts";
import type { RouterResult } from "../protocol/router.ts";
import { lastUsedAtMs, maxPageBytes } from "../local/listed-sessions.ts";
import { handleOf } from "../keys/session-handles.ts";
import { fromLatin1 } from "../keys/session-keys.ts";
import type { ListedSession, SessionsPage, SessionsToList } from "../service/session-values.ts";
import type { FrontHost } from "./front-host.ts";
import { setFence } from "./inheritance.ts";
import { sessionsUnavailable } from "./result-refusals.ts";

/** The calls of one list or revocation in flight, and their values. Others wait behind them. */
const inFlight = { calls: 32, bytes: 1_048_576 } as const;

/** The searches of one revocation. */
const maxPasses = 16;
/** Earlier sign-outs cause a second search. Only a race causes a third. */
const unfencedPasses = 2;

const listFailed = (front: FrontHost) =>
  sessionsUnavailable("The list may be incomplete, so none is returned.", front.failureCause);
const revocationFailed = (front: FrontHost, result?: RouterResult) =>
  sessionsUnavailable(
    "Some sessions of the tag may have been revoked.",
    result?.type === "refused" && result.reason === "slow" ? "slowDisks" : front.failureCause,
  );

const revocationUncertain = (policy: string) =>
  refusal(
    "REVOCATION_UNCERTAIN",
    "The sessions that were found are revoked, but others may remain. The SessionTier's store " +
      `has the eviction policy ${policy}, so it may have evicted the index of the tag. Turn ` +
      "eviction off: in Valkey or Redis, set maxmemory-policy to noeviction.",
  );

/** A tag in the form that the relief pods use, and the prefix of the only database that counts. */
export interface TagInDatabase {
  readonly tag: string;
  readonly ifPrefixed: string | undefined;
}

/** @param which Its tag and cursor must be in the form that the relief pods use. */
export async function listTagged(
  front: FrontHost,
  { tag, ifPrefixed, limit, cursor, withValues: withValue, signal }: SessionsToList & TagInDatabase,
  tier: { readonly ttlMs: number; readonly entrySizeBytes: number },
): Promise<Result<SessionsPage>> {
  const sessions: ListedSession[] = [];
  const valuesAtOnce = withValue ? Math.ceil(inFlight.bytes / tier.entrySizeBytes) : Infinity;
  let bytes = 0;
  for await (const batch of keysOf(front, tag, cursor, Math.min(inFlight.calls, valuesAtOnce))) {
    if (batch === undefined || signal?.aborted === true) return listFailed(front);
    const peeks = batch.keys.map(async (key) => {
      return [key, await front.call({ type: "peek", key, tag, ifPrefixed, withValue })] as const;
    });
    for (const [key, result] of await Promise.all(peeks)) {
      if (result.type === "refused") continue;
      if (result.type !== "session") return listFailed(front);
      const session = listed(key, result, tier.ttlMs);
      sessions.push(session);
      bytes += result.value?.length ?? 0;
      if (sessions.length >= limit || bytes >= maxPageBytes) {
        return { ok: true, value: { sessions, next: session.handle } };
      }
    }
  }
  return { ok: true, value: { sessions } };
}

/**
 * A key that is listed but gone may have a successor that the list lacks, after a `RENAME` or a
 * `regenerate`. So the search is repeated until it finds no further such key.
 * @returns how many sessions were alive.
 */
export async function endTagged(
  front: FrontHost,
  which: TagInDatabase,
  fenceKey: string,
): Promise<Result<number>> {
  const seen = new Set<string>();
  let count = 0;
  let isFenced = false;
  let evictionPolicy: string | undefined;
  try {
    for (let pass = 0; pass < maxPasses; pass += 1) {
      isFenced = pass >= unfencedPasses;
      if (isFenced) await setFence(front, fenceKey, true);
      const ended = await endUnseen(front, which, seen);
      if (!ended.ok) return ended;
      count += ended.value.alive;
      evictionPolicy ??= ended.value.evictionPolicy;
      if (ended.value.gone > 0) continue;
      if (evictionPolicy !== undefined) return revocationUncertain(evictionPolicy);
      return { ok: true, value: count };
    }
    return revocationFailed(front);
  } finally {
    if (isFenced) await setFence(front, fenceKey, false);
  }
}

/** What one search of a revocation has found. */
interface Pass extends Pick<KeysResult, "evictionPolicy"> {
  readonly alive: number;
  readonly gone: number;
}

/** Searches once, and ends the keys that are not in `seen`, to which it adds them. */
async function endUnseen(
  front: FrontHost,
  { tag, ifPrefixed }: TagInDatabase,
  seen: Set<string>,
): Promise<Result<Pass>> {
  const counts = { alive: 0, gone: 0 };
  let evictionPolicy: string | undefined;
  const end = (key: string) =>
    front.call({ type: "end", key, revokes: true, ifTagged: tag, ifPrefixed });
  for await (const batch of keysOf(front, tag, undefined, inFlight.calls)) {
    if (batch === undefined) return revocationFailed(front);
    evictionPolicy ??= batch.evictionPolicy;
    const keys = batch.keys.filter((key) => !seen.has(key));
    for (const key of keys) seen.add(key);
    for (const result of await Promise.all(keys.map(end))) {
      if (result.type !== "ended") return revocationFailed(front, result);
      counts[result.wasAlive ? "alive" : "gone"] += 1;
    }
  }
  return { ok: true, value: { ...counts, evictionPolicy } };
}

/**
 * Yields the keys in batches, each key once. A page without keys gives an empty batch, and a search
 * that has failed gives undefined.
 */
async function* keysOf(
  front: FrontHost,
  tag: string,
  cursor: string | undefined,
  batchSize: number,
): AsyncGenerator<Pick<KeysResult, "keys" | "evictionPolicy"> | undefined> {
  let after = cursor;
  do {
    const found = await front.call({ type: "search", tag, after });
    if (found.type !== "keys") {
      yield undefined;
      return;
    }
    const { keys, evictionPolicy } = found;
    for (let first = 0; first === 0 || first < keys.length; first += batchSize) {
      yield { keys: keys.slice(first, first + batchSize), evictionPolicy };
    }
    after = found.next;
  } while (after !== undefined);
}

function listed(key: string, session: SessionResult, tierTtlMs: number): ListedSession {
  const nowMs = Date.now();
  const value = session.isHash === true ? undefined : session.value;
  const { ageMs, expiresInMs, ownTtlMs, version } = session;
  // Reads leave no trace in a key that does not expire, so its last write stands for its last use.
  const isPersistent = ownTtlMs === undefined && expiresInMs > tierTtlMs;
  const ttlMs = isPersistent ? nowMs + expiresInMs - stampMs(version) : (ownTtlMs ?? tierTtlMs);
  const times = { createdAtMs: nowMs - ageMs, expiresAtMs: nowMs + expiresInMs, ttlMs };
  return {
    handle: handleOf(fromLatin1(key)),
    createdAtMs: times.createdAtMs,
    lastUsedAtMs: lastUsedAtMs(times, nowMs),
    expiresAtMs: times.expiresAtMs,
    value: value && Buffer.from(value.buffer, value.byteOffset, value.length),
  };
}
