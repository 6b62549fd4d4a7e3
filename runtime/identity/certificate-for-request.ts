/** Issues certificates for signing requests (CSRs), and for servers that are not peers. */
import { createPublicKey, webcrypto } from "node:crypto";
import { leafSubject } from "./certificate-name.ts";
import { leafExtensions, type LeafRequest } from "./certificate.ts";
import { RuntimeError } from "../runtime-error.ts";
import {
  withFinalNewline,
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

/** The size limit of a CSR. One for a P-256 key has 190 bytes. */
export const maxCertificateRequestBytes = 4_096;

/**
 * Issues a node's leaf certificate for the key in its CSR. The issuer decides the name and roles:
 * the subject and attributes of the CSR are ignored. Takes 3–5 ms, mostly in WebCrypto's threads.
 * @param ca from `createCa`.
 * @param requestDer an untrusted CertificationRequest (PKCS #10, RFC 2986) for a P-256 key.
 * @returns the leaf as PEM, with a final newline.
 * @throws {RuntimeError} `CERTIFICATE_REQUEST_INVALID` for a bad CSR; otherwise like `issueLeaf`.
 */
export async function issueForRequest(
  ca: IssuedCertificate,
  requestDer: Uint8Array,
  leaf: LeafRequest,
): Promise<string> {
  const dates = validityDates(leaf);
  const library = await loadX509();
  const publicKey = await verifiedPublicKey(library, requestDer);
  const extensions = await leafExtensions(library, leaf, publicKey);
  const { issuer, keyIdentifier, signingKey } = await readCa(library, ca);
  const certificate = await library.X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject: leafSubject,
    issuer,
    ...dates,
    signingAlgorithm: keyAlgorithm,
    publicKey,
    signingKey,
    extensions: [...extensions, keyIdentifier],
  });
  return withFinalNewline(certificate.toString("pem"));
}

/** The certificate of a server that sidecars dial but that is not their peer. */
export interface ServerRequest extends Validity {
  /** The names that a client may verify. At least one. */
  readonly dnsNames: readonly string[];
}

/**
 * Issues a server certificate. It has DNS names and no `spiffe:` URI, so server and node
 * certificates cannot be mistaken for each other.
 * @throws {RuntimeError} `CERTIFICATE_NAME_INVALID` without a name; otherwise like `issueLeaf`.
 */
export async function issueServer(
  ca: IssuedCertificate,
  request: ServerRequest,
): Promise<IssuedCertificate> {
  if (request.dnsNames.length === 0) {
    throw new RuntimeError("CERTIFICATE_NAME_INVALID", "dnsNames is empty; give one or more");
  }
  const dates = validityDates(request);
  const library = await loadX509();
  const keys = await generateKeys();
  const { issuer, keyIdentifier, signingKey } = await readCa(library, ca);
  const certificate = await library.X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject: leafSubject,
    issuer,
    ...dates,
    signingAlgorithm: keyAlgorithm,
    publicKey: keys.publicKey,
    signingKey,
    extensions: [
      new library.BasicConstraintsExtension(false, undefined, true),
      new library.KeyUsagesExtension(library.KeyUsageFlags.digitalSignature, true),
      new library.ExtendedKeyUsageExtension([library.ExtendedKeyUsage.serverAuth]),
      new library.SubjectAlternativeNameExtension(
        request.dnsNames.map((value) => ({ type: "dns" as const, value })),
      ),
      await library.SubjectKeyIdentifierExtension.create(keys.publicKey),
      keyIdentifier,
    ],
  });
  return exportCertificate(certificate.toString("pem"), keys.privateKey);
}

async function verifiedPublicKey(
  library: X509,
  requestDer: Uint8Array,
): Promise<webcrypto.CryptoKey> {
  if (requestDer.length === 0 || requestDer.length > maxCertificateRequestBytes) {
    throw invalid(
      `${requestDer.length.toString()} bytes, allowed are 1 … ${maxCertificateRequestBytes.toString()}`,
    );
  }
  try {
    const request = new library.Pkcs10CertificateRequest(Uint8Array.from(requestDer));
    const spki = Buffer.from(request.publicKey.rawData);
    const { namedCurve } =
      createPublicKey({ key: spki, format: "der", type: "spki" }).asymmetricKeyDetails ?? {};
    // OpenSSL's name of P-256.
    if (namedCurve !== "prime256v1") throw new Error("its key is not on P-256");
    if (!(await request.verify())) throw new Error("its signature is invalid");
    return await webcrypto.subtle.importKey("spki", spki, keyAlgorithm, true, ["verify"]);
  } catch (cause) {
    throw invalid(errorMessage(cause), { cause });
  }
}

function invalid(reason: string, options?: ErrorOptions): RuntimeError {
  return new RuntimeError(
    "CERTIFICATE_REQUEST_INVALID",
    `not a certificate request (PKCS #10 over P-256): ${reason}`,
    options,
  );
}
