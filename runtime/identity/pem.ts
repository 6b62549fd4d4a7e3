/**
 * Splits a PEM bundle into its certificates. Given a bundle, Node silently ignores everything after
 * a missing newline.
 * @returns one PEM string for each certificate, with a final newline.
 */
export function splitCertificates(pem: string): string[] {
  const blocks = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;
  return [...pem.matchAll(blocks)].map(([block]) => `${block}\n`);
}
