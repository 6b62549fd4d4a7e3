import type { SessionCloseCode } from "./close-code.ts";

/** Why the peer's data closes the connection. It is expected, so it is returned and not thrown. */
export interface WireBreach {
  readonly code: SessionCloseCode;
  /** A human-readable sentence: what was refused, the value and the limit. */
  readonly reason: string;
}

/** The peer sent bytes that no correct node of this version sends. */
export function malformed(reason: string): WireBreach {
  return { code: "MALFORMED", reason };
}

export function limitExceeded(reason: string): WireBreach {
  return { code: "LIMIT_EXCEEDED", reason };
}
