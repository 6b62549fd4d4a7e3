/**
 * Lists and revokes the sessions of a pod's own table. A list identifies each session by a handle,
 * with which it can be revoked. It never reveals an id, because an id is a credential.
 */
import { handleOf, keyOfHandle } from "../keys/session-handles.ts";
import { lastWordsOf, SessionKeys } from "../keys/session-keys.ts";
import type {
  ListedSession,
  SessionsPage,
  SessionsToList,
  SessionsToRevoke,
} from "../service/session-values.ts";
import type { SharedTable } from "../shm/index.ts";
import { busy, type full, type SessionLifetime } from "../table/index.ts";

/** A page ends once its values have this size. */
export const maxPageBytes = 4 * 1_048_576;

/** When a session was created, and when it expires unless it is touched. */
export interface SessionTimes {
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
  /** How far a touch extends it. */
  readonly ttlMs: number;
}

/**
 * Estimates a session's last use from its expiry. The result may be too early: our stores skip
 * some touches, and the hard expiry caps the expiry.
 */
export function lastUsedAtMs(
  { createdAtMs, expiresAtMs, ttlMs }: SessionTimes,
  nowMs: number,
): number {
  return Math.min(nowMs, Math.max(createdAtMs, expiresAtMs - ttlMs));
}

/** Lists one page of a table that is not shared. Even an empty page may have a next one. */
export function listTable(
  table: SharedTable,
  lifetime: SessionLifetime,
  { tag, limit, cursor = "0", withValues }: SessionsToList,
): SessionsPage | typeof busy {
  const valueBytes = withValues ? maxPageBytes : undefined;
  const page = table.tagged(tag, { from: Number(cursor), count: limit, valueBytes });
  if (page === busy) return busy;
  const keys = new SessionKeys(table.hashSeed);
  const nowMs = table.nowEpochMs();
  const sessions = page.entries.map((entry): ListedSession => {
    const { createdAtMs, expiresAtMs, ownTtlMs: ttlMs = lifetime.ttlMs, value } = entry;
    const times = { createdAtMs, expiresAtMs, ttlMs };
    return {
      handle: handleOf(keys.forId(Buffer.from(entry.key).toString("utf8"))),
      createdAtMs,
      lastUsedAtMs: lastUsedAtMs(times, nowMs),
      expiresAtMs,
      value,
    };
  });
  return page.next === undefined ? { sessions } : { sessions, next: String(page.next) };
}

/**
 * Revokes sessions of a table that is not shared. An unknown session is not an error.
 * @param maxAgeMs The tier's absolute timeout.
 * @returns The time of the revocation, in ms since 1970, or `full` if there is no capacity for it.
 */
export function revokeInTable(
  table: SharedTable,
  which: SessionsToRevoke,
  maxAgeMs: number,
): number | typeof busy | typeof full {
  if ("tag" in which) return table.revokeTag(which.tag);
  const id = "id" in which ? which.id : idOfHandle(table, which.handle);
  if (id === busy) return busy;
  return id === undefined ? table.nowEpochMs() : table.revoke(id, maxAgeMs);
}

function idOfHandle(table: SharedTable, handle: string): string | undefined | typeof busy {
  const key = keyOfHandle(handle);
  const ids = table.idsWithHash(lastWordsOf(key));
  if (ids === busy) return busy;
  const keys = new SessionKeys(table.hashSeed);
  return ids.find((id) => keys.forId(id).equals(key));
}
