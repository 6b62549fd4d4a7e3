/**
 * Parses a token's claims before the API server reviews it. Nothing is verified here, and no
 * identity is taken from here. The purpose is to reject locally what the API server would certainly
 * reject. Source: RFC 7519; Kubernetes, "Managing Service Accounts", bound tokens.
 */
import { controlLimits } from "../control-limits.ts";
import { tokenAudience } from "./pod-identity.ts";

/** The unverified claims of a token, or one clause that says why it is rejected. */
export type ParsedToken =
  | {
      readonly ok: true;
      /** The expiry time in ms since 1970. */
      readonly expiresAtMs: number;
      /** The pod that the token claims to be bound to. */
      readonly podUid: string;
    }
  | { readonly ok: false; readonly reason: string };

/**
 * @param token Untrusted input whose length has already been checked.
 * @param nowEpochMs The time in ms since 1970. It may differ from the API server's clock by
 *   `tokenClockToleranceMs`.
 */
export function parseToken(token: string, nowEpochMs: number): ParsedToken {
  const claims = claimsOf(token);
  if (claims === undefined) return refused("it is no JWT");
  const { aud, exp } = claims;
  const audiences: readonly unknown[] = Array.isArray(aud) ? aud : [aud];
  if (!audiences.includes(tokenAudience)) return refused(`its audience is not ${tokenAudience}`);
  if (typeof exp !== "number" || !Number.isFinite(exp)) return refused("it has no expiry time");
  const expiresAtMs = exp * 1_000;
  if (expiresAtMs + controlLimits.tokenClockToleranceMs <= nowEpochMs)
    return refused("it has expired");
  const bound = recordOf(claims["kubernetes.io"]);
  const { uid } = recordOf(bound["pod"]);
  if (!isNonEmptyString(bound["namespace"]) || !isNonEmptyString(uid))
    return refused("it is not bound to a pod");
  return { ok: true, expiresAtMs, podUid: uid };
}

/** Decodes the payload of a JWT: the second of three non-empty parts. */
function claimsOf(token: string): Readonly<Record<string, unknown>> | undefined {
  const parts = token.split(".", 4);
  if (parts.length !== 3 || parts.includes("")) return undefined;
  try {
    const claims: unknown = JSON.parse(Buffer.from(parts[1] ?? "", "base64url").toString("utf8"));
    return typeof claims === "object" && claims !== null ? recordOf(claims) : undefined;
  } catch {
    return undefined;
  }
}

function recordOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null ? { ...value } : {};
}

function isNonEmptyString(value: unknown): value is string {
  return typeof value === "string" && value !== "";
}

function refused(reason: string): ParsedToken {
  return { ok: false, reason };
}
