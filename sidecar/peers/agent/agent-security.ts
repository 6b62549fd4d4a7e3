/** Mutual TLS between a sidecar and its discovery agent. */
import { CodedError } from "../../../runtime/pure/coded-error.ts";
import { constants } from "node:crypto";
import { createSecureContext, type SecureContextOptions, type TLSSocket } from "node:tls";
import {
  type CertificateName,
  nameInSubjectAltName,
} from "../../../runtime/identity/certificate-name.ts";
import { realWallClock, type Timers } from "../../../runtime/index.ts";
import { errorMessage } from "../../../runtime/error-message.ts";

/**
 * - `CREDENTIALS_INVALID`: the certificate, key and CAs cannot be used together.
 * - `LISTEN_FAILED`: the port cannot be bound.
 */
export type AgentErrorCode = "CREDENTIALS_INVALID" | "LISTEN_FAILED";

export class AgentError extends CodedError<AgentErrorCode> {}

/** The certificate, key and CAs of one side, and its cluster. */
export interface AgentSecurity {
  /** Both sides must belong to this cluster. */
  readonly clusterId: string;
  /** PEM strings. The key is a secret. */
  readonly secureContext: Readonly<Pick<SecureContextOptions, "ca" | "cert" | "key">>;
}

/** The TLS options for either side. */
export function tlsOptionsOf({ secureContext }: AgentSecurity) {
  const { ca, cert, key } = secureContext;
  return {
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
    minVersion: "TLSv1.3",
    // A resumed TLS session would skip the expiry check of the sidecar's certificate.
    secureOptions: constants.SSL_OP_NO_TICKET,
  } as const;
}

/**
 * Checks that the credentials fit together and include a CA. Without one, Node would trust the
 * public CAs.
 * @throws {AgentError} `CREDENTIALS_INVALID`.
 */
export function checkSecurity(security: AgentSecurity): void {
  const { ca } = security.secureContext;
  if (ca === undefined || ca.length === 0) {
    throw new AgentError("CREDENTIALS_INVALID", "there is no CA to verify the peer with");
  }
  try {
    createSecureContext(tlsOptionsOf(security));
  } catch (cause) {
    const reason = errorMessage(cause);
    const message = `certificate, key and authorities cannot be used together: ${reason}`;
    throw new AgentError("CREDENTIALS_INVALID", message, { cause });
  }
}

/** The identity of the other side. */
export interface AgentPeer extends CertificateName {
  /** When its certificate expires, in Unix time. */
  readonly notAfterMs: number;
}

/** @returns the identity of the other side, or undefined if its certificate names no node. */
export function peerOf(socket: TLSSocket): AgentPeer | undefined {
  // Despite its type, Node returns an empty object without a certificate, and null after a reset.
  const certificate: Partial<ReturnType<TLSSocket["getPeerCertificate"]>> | null =
    socket.getPeerCertificate();
  const { subjectaltname, valid_to } = certificate ?? {};
  if (subjectaltname === undefined || valid_to === undefined) return undefined;
  const name = nameInSubjectAltName(subjectaltname);
  return name && { ...name, notAfterMs: Date.parse(valid_to) };
}

/** Calls back when the certificate of the other side expires, unless the socket closes first. */
export function onCertificateExpiry(
  connection: {
    readonly peer: AgentPeer;
    readonly socket: TLSSocket;
    readonly timers: Timers;
  },
  onExpiry: () => void,
): void {
  const { peer, socket, timers } = connection;
  const check = (): void => {
    const leftMs = peer.notAfterMs - realWallClock.nowEpochMs();
    if (leftMs <= 0) onExpiry();
    // Timers shorten very long delays, so check again when the timer fires.
    else cancel = timers.after(leftMs, check);
  };
  let cancel = timers.after(0, check);
  socket.once("close", () => {
    cancel();
  });
}
