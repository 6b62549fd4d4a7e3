/** What frameworks keep of a session, as far as a store looks into it. */

/** Of a session's cookie, what says how long the session lives. */
export interface SessionCookie {
  /** Ms from each request on; null: it says nothing. */
  originalMaxAge: number | null;
  expires?: Date | null | undefined;
  /** The members that are stored, if the cookie is an object of the framework. */
  toJSON?(): object;
}

/** The members that a program gave its session, and the cookie. */
export interface SessionData {
  cookie: SessionCookie;
}

/** @returns undefined: it is no session, but something that another program wrote. */
export function sessionOf<Data extends SessionData>(value: Buffer): Data | undefined {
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

/** The longest that the SDK takes. Cookies that are to stay for ever say the year 9999. */
const longestMs = 100 * 365 * 24 * 3_600_000;

/** The end that a session's cookie had when a request read it, and when that was, ms since 1970. */
export interface EndRead {
  readonly readMs: number;
  readonly endMs: number | undefined;
}

/**
 * How long a session lives by its cookie, as an option of writing it; none: it does not say.
 * @param read undefined: the session is new.
 */
export function lifeOf(
  { originalMaxAge, expires }: SessionCookie,
  read?: EndRead,
): { readonly ttlMs?: number } {
  const endMs = expires instanceof Date ? expires.getTime() : undefined;
  const isOwnEnd = endMs !== undefined && !isMadeOf(originalMaxAge, endMs, read);
  const ttlMs = isOwnEnd ? endMs - Date.now() : originalMaxAge;
  if (typeof ttlMs !== "number" || !Number.isFinite(ttlMs)) return {};
  // Where the cookie is over, so is the session: in a millisecond.
  return { ttlMs: Math.min(Math.max(ttlMs, 1), longestMs) };
}

/**
 * Whether a date is no program's: frameworks make one of `originalMaxAge` at some time of the
 * request, which may be long ago when the request ends.
 */
function isMadeOf(originalMaxAge: number | null, endMs: number, read?: EndRead): boolean {
  if (read === undefined || !isRolling(originalMaxAge)) return false;
  const madeMs = endMs - originalMaxAge;
  return endMs === read.endMs || (madeMs >= read.readMs && madeMs <= Date.now());
}

/**
 * When a session's cookie ends that was written some time ago: what was written does not know of
 * the touches since.
 * @param ttlMs how long the session lives still.
 */
export function expiresOf({ originalMaxAge, expires }: SessionCookie, ttlMs: number): Date | null {
  if (!expires) return null;
  if (!isRolling(originalMaxAge)) return new Date(expires);
  return new Date(Date.now() + Math.min(originalMaxAge, ttlMs));
}

/** Whether each request moves its end. */
function isRolling(originalMaxAge: number | null): originalMaxAge is number {
  return Number.isFinite(originalMaxAge);
}

/** A session as it was at some time, to see whether a request changed it. */
export interface SeenSession {
  readonly members: string;
  /** Without an end that every request moves. */
  readonly cookie: string;
}

/** What a session is now. */
export function seenOf(session: SessionData): SeenSession {
  const members = JSON.stringify({ ...session, cookie: undefined });
  return { members, cookie: seenCookieOf(session.cookie) };
}

/** The `cookie` of a `SeenSession`. */
export function seenCookieOf(cookie: SessionCookie): string {
  const { originalMaxAge, expires } = cookie;
  const hasOwnEnd = !isRolling(originalMaxAge);
  return JSON.stringify({
    ...(typeof cookie.toJSON === "function" ? cookie.toJSON() : cookie),
    // In whole seconds: express-session loses a millisecond of it now and then.
    originalMaxAge: hasOwnEnd ? originalMaxAge : Math.round(originalMaxAge / 1_000),
    // No end has many forms: false, null, or no such member.
    expires: hasOwnEnd && expires ? expires : undefined,
    originalExpires: undefined,
  });
}
