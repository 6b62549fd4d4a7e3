/** The session operations of the API, as calls on a table that is not shared. */
import { type Result, refusal } from "../http/refusal.ts";
import {
  otherVersion,
  revokedId,
  revokedSession as gone,
  unknownSession as unknown,
  wrongCursor,
} from "./session-refusals.ts";
import { listTable, revokeInTable } from "./listed-sessions.ts";
import type {
  RevokedSessions,
  SessionsPage,
  SessionsToList,
  SessionsToRevoke,
  SessionToWrite,
  SessionView,
} from "./session-service.ts";
import {
  anyStamp,
  busy,
  conflict,
  full,
  hexOf,
  lifeToWrite,
  noStamp,
  revoked,
  type SessionLife,
  type Stamp,
  wordsOf,
} from "./table/index.ts";
import type { SharedTable } from "./shm/index.ts";

/** An operation on a table. If it returns `busy`, it had no effect and may be retried. */
export type SessionCall<T> = (table: SharedTable, life: SessionLife) => Result<T> | typeof busy;

/** Refusals: UNKNOWN_SESSION, SESSION_REVOKED. */
export function readSession(id: string): SessionCall<SessionView> {
  return (table) => {
    const value = table.get(id);
    if (value === busy) return busy;
    if (value === revoked) return gone;
    if (value === undefined) return unknown;
    const version = hexOf(table.versionRead);
    return { ok: true, value: { value, version, ttlMs: table.ttlReadMs, source: "front" } };
  };
}

/**
 * Refusals: VERSION_CONFLICT, ID_REVOKED. Throws a TableError if the session would live longer than
 * its tier allows.
 */
export function writeSession(
  id: string,
  session: SessionToWrite,
): SessionCall<{ readonly version: string; readonly created: boolean }> {
  const { value, tags } = session;
  const expected = expectedStamp(session.expected);
  return (table, life) => {
    const written = table.set(id, { ...lifeToWrite(session, life), value, tags, expected });
    switch (written) {
      case busy:
        return busy;
      case conflict:
        return otherVersion;
      case revoked:
        return revokedId;
      default:
        return { ok: true, value: { version: hexOf(written), created: table.isNew } };
    }
  };
}

/** Converts the condition of a write to the form that tables and primaries use. */
export function expectedStamp(expected: SessionToWrite["expected"]): Stamp | undefined {
  if (expected === undefined) return undefined;
  if (expected === "none") return noStamp;
  return expected === "any" ? anyStamp : wordsOf(expected);
}

/** Refusals: UNKNOWN_SESSION, SESSION_REVOKED. */
export function touchSession(id: string, ttlMs: number | undefined): SessionCall<void> {
  return (table, life) => {
    const wasThere = table.touch(id, ttlMs ?? life.ttlMs, ttlMs === undefined);
    if (wasThere === busy) return busy;
    if (wasThere) return { ok: true, value: undefined };
    const found = table.get(id);
    if (found === revoked) return gone;
    // If the session was created meanwhile, the touch is retried.
    return found === undefined ? unknown : busy;
  };
}

/** @returns whether there was a session. */
export function deleteSession(id: string): SessionCall<boolean> {
  return (table) => {
    const existed = table.delete(id);
    return existed === busy ? busy : { ok: true, value: existed };
  };
}

/** Refusal: INVALID_ARGUMENT. */
export function listSessions(which: SessionsToList): SessionCall<SessionsPage> {
  return (table, life) => {
    if (!/^\d{1,15}$/.test(which.cursor ?? "0")) return wrongCursor;
    const page = listTable(table, life, which);
    return page === busy ? busy : { ok: true, value: page };
  };
}

/** Refusals: REVOCATIONS_FULL. */
export function revokeSessions(which: SessionsToRevoke): SessionCall<RevokedSessions> {
  return (table, { maxAgeMs }) => {
    const revokedAtMs = revokeInTable(table, which, maxAgeMs);
    if (revokedAtMs === busy) return busy;
    return revokedAtMs === full
      ? refusal("REVOCATIONS_FULL", "The table has no room for another revocation.")
      : { ok: true, value: { revokedAtMs } };
  };
}
