/** One authority vouches for another: whoever trusts the first believes what the second signs. */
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
 * The certificate of `present` over again, signed by `former`: goes after a leaf of `present`.
 *
 * Both have to speak for one cluster: an authority may sign leaves only, and the way to a leaf over
 * another authority *of the same name* does not count (RFC 5280, 4.2.1.9).
 * Source: "new with old" of RFC 4210, 4.4.
 * @throws {RuntimeError} `CERTIFICATE_MALFORMED`, `CERTIFICATE_VALIDITY_INVALID`.
 */
export async function vouchFor(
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
