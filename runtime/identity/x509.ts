/**
 * Helpers for issuing certificates: the library, P-256 keys, serial numbers and dates.
 *
 * Node can verify certificates but not create them, so `@peculiar/x509` does that, on WebCrypto. It
 * is loaded lazily: a sidecar that gets its certificates from elsewhere never loads it.
 */
import { randomBytes, webcrypto } from "node:crypto";
import type * as X509Library from "@peculiar/x509";
import { RuntimeError } from "../runtime-error.ts";
import { errorMessage } from "../error-message.ts";

/** A certificate and its private key, both PEM with a final newline. */
export interface IssuedCertificate {
  readonly certificatePem: string;
  /** PKCS #8. Written to disk only with mode 0600, never logged. */
  readonly privateKeyPem: string;
}

/** The validity period of a certificate. */
export interface Validity {
  /**
   * Wall clock, ms since 1970. The certificate is backdated by 5 minutes to allow for clock skew.
   */
  readonly nowMs: number;
  /** 1 minute to 10 years. */
  readonly validForMs: number;
}

const minuteMs = 60_000;
const tenYearsMs = 3_653 * 24 * 60 * minuteMs;
const clockToleranceMs = 5 * minuteMs;

/** P-256 keys, ECDSA with SHA-256. */
export const keyAlgorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };

export type X509 = typeof X509Library;
let x509: Promise<X509> | undefined;

/** Loads the library once; `reflect-metadata` must come first. */
export async function loadX509(): Promise<X509> {
  x509 ??= import("reflect-metadata")
    .then(() => import("@peculiar/x509"))
    .then((library) => {
      library.cryptoProvider.set(webcrypto);
      return library;
    });
  return x509;
}

/**
 * Parses a CA's certificate and key for signing.
 * @throws {RuntimeError} `CERTIFICATE_MALFORMED`.
 */
export async function readCa(library: X509, ca: IssuedCertificate) {
  try {
    const parsed = new library.X509Certificate(ca.certificatePem);
    const [der] = library.PemConverter.decode(ca.privateKeyPem);
    if (der === undefined) throw new Error("the private key is not in PEM format");
    const signingKey = await webcrypto.subtle.importKey("pkcs8", der, keyAlgorithm, false, [
      "sign",
    ]);
    const keyIdentifier = await library.AuthorityKeyIdentifierExtension.create(parsed.publicKey);
    return { issuer: parsed.subject, keyIdentifier, signingKey };
  } catch (cause) {
    throw new RuntimeError(
      "CERTIFICATE_MALFORMED",
      `not a CA certificate: ${errorMessage(cause)}`,
      {
        cause,
      },
    );
  }
}

/** @throws {RuntimeError} `CERTIFICATE_VALIDITY_INVALID` if `validForMs` is out of range. */
export function validityDates(validity: Validity): { notBefore: Date; notAfter: Date } {
  const { nowMs, validForMs } = validity;
  if (!(validForMs >= minuteMs && validForMs <= tenYearsMs)) {
    throw new RuntimeError(
      "CERTIFICATE_VALIDITY_INVALID",
      `validForMs ${validForMs.toString()} is outside ${minuteMs.toString()} … ` +
        tenYearsMs.toString(),
    );
  }
  return { notBefore: new Date(nowMs - clockToleranceMs), notAfter: new Date(nowMs + validForMs) };
}

/** Generates an exportable key pair. */
export async function generateKeys() {
  return webcrypto.subtle.generateKey(keyAlgorithm, true, ["sign", "verify"]);
}

/**
 * 16 random bytes with the top bit clear, so the number is positive and unique (RFC 5280 §4.1.2.2).
 */
export function serialNumber(): string {
  const bytes = randomBytes(16);
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40;
  return bytes.toString("hex");
}

/** Exports a certificate and its key as PEM. */
export async function exportCertificate(
  certificatePem: string,
  privateKey: webcrypto.CryptoKey,
): Promise<IssuedCertificate> {
  const der = Buffer.from(await webcrypto.subtle.exportKey("pkcs8", privateKey));
  const body = (der.toString("base64").match(/.{1,64}/g) ?? []).join("\n");
  return {
    certificatePem: withFinalNewline(certificatePem),
    privateKeyPem: `-----BEGIN PRIVATE KEY-----\n${body}\n-----END PRIVATE KEY-----\n`,
  };
}

/** The library omits the final newline. If two PEMs are joined without one, the second is lost. */
export function withFinalNewline(pem: string): string {
  return `${pem.trimEnd()}\n`;
}
