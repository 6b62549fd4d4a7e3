/**
 * The expiry that a ServiceAccount token claims, so that a sidecar can present a new token in time.
 * The signature is not checked: the API server validates tokens.
 * @returns ms since 1970, or undefined if the token is not a JWT or has no `exp` (RFC 7519 §4.1.4).
 */
export function tokenExpiryMs(token: string): number | undefined {
  const [, payload] = token.split(".");
  if (payload === undefined) return undefined;
  let claims: unknown;
  try {
    claims = JSON.parse(Buffer.from(payload, "base64url").toString("utf8"));
  } catch {
    // Not a JWT. The token may still be valid, but its expiry is unknown.
    return undefined;
  }
  if (typeof claims !== "object" || claims === null || !("exp" in claims)) return undefined;
  const { exp } = claims;
  return typeof exp === "number" && Number.isFinite(exp) ? exp * 1_000 : undefined;
}
