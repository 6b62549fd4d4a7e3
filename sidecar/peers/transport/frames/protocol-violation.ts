import type { CloseCode } from "./close-code.ts";

/** Why the peer's data closes the connection. It is expected, so it is returned and not thrown. */
export interface ProtocolViolation {
  readonly code: CloseCode;
  /** A human-readable sentence: what was refused, the value and the limit. */
  readonly reason: string;
}

/** The peer sent bytes that no correct node of this version sends. */
export function malformed(reason: string): ProtocolViolation {
  return { code: "MALFORMED", reason };
}

export function limitExceeded(reason: string): ProtocolViolation {
  return { code: "LIMIT_EXCEEDED", reason };
}
