import { createHash, X509Certificate } from "node:crypto";
import { nameInSubjectAltName, type CertificateName } from "../../../runtime/certificate-name.ts";
import { isOfService } from "../../../runtime/pure/node-id.ts";
import type { Credentials } from "../config.ts";
import { SdkError } from "../sdk-error.ts";

/** The name of the embedded node and, with credentials, its CA and cluster key. */
export interface EmbeddedIdentity {
  readonly name: CertificateName;
  /** PEM; absent in the development mode. */
  readonly ca?: string;
  /** The MAC key for announcements, 32 bytes. Absent in the development mode. */
  readonly clusterKey?: Uint8Array;
}

const clusterKeyBytes = 32;

/**
 * Takes the node's name from its certificate. In the development mode it is a random name in the
 * cluster `development`.
 *
 * Without a `clusterKey`, the key for announcements is derived from the first CA certificate. That
 * separates clusters, but anybody who has that certificate can announce. An announced node must
 * still authenticate when it is dialled.
 * @param randomId returns 16 new hex digits at each call.
 * @throws {SdkError} `INVALID_OPTION`.
 */
export function identityOf(
  credentials: Credentials | undefined,
  randomId: () => string,
): EmbeddedIdentity {
  if (credentials === undefined) {
    const nodeId = `sdk-${randomId()}`;
    return { name: { clusterId: "development", namespace: "default", nodeId } };
  }
  const [leaf, ...chain] = certificatesIn(credentials.certificate);
  const caCertificates = credentials.ca === undefined ? chain : certificatesIn(credentials.ca);
  const [ca] = caCertificates;
  if (leaf === undefined || ca === undefined) {
    const message =
      "setCredentials: there is no certificate authority to check other programs. Pass `ca`, or a certificate with its chain.";
    throw new SdkError("INVALID_OPTION", message);
  }
  const { subjectAltName = "", validToDate } = new X509Certificate(leaf);
  const name = nameInSubjectAltName(subjectAltName);
  if (name === undefined) {
    const message =
      "setCredentials: the certificate names no node; its SAN needs one URI " +
      "spiffe://CLUSTER/ns/NAMESPACE/node/NODEID, or …/service/NAME. `spillway certs` makes one.";
    throw new SdkError("INVALID_OPTION", message);
  }
  if (validToDate.getTime() <= Date.now()) {
    const message =
      `setCredentials: the certificate expired at ${validToDate.toISOString()}. Renew it, for ` +
      "example with `spillway certs`";
    throw new SdkError("INVALID_OPTION", message);
  }
  const nodeId = isOfService(name.nodeId) ? name.nodeId + randomId().slice(0, 8) : name.nodeId;
  return {
    name: { ...name, clusterId: clusterIdOf(credentials, name), nodeId },
    ca: caCertificates.join("\n"),
    clusterKey: clusterKeyOf(credentials.clusterKey, ca),
  };
}

/** `clusterId` must match the certificate, because peers check the certificate. */
function clusterIdOf(credentials: Credentials, name: CertificateName): string {
  const { clusterId = name.clusterId } = credentials;
  if (clusterId !== name.clusterId) {
    const message = `setCredentials: clusterId is "${clusterId}", but the certificate has "${name.clusterId}".`;
    throw new SdkError("INVALID_OPTION", message);
  }
  return clusterId;
}

function clusterKeyOf(text: string | undefined, ca: string): Uint8Array {
  if (text === undefined) {
    const { raw } = new X509Certificate(ca);
    return createHash("sha256").update("spillway announcements\n").update(raw).digest();
  }
  const key = Buffer.from(text.trim(), "base64");
  if (key.length !== clusterKeyBytes) {
    const message = `setCredentials: clusterKey has ${key.length} bytes. It must have 32, in base64.`;
    throw new SdkError("INVALID_OPTION", message);
  }
  return key;
}

function certificatesIn(pem: string): readonly string[] {
  return pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
}
