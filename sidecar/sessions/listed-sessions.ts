/**
 * Lists and revokes the sessions of a pod's own table. A list identifies each session by a handle,
 * with which it can be revoked. It never reveals an id, because an id is a credential.
 */
import { handleOf, keyOfHandle } from "./session-handles.ts";
import { lastWordsOf, SessionKeys } from "./session-keys.ts";
import type {
  ListedSession,
  SessionsPage,
  SessionsToList,
  SessionsToRevoke,
} from "./session-service.ts";
import type { SharedTable } from "./shm/index.ts";
import { busy, type full, type SessionLife } from "./table/index.ts";

/** A page ends once its values have this size. */
export const maxPageBytes = 4 * 1_048_576;

/** When a session was created, and when it expires unless it is touched. */
export interface SessionTimes {
  readonly beganAtMs: number;
  readonly endsAtMs: number;
  /** How far a touch extends it. */
  readonly ttlMs: number;
}

/**
 * Estimates a session's last use from its expiry. The result may be too early: a touch that adds
 * less than a tenth of the TTL is skipped, and the hard expiry caps the expiry.
 */
export function lastUsedAtMs({ beganAtMs, endsAtMs, ttlMs }: SessionTimes, nowMs: number): number {
  return Math.min(nowMs, Math.max(beganAtMs, endsAtMs - ttlMs));
}

/** Lists one page of a table that is not shared. Even an empty page may have a next one. */
export function listTable(
  table: SharedTable,
  life: SessionLife,
  { tag, limit, cursor = "0", withValues }: SessionsToList,
): SessionsPage | typeof busy {
  const valueBytes = withValues ? maxPageBytes : undefined;
  const part = table.tagged(tag, { from: Number(cursor), count: limit, valueBytes });
  if (part === busy) return busy;
  const keys = new SessionKeys(table.hashSeed);
  const nowMs = Date.now();
  const sessions = part.entries.map((entry): ListedSession => {
    const { beganAtMs: createdAtMs, expiresAtMs, ownTtlMs: ttlMs = life.ttlMs, value } = entry;
    const times = { beganAtMs: createdAtMs, endsAtMs: expiresAtMs, ttlMs };
    return {
      handle: handleOf(keys.of(Buffer.from(entry.key).toString("utf8"))),
      createdAtMs,
      lastUsedAtMs: lastUsedAtMs(times, nowMs),
      expiresAtMs,
      value,
    };
  });
  return part.next === undefined ? { sessions } : { sessions, next: String(part.next) };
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
  return id === undefined ? Date.now() : table.revoke(id, maxAgeMs);
}

function idOfHandle(table: SharedTable, handle: string): string | undefined | typeof busy {
  const key = keyOfHandle(handle);
  const ids = table.idsWithHash(lastWordsOf(key));
  if (ids === busy) return busy;
  const keys = new SessionKeys(table.hashSeed);
  return ids.find((id) => keys.of(id).equals(key));
}
