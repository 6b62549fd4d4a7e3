/** The session operations of the API, as calls on a table that is not shared. */
import { type Result, refusal } from "../../refusals/refusal.ts";
import {
  versionConflict,
  revokedId,
  revokedSession as gone,
  unknownSession as unknown,
  invalidCursor,
} from "../service/session-refusals.ts";
import { listTable, revokeInTable } from "./listed-sessions.ts";
import type {
  RevokedSessions,
  SessionsPage,
  SessionsToList,
  SessionsToRevoke,
  SessionToWrite,
  SessionView,
} from "../service/session-values.ts";
import {
  anyStamp,
  busy,
  conflict,
  full,
  formatHex64,
  resolveLifetime,
  noStamp,
  revoked,
  type SessionLifetime,
  type Stamp,
  parseHex64,
} from "../table/index.ts";
import type { SharedTable } from "../shm/index.ts";

/** An operation on a table. If it returns `busy`, it had no effect and may be retried. */
export type SessionCall<T> = (
  table: SharedTable,
  lifetime: SessionLifetime,
) => Result<T> | typeof busy;

/** Refusals: UNKNOWN_SESSION, SESSION_REVOKED. */
export function readSession(id: string): SessionCall<SessionView> {
  return (table) => {
    const value = table.get(id);
    if (value === busy) return busy;
    if (value === revoked) return gone;
    if (value === undefined) return unknown;
    const version = formatHex64(table.readVersion);
    return { ok: true, value: { value, version, ttlMs: table.readTtlMs, source: "front" } };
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
  const { value, tags, inherits } = session;
  const expected = expectedStamp(session.expected);
  return (table, lifetime) => {
    const written = table.set(id, {
      ...resolveLifetime(session, lifetime),
      value,
      tags,
      inherits,
      expected,
    });
    switch (written) {
      case busy:
        return busy;
      case conflict:
        return versionConflict;
      case revoked:
        return revokedId;
      default:
        return { ok: true, value: { version: formatHex64(written), created: table.isNew } };
    }
  };
}

/** Converts the condition of a write to the form that tables and primaries use. */
export function expectedStamp(expected: SessionToWrite["expected"]): Stamp | undefined {
  if (expected === undefined) return undefined;
  if (expected === "none") return noStamp;
  return expected === "any" ? anyStamp : parseHex64(expected);
}

/** Refusals: UNKNOWN_SESSION, SESSION_REVOKED. */
export function touchSession(id: string, ttlMs: number | undefined): SessionCall<void> {
  return (table, lifetime) => {
    const existed = table.touch(id, ttlMs, lifetime);
    if (existed === busy) return busy;
    if (existed) return { ok: true, value: undefined };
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
  return (table, lifetime) => {
    if (!/^\d{1,15}$/.test(which.cursor ?? "0")) return invalidCursor;
    const page = listTable(table, lifetime, which);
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
