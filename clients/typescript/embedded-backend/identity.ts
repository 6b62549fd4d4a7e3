import { createHash, X509Certificate } from "node:crypto";
import type { CertificateName } from "../../../runtime/identity/certificate-name.ts";
import { errorMessage } from "../../../runtime/error-message.ts";
import { identityInPem, type PemIdentity } from "../../../runtime/identity/pem-identity.ts";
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
  const { name, authorities } = certified(credentials, randomId().slice(0, 8));
  return {
    name: { ...name, clusterId: clusterIdOf(credentials, name) },
    ca: authorities.join(""),
    clusterKey: clusterKeyOf(credentials.clusterKey, authorities[0]),
  };
}

function certified(credentials: Credentials, suffix: string): PemIdentity {
  try {
    return identityInPem(credentials, suffix, Date.now());
  } catch (cause) {
    throw new SdkError("INVALID_OPTION", `setCredentials: ${errorMessage(cause)}.`, { cause });
  }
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
