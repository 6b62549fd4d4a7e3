/**
 * Issues the certificates with which peers authenticate: a private CA, leaves signed by it, and
 * self-signed leaves for `noCa`.
 */
import { type webcrypto, X509Certificate } from "node:crypto";
import {
  type CertificateName,
  certificateUri,
  leafSubject,
  nameInSubjectAltName,
  serverNameOfRole,
} from "./certificate-name.ts";
import { RuntimeError } from "../runtime-error.ts";
import {
  generateKeys,
  exportCertificate,
  type IssuedCertificate,
  keyAlgorithm,
  loadX509,
  readCa,
  serialNumber,
  type Validity,
  validityDates,
  type X509,
} from "./x509.ts";
import { errorMessage } from "../error-message.ts";

export type { IssuedCertificate, Validity };

export interface CaRequest extends Validity {
  /** Becomes part of the CA's common name. */
  readonly clusterId: string;
}

export interface LeafRequest extends Validity {
  readonly name: CertificateName;
  /** The node's roles besides being a peer: at most 16, each `[a-z][-a-z]{0,31}`. Default: none. */
  readonly roles?: readonly string[];
}

/** The parsed contents of a leaf certificate. */
export interface LeafContent {
  readonly name: CertificateName;
  readonly roles: readonly string[];
  /** Wall clock, ms since 1970. */
  readonly notAfterMs: number;
  /** SHA-256 of the certificate, lower-case hex. */
  readonly fingerprint: string;
}

/**
 * The extension that holds a leaf's roles, as a space-separated UTF8String. An OID under 2.25 needs
 * no registration (ITU-T X.667). The number is "SPIL" in ASCII, because the library cannot encode
 * an arc above 32 bits.
 */
export const rolesExtensionOid = "2.25.1397770572";

const maxRoles = 16;
/** Reserved: the DNS name of this role would be the operator's, `control.spillway.dev`. */
const controlRole = "control";
const rolePattern = /^[a-z][-a-z]{0,31}$/;
const clusterPattern = /^[-a-z0-9.]{1,63}$/;

/**
 * Creates the private CA of a cluster. It may sign only leaves (path length 0).
 * @throws {RuntimeError} `CERTIFICATE_NAME_INVALID`, `CERTIFICATE_VALIDITY_INVALID`.
 */
