/** The identity of a process, from the certificate that a user has given it. */
import { X509Certificate } from "node:crypto";
import { type CertificateName, nameInSubjectAltName } from "./certificate-name.ts";
import { NodeError } from "../node-error.ts";
import { splitCertificates } from "./pem.ts";
import { isOfService } from "../pure/node-id.ts";

export interface PemIdentity {
  readonly name: CertificateName;
  /** The certificates of the CAs, as PEM. */
  readonly authorities: readonly [string, ...string[]];
}

/**
 * @param pems Without `ca`, the certificates after the first are the CAs.
 * @param suffix Completes the node id if the certificate is that of a service.
 * @throws {NodeError} `IDENTITY_INVALID`, with the next step.
 */
export function identityInPem(
  pems: { readonly certificate: string; readonly ca?: string | undefined },
  suffix: string,
  nowEpochMs: number,
): PemIdentity {
  const [leaf = "", ...chain] = splitCertificates(pems.certificate);
  const [ca, ...others] = pems.ca === undefined ? chain : splitCertificates(pems.ca);
  const { subjectAltName = "", validToDate } = parse(leaf);
  if (ca === undefined) {
    throw invalid(
      "there is no certificate authority to check other nodes. Give a `ca`, or a certificate with its chain",
    );
  }
  const name = nameInSubjectAltName(subjectAltName);
  if (name === undefined) {
    throw invalid(
      "the certificate names no node; its SAN needs one URI " +
        "spiffe://CLUSTER/ns/NAMESPACE/node/NODEID, or …/service/NAME. `spillway certs` makes one",
    );
  }
  if (validToDate.getTime() <= nowEpochMs) throw invalid(expiredAt(validToDate.getTime()));
  const nodeId = isOfService(name.nodeId) ? name.nodeId + suffix : name.nodeId;
  return { name: { ...name, nodeId }, authorities: [ca, ...others] };
}

export function expiredAt(notAfterMs: number): string {
  const time = new Date(notAfterMs).toISOString();
  return `the certificate expired at ${time}. Renew it, for example with \`spillway certs\``;
}

function parse(pem: string): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch {
    throw invalid("there is no certificate in PEM. `spillway certs` makes one, as NAME.pem");
  }
}

function invalid(message: string): NodeError {
  return new NodeError("IDENTITY_INVALID", message);
}
