/** With what each end proves itself, and how it reads who is at the other. */
import { constants } from "node:crypto";
import { createSecureContext, type SecureContextOptions, type TLSSocket } from "node:tls";
import { type CertificateName, nameInSubjectAltName } from "../../../runtime/certificate-name.ts";
import { realWallClock, type Timers } from "../../../runtime/index.ts";
import { AgentError } from "./agent-error.ts";
import { errorMessage } from "../../../runtime/error-message.ts";

/** Certificate, key and authorities of one end, and the cluster that they are of. */
export interface AgentSecurity {
  /** Both ends must be of this cluster. */
  readonly clusterId: string;
  /** PEM texts. The key is a secret. */
  readonly secureContext: Readonly<Pick<SecureContextOptions, "ca" | "cert" | "key">>;
}

/** The options of TLS on either side. */
export function tlsOptionsOf({ secureContext }: AgentSecurity) {
  const { ca, cert, key } = secureContext;
  return {
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
    minVersion: "TLSv1.3",
    // A resumed connection would be taken without a look at the end of the sidecar's certificate.
    secureOptions: constants.SSL_OP_NO_TICKET,
  } as const;
}

/**
 * Checks that the parts fit together and that somebody vouches for the other end: without an
 * authority Node would ask the public ones.
 * @throws {AgentError} `CREDENTIALS_INVALID`.
 */
export function checkSecurity(security: AgentSecurity): void {
  const { ca } = security.secureContext;
  if (ca === undefined || ca.length === 0) {
    throw new AgentError("CREDENTIALS_INVALID", "there is no authority to verify the peer with");
  }
  try {
    createSecureContext(tlsOptionsOf(security));
  } catch (cause) {
    const reason = errorMessage(cause);
    const message = `certificate, key and authorities cannot be used together: ${reason}`;
    throw new AgentError("CREDENTIALS_INVALID", message, { cause });
  }
}

/** Who is at the other end. */
export interface AgentPeer extends CertificateName {
  /** Wall clock, ms since 1970, at which its certificate ends. */
  readonly notAfterMs: number;
}

/** @returns who is at the other end; undefined when its certificate names no node. */
export function peerOf(socket: TLSSocket): AgentPeer | undefined {
  // Without a certificate Node gives an empty object, and null when the connection was reset,
  // whatever its type says.
  const certificate: Partial<ReturnType<TLSSocket["getPeerCertificate"]>> | null =
    socket.getPeerCertificate();
  const { subjectaltname, valid_to } = certificate ?? {};
  if (subjectaltname === undefined || valid_to === undefined) return undefined;
  const name = nameInSubjectAltName(subjectaltname);
  return name && { ...name, notAfterMs: Date.parse(valid_to) };
}

/** Calls back when the certificate of the other end ends, unless the connection ended before. */
export function atCertificateEnd(
  connection: {
    readonly peer: AgentPeer;
    readonly socket: TLSSocket;
    readonly timers: Timers;
  },
  onEnd: () => void,
): void {
  const { peer, socket, timers } = connection;
  const look = (): void => {
    const leftMs = peer.notAfterMs - realWallClock.nowEpochMs();
    if (leftMs <= 0) onEnd();
    // A time that is too long for a timer is shortened by it: then there is another look.
    else cancel = timers.after(leftMs, look);
  };
  let cancel = timers.after(0, look);
  socket.once("close", () => {
    cancel();
  });
}
