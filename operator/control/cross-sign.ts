import {
  withFinalNewline,
  type IssuedCertificate,
  keyAlgorithm,
  loadX509,
  readCa,
  serialNumber,
  type Validity,
  validityDates,
} from "../../runtime/x509.ts";

/**
 * Cross-signs the CA certificate `present` with the CA `former`, so that clients that trust only
 * `former` accept leaves of `present`. The result follows the leaf in the certificate chain.
 *
 * Both CAs must belong to the same cluster. A CA may only sign leaves (path length 0), but an
 * intermediate with the same name as its issuer does not count toward the path length (RFC 5280,
 * 4.2.1.9). Source: "new with old" in RFC 4210, 4.4.
 * @throws {RuntimeError} `CERTIFICATE_MALFORMED`, `CERTIFICATE_VALIDITY_INVALID`.
 */
export async function crossSign(
  present: string,
  former: IssuedCertificate,
  validity: Validity,
): Promise<string> {
  const dates = validityDates(validity);
  const library = await loadX509();
  const { subject, publicKey } = new library.X509Certificate(present);
  const { issuer, keyIdentifier, signingKey } = await readCa(library, former);
  const usage = library.KeyUsageFlags.keyCertSign;
  const certificate = await library.X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject,
    issuer,
    ...dates,
    signingAlgorithm: keyAlgorithm,
    publicKey,
    signingKey,
    extensions: [
      new library.BasicConstraintsExtension(true, 0, true),
      new library.KeyUsagesExtension(usage, true),
      await library.SubjectKeyIdentifierExtension.create(publicKey),
      keyIdentifier,
    ],
  });
  return withFinalNewline(certificate.toString("pem"));
}
