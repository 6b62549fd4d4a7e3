/** The parts of a framework's session that the store interprets. */
import { inspect } from "node:util";
import { isDate } from "node:util/types";
import type { SessionLifetime } from "../../../sidecar/sessions/table/index.ts";
import { SdkError } from "../index.ts";

/** The fields of a session's cookie that determine its lifetime. */
export interface SessionCookie {
  /** The lifetime from each request, in ms. Null if the cookie has none. */
  originalMaxAge: number | null;
  /** A number is in ms since 1970, and a string is a date. False and null mean no expiry. */
  expires?: Date | number | string | false | null | undefined;
  /** Returns the properties to store, if the cookie is an object of the framework. */
  toJSON?(): object;
}

/** A session: the program's own properties, and the cookie. */
export interface SessionData {
  cookie: SessionCookie;
}

/** @returns undefined if the value is not a session, because another program wrote it. */
export function parseSession<Data extends SessionData>(value: Buffer): Data | undefined {
  try {
    const found: unknown = JSON.parse(value.toString("utf8"));
    return isSession<Data>(found) ? found : undefined;
  } catch {
    return undefined;
  }
}

function isSession<Data extends SessionData>(value: unknown): value is Data {
  if (typeof value !== "object" || value === null || !("cookie" in value)) return false;
  return typeof value.cookie === "object" && value.cookie !== null;
}

/** The longest TTL that the SDK accepts. Permanent cookies often expire in the year 9999. */
const maxTtlMs = 100 * 365 * 24 * 3_600_000;

/** When a request read a session, and when its cookie was then due to expire, in ms since 1970. */
export interface ExpiryAtRead {
  readonly readAtMs: number;
  readonly expiresAtMs: number | undefined;
}

/**
 * The write option for the lifetime that a cookie specifies. It is empty if the cookie has none.
 * @param read undefined for a new session.
 * @throws {SdkError} `INVALID_OPTION` if the cookie's expiry is not a time.
 */
export function cookieTtl(
  { originalMaxAge, expires }: SessionCookie,
  read?: ExpiryAtRead,
): { readonly ttlMs?: number } {
  const expiresAtMs = expiryMsOf(expires);
  const isExplicit =
    expiresAtMs !== undefined && !isDerivedExpiry(originalMaxAge, expiresAtMs, read);
  const ttlMs = isExplicit ? expiresAtMs - Date.now() : originalMaxAge;
  if (typeof ttlMs !== "number" || !Number.isFinite(ttlMs)) return {};
  // If the cookie has expired, the session expires in a millisecond.
  return { ttlMs: Math.min(Math.max(ttlMs, 1), maxTtlMs) };
}

/**
 * How long a session must last from now on, and the TTL that it gets. That is a tenth longer, so
 * that most requests need no touch. A fixed expiry needs none anyway.
 * @param ttlMs from `cookieTtl`.
 */
export function ttlRange(
  cookie: SessionCookie,
  ttlMs: number | undefined,
  { ttlMs: defaultTtlMs, maxAgeMs }: SessionLifetime,
): { readonly minMs: number; readonly ttlMs: number } {
  const minMs = ttlMs ?? defaultTtlMs;
  if (hasFixedExpiry(cookie)) return { minMs, ttlMs: minMs };
  // The default maximum age must not yield to the added tenth.
  const limitMs = minMs > maxAgeMs ? maxTtlMs : maxAgeMs;
  return { minMs, ttlMs: Math.min(minMs + Math.floor(minMs / 10), limitMs) };
}

/** Whether the cookie expires at a time that no request moves. */
export function hasFixedExpiry({ originalMaxAge, expires }: SessionCookie): boolean {
  return !isRolling(originalMaxAge) && Boolean(expires);
}

/** An expiry that was ignored could end the record of a sign-out before the cookie that it bars. */
function expiryMsOf(expires: unknown): number | undefined {
  if (expires === undefined || expires === null || expires === false) return undefined;
  const isTime = isDate(expires) || typeof expires === "number" || typeof expires === "string";
  const expiresAtMs = isTime ? new Date(expires).getTime() : Number.NaN;
  if (!Number.isNaN(expiresAtMs)) return expiresAtMs;
  throw new SdkError(
    "INVALID_OPTION",
    `SpillwayStore: \`cookie.expires\` is ${inspect(expires, { depth: -1 })}, which is not a ` +
      "time. Give a Date, a number of ms since 1970 or a date as a string, or null for no expiry.",
  );
}

/**
 * Whether the framework derived this expiry from `originalMaxAge`, rather than the program setting
 * it. Frameworks do so at some point in the request, which may be long before the request ends.
 */
function isDerivedExpiry(
  originalMaxAge: number | null,
  expiresAtMs: number,
  read?: ExpiryAtRead,
): boolean {
  if (read === undefined || !isRolling(originalMaxAge)) return false;
  const derivedAtMs = expiresAtMs - originalMaxAge;
  return (
    expiresAtMs === read.expiresAtMs || (derivedAtMs >= read.readAtMs && derivedAtMs <= Date.now())
  );
}

/**
 * The current expiry of a stored cookie. The stored date does not reflect later touches.
 * @param ttlMs the session's remaining lifetime.
 */
export function currentExpiry(
  { originalMaxAge, expires }: SessionCookie,
  ttlMs: number,
): Date | null {
  if (!expires) return null;
  if (!isRolling(originalMaxAge)) return new Date(expires);
  return new Date(Date.now() + Math.min(originalMaxAge, ttlMs));
}

/** Whether each request extends the cookie's expiry. */
function isRolling(originalMaxAge: number | null): originalMaxAge is number {
  return Number.isFinite(originalMaxAge);
}

/** A snapshot of a session, to detect whether a request has changed it. */
export interface SessionSnapshot {
  readonly members: string;
  /** Omits a rolling expiry, which changes with every request. */
  readonly cookie: string;
}

export function snapshotSession(session: SessionData): SessionSnapshot {
  const members = JSON.stringify({ ...session, cookie: undefined });
  return { members, cookie: snapshotCookie(session.cookie) };
}

/** The `cookie` of a `SessionSnapshot`. */
export function snapshotCookie(cookie: SessionCookie): string {
  const { originalMaxAge, expires } = cookie;
  return JSON.stringify({
    ...(typeof cookie.toJSON === "function" ? cookie.toJSON() : cookie),
    // Rounded to seconds, because express-session sometimes loses a millisecond.
    originalMaxAge: isRolling(originalMaxAge) ? Math.round(originalMaxAge / 1_000) : originalMaxAge,
    // "No expiry" can be false, null or an absent property.
    expires: hasFixedExpiry(cookie) ? expires : undefined,
    originalExpires: undefined,
  });
}
