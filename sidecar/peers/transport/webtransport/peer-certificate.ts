import type { PeerCertificate } from "node:tls";
import { nameInSubjectAltName } from "../../../../runtime/identity/certificate-name.ts";
import { realWallClock } from "../../../../runtime/clock.ts";
import { certifiedName } from "../../../../runtime/pure/node-id.ts";
import type { CertificateIdentity } from "../raw-connection.ts";
import { type Credentials, plainFingerprint } from "./credentials.ts";

/**
 * Reads the identity from a certificate.
 * @param certificate The result of `getPeerCertificate()`. Call that only once: on the dialling
 *   side, Node returns something else the second time.
 * @returns undefined if there is no certificate, or if it names no node.
 */
export function identityOf(certificate: PeerCertificate): CertificateIdentity | undefined {
  // Without a certificate Node returns an empty object, despite its type.
  const { subjectaltname, fingerprint256 }: Partial<PeerCertificate> = certificate;
  if (subjectaltname === undefined || fingerprint256 === undefined) return undefined;
  const name = nameInSubjectAltName(subjectaltname);
  return name && { ...name, fingerprint: plainFingerprint(fingerprint256) };
}

/** @returns `RawConnection.certificateTtlMs` for a connection that was made just now. */
export function commonTtlMs(own: Credentials, peer: PeerCertificate): number {
  if (own.noCa) return Infinity;
  return Math.min(own.notAfterMs, Date.parse(peer.valid_to)) - realWallClock.nowEpochMs();
}

/** Whether the peer presented a certificate. */
export function hasCertificate(certificate: PeerCertificate): boolean {
  return Object.keys(certificate).length > 0;
}

/**
 * Compares the peer's cluster and namespace with ours, and its id with the node that was dialled.
 * @returns a sentence that says what differs, or undefined if nothing does.
 */
export function identityMismatch(
  peer: CertificateIdentity | undefined,
  own: CertificateIdentity,
  dialledNodeId?: string,
): string | undefined {
  if (peer === undefined) return "the peer's certificate names no node (SAN URI spiffe://…)";
  if (peer.clusterId !== own.clusterId) {
    return `the peer is in cluster ${peer.clusterId}, but this node is in ${own.clusterId}`;
  }
  if (peer.namespace !== own.namespace) {
    return `the peer is in namespace ${peer.namespace}, but this node is in ${own.namespace}`;
  }
  if (dialledNodeId !== undefined && peer.nodeId !== certifiedName(dialledNodeId)) {
    return `node ${dialledNodeId} was dialled, but ${peer.nodeId} answered`;
  }
  return undefined;
}
