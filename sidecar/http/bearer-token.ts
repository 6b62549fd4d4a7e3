import { createHash, timingSafeEqual } from "node:crypto";

/**
 * Checks a bearer token (RFC 6750 §2.1) in constant time.
 * @param header the value of `Authorization`.
 */
export function hasBearerToken(header: string | undefined, token: string): boolean {
  const [scheme = "", given = ""] = (header ?? "").split(" ", 2);
  const [digest, expected] = [given, token].map((it) => createHash("sha256").update(it).digest());
  if (digest === undefined || expected === undefined) return false;
  return scheme.toLowerCase() === "bearer" && timingSafeEqual(digest, expected);
}
