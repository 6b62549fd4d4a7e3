/**
 * The identity in a node's certificate: one SAN URI, `spiffe://CLUSTER/ns/NAMESPACE/node/NODEID`,
 * or `spiffe://CLUSTER/ns/NAMESPACE/service/NAME` for one that processes share (pure/node-id.ts).
 * Both issuers and verifiers use this file to build and parse it.
 */

/** A node's full name, as its certificate states it. */
export interface CertificateName {
  /** `[-a-z0-9.]{1,63}`. */
  readonly clusterId: string;
  /** `[-a-z0-9]{1,63}`. */
  readonly namespace: string;
  /** `[-A-Za-z0-9.]{1,63}`. For a service, at most 54 of these characters, and then `~`. */
  readonly nodeId: string;
}

/**
 * The subject of every certificate except a CA's. If a certificate has no DNS name, Node treats its
 * common name as a host name, so this is not a valid host name.
 */
export const leafSubject = "CN=spillway certificate";

/** The role in the certificate of a host's discovery agent. */
export const discoveryAgentRole = "discovery-agent";

/**
 * The DNS name that stands for a role, so that TLS itself can verify the role. A node without a
 * role has no DNS name in its certificate and cannot pass that check.
 */
export function serverNameOfRole(role: string): string {
  return `${role}.spillway.dev`;
}

const namePattern = new RegExp(
  "^spiffe://([-a-z0-9.]{1,63})/ns/([-a-z0-9]{1,63})/" +
    "(?:node/([-A-Za-z0-9.]{1,63})|service/([-A-Za-z0-9.]{1,54}))$",
);

/**
 * @returns the SAN URI of a node, or undefined if a part has invalid characters or length. This
 *   prevents one name from being parsed as another.
 */
export function certificateUri(name: CertificateName): string | undefined {
  const { clusterId, namespace, nodeId } = name;
  const subject = nodeId.endsWith("~") ? `service/${nodeId.slice(0, -1)}` : `node/${nodeId}`;
  const uri = `spiffe://${clusterId}/ns/${namespace}/${subject}`;
  return parseCertificateUri(uri) === undefined ? undefined : uri;
}

/** @returns undefined if the URI is not the name of a node. */
export function parseCertificateUri(uri: string): CertificateName | undefined {
  const match = namePattern.exec(uri);
  if (match === null) return undefined;
  const [, clusterId = "", namespace = "", node, service = ""] = match;
  return { clusterId, namespace, nodeId: node ?? `${service}~` };
}

/**
 * Finds the node name in the subject alternative names as Node prints them (`URI:spiffe://…,
 * DNS:…`). There must be exactly one `spiffe:` URI: with two, verifiers could disagree about the
 * identity.
 * @returns undefined if there is none, more than one, or a malformed one.
 */
export function nameInSubjectAltName(subjectAltName: string): CertificateName | undefined {
  // Node quotes an entry that has unusual characters. Ours never have any.
  if (subjectAltName.includes('"')) return undefined;
  const uris = subjectAltName.split(", ").filter((entry) => entry.startsWith("URI:spiffe:"));
  const [only] = uris;
  if (only === undefined || uris.length > 1) return undefined;
  return parseCertificateUri(only.slice("URI:".length));
}