export async function createCa(request: CaRequest): Promise<IssuedCertificate> {
  if (!clusterPattern.test(request.clusterId)) {
    throw new RuntimeError(
      "CERTIFICATE_NAME_INVALID",
      `clusterId ${JSON.stringify(request.clusterId)} is not [-a-z0-9.]{1,63}`,
    );
  }
  const dates = validityDates(request);
  const library = await loadX509();
  const keys = await generateKeys();
  const certificate = await library.X509CertificateGenerator.createSelfSigned({
    serialNumber: serialNumber(),
    name: `CN=${request.clusterId} spillway authority`,
    ...dates,
    signingAlgorithm: keyAlgorithm,
    keys,
    extensions: [
      new library.BasicConstraintsExtension(true, 0, true),
      new library.KeyUsagesExtension(
        library.KeyUsageFlags.keyCertSign | library.KeyUsageFlags.cRLSign,
        true,
      ),
      await library.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return exportCertificate(certificate.toString("pem"), keys.privateKey);
}

/**
 * Generates a key and issues a leaf certificate for it. Takes 7–10 ms.
 * @param ca from `createCa`.
 * @throws {RuntimeError} if the name, roles, validity or CA are invalid.
 */
export async function issueLeaf(
  ca: IssuedCertificate,
  request: LeafRequest,
): Promise<IssuedCertificate> {
  const dates = validityDates(request);
  const library = await loadX509();
  const keys = await generateKeys();
  const extensions = await leafExtensions(library, request, keys.publicKey);
  const { issuer, keyIdentifier, signingKey } = await readCa(library, ca);
  const certificate = await library.X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject: leafSubject,
    issuer,
    ...dates,
    signingAlgorithm: keyAlgorithm,
    publicKey: keys.publicKey,
    signingKey,
    extensions: [...extensions, keyIdentifier],
  });
  return exportCertificate(certificate.toString("pem"), keys.privateKey);
}

/**
 * Creates a self-signed leaf, which carries a name but proves nothing. For `noCa` in development.
 * @throws {RuntimeError} if the name, roles or validity are invalid.
 */
export async function selfSigned(request: LeafRequest): Promise<IssuedCertificate> {
  const dates = validityDates(request);
  const library = await loadX509();
  const keys = await generateKeys();
  const certificate = await library.X509CertificateGenerator.createSelfSigned({
    serialNumber: serialNumber(),
    name: leafSubject,
    ...dates,
    signingAlgorithm: keyAlgorithm,
    keys,
    extensions: await leafExtensions(library, request, keys.publicKey),
  });
  return exportCertificate(certificate.toString("pem"), keys.privateKey);
}

/**
 * Parses one leaf certificate without verifying its signature.
 * @throws {RuntimeError} `CERTIFICATE_MALFORMED` if it is not the certificate of a node.
 */
export async function readLeaf(certificatePem: string): Promise<LeafContent> {
  const library = await loadX509();
  try {
    const parsed = new X509Certificate(certificatePem);
    const name = nameInSubjectAltName(parsed.subjectAltName ?? "");
    if (name === undefined) throw new Error("its SAN has not exactly one spiffe:// node name");
    const extension = new library.X509Certificate(certificatePem).getExtension(rolesExtensionOid);
    const text = extension === null ? "" : decodeUtf8String(new Uint8Array(extension.value));
    return {
      name,
      roles: text === "" ? [] : text.split(" "),
      notAfterMs: parsed.validToDate.getTime(),
      fingerprint: parsed.fingerprint256.replaceAll(":", "").toLowerCase(),
    };
  } catch (cause) {
    throw new RuntimeError(
      "CERTIFICATE_MALFORMED",
      `not a certificate of a node: ${errorMessage(cause)}`,
      { cause },
    );
  }
}

/**
 * The X.509 extensions of a node's leaf.
 * @throws {RuntimeError} `CERTIFICATE_NAME_INVALID`, `CERTIFICATE_ROLE_INVALID`.
 */
export async function leafExtensions(
  library: X509,
  request: LeafRequest,
  publicKey: webcrypto.CryptoKey,
) {
  const uri = certificateUri(request.name);
  if (uri === undefined) {
    throw new RuntimeError(
      "CERTIFICATE_NAME_INVALID",
      `name ${JSON.stringify(request.name)}: cluster [-a-z0-9.], namespace [-a-z0-9], ` +
        "node [-A-Za-z0-9.], 1 to 63 characters each",
    );
  }
  const roles = request.roles ?? [];
  checkRoles(roles);
  const usage = library.ExtendedKeyUsage;
  const extensions = [
    new library.BasicConstraintsExtension(false, undefined, true),
    new library.KeyUsagesExtension(library.KeyUsageFlags.digitalSignature, true),
    new library.ExtendedKeyUsageExtension([usage.serverAuth, usage.clientAuth]),
    new library.SubjectAlternativeNameExtension([
      { type: "url", value: uri },
      ...roles.map((role) => ({ type: "dns" as const, value: serverNameOfRole(role) })),
    ]),
    await library.SubjectKeyIdentifierExtension.create(publicKey),
  ];
  if (roles.length === 0) return extensions;
  const value = encodeUtf8String(roles.join(" "));
  return [...extensions, new library.Extension(rolesExtensionOid, false, value)];
}

/** @throws {RuntimeError} `CERTIFICATE_ROLE_INVALID`. */
function checkRoles(roles: readonly string[]): void {
  const invalidRole = roles.find((role) => !rolePattern.test(role) || role === controlRole);
  if (invalidRole === undefined && roles.length <= maxRoles) return;
  throw new RuntimeError(
    "CERTIFICATE_ROLE_INVALID",
    `roles: at most ${maxRoles.toString()}, each [a-z][-a-z]{0,31}, none "${controlRole}"; ` +
      (invalidRole === undefined
        ? `got ${roles.length.toString()}`
        : `got ${JSON.stringify(invalidRole)}`),
  );
}

/** Encodes a DER UTF8String. Two length bytes are enough for 16 roles of 33 bytes. */
function encodeUtf8String(text: string): Buffer {
  const bytes = Buffer.from(text, "utf8");
  const length =
    bytes.length < 128 ? [bytes.length] : [0x82, bytes.length >> 8, bytes.length & 0xff];
  return Buffer.concat([Buffer.from([0x0c, ...length]), bytes]);
}

function decodeUtf8String(der: Uint8Array): string {
  const [tag, first = 0, high = 0, low = 0] = der;
  const long = first === 0x82;
  const start = long ? 4 : 2;
  const length = long ? high * 256 + low : first;
  if (tag !== 0x0c || (first >= 128 && !long) || start + length !== der.length) {
    throw new Error("its roles are not a UTF8String");
  }
  return Buffer.from(der.subarray(start)).toString("utf8");
}
