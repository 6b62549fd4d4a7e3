import { constants, X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { createSecureContext, type SecureContextOptions } from "node:tls";
import {
  type CertificateName,
  nameInSubjectAltName,
} from "../../../../runtime/identity/certificate-name.ts";
import { selfSigned } from "../../../../runtime/identity/certificate.ts";
import { splitCertificates } from "../../../../runtime/identity/pem.ts";
import type { CertificateIdentity } from "../raw-connection.ts";
import { TransportError } from "../transport-error.ts";
import { errorMessage } from "../../../../runtime/error-message.ts";

/** A PEM string, or the file that contains it. */
export type PemSource = { readonly pem: string } | { readonly file: string };

/** The certificate of this node, and the CAs that it trusts. */
export interface CredentialOptions {
  /** The leaf certificate, with the SAN URI `spiffe://CLUSTER/ns/NAMESPACE/node/NODEID`. */
  readonly certificate: PemSource;
  /** The private key of the leaf certificate. */
  readonly privateKey: PemSource;
  /** One or more CAs that peers are verified against. Ignored with `noCa`. */
  readonly authorities: readonly PemSource[];
  /**
   * For development: certificates are not verified. The connection is still encrypted and names are
   * still compared, but nothing proves them. @default false
   */
  readonly noCa?: boolean;
}

/** Credentials that have been read and validated. */
export interface Credentials {
  readonly identity: CertificateIdentity;
  readonly noCa: boolean;
  /** When the leaf certificate expires, in Unix time. */
  readonly notAfterMs: number;
  /** The TLS 1.3 options for both dialling and listening. */
  readonly secureContext: Readonly<
    Pick<SecureContextOptions, "ca" | "cert" | "key" | "minVersion" | "ciphers" | "secureOptions">
  >;
}

/** The TLS 1.3 suites. AES-128 comes first: it takes 5 % less CPU time with messages of 4 KiB. */
const ciphers = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";

/**
 * Reads credentials. Checks that the key matches the certificate, that the certificate names a
 * node, and that there is a CA.
 * @throws {TransportError} `BAD_CREDENTIALS` with the part that is wrong.
 */
export async function readCredentials(options: CredentialOptions): Promise<Credentials> {
  const noCa = options.noCa === true;
  const cert = await readPem(options.certificate, "certificate");
  const key = await readPem(options.privateKey, "private key");
  const pems = noCa
    ? []
    : await Promise.all(options.authorities.map((source) => readPem(source, "authority")));
  const authorities = pems.flatMap(splitCertificates);
  if (!noCa && authorities.length === 0) {
    throw new TransportError(
      "BAD_CREDENTIALS",
      "the PEM of the certificate authority has no certificate",
    );
  }
  const leaf = parseLeaf(cert);
  const name = nameInSubjectAltName(leaf.subjectAltName ?? "");
  if (name === undefined) {
    throw new TransportError(
      "BAD_CREDENTIALS",
      "the certificate's SAN must have exactly one spiffe://CLUSTER/ns/NAMESPACE/node/NODEID",
    );
  }
  const secureContext = {
    cert,
    key,
    ...(noCa ? {} : { ca: authorities }),
    minVersion: "TLSv1.3",
    ciphers,
    // A resumed TLS session would skip the expiry check of the peer's certificate.
    secureOptions: constants.SSL_OP_NO_TICKET,
  } as const;
  try {
    createSecureContext(secureContext);
  } catch (cause) {
    throw new TransportError(
      "BAD_CREDENTIALS",
      `certificate, key and authorities cannot be used together: ${sentence(cause)}`,
      { cause },
    );
  }
  return {
    identity: { ...name, fingerprint: plainFingerprint(leaf.fingerprint256) },
    noCa,
    notAfterMs: leaf.validToDate.getTime(),
    secureContext,
  };
}

/**
 * Creates self-signed credentials for development. This loads the certificate library.
 * @param nowMs Unix time. The certificate is valid for 30 days from then.
 * @throws {RuntimeError} `CERTIFICATE_NAME_INVALID`.
 */
export async function selfSignedCredentials(
  name: CertificateName,
  nowMs: number,
): Promise<CredentialOptions> {
  const leaf = await selfSigned({ name, nowMs, validForMs: 30 * 24 * 3_600_000 });
  return {
    certificate: { pem: leaf.certificatePem },
    privateKey: { pem: leaf.privateKeyPem },
    authorities: [],
    noCa: true,
  };
}

/** Converts `AB:CD…` to lower-case hex without colons. */
export function plainFingerprint(fingerprint256: string): string {
  return fingerprint256.replaceAll(":", "").toLowerCase();
}

function parseLeaf(cert: string): X509Certificate {
  try {
    return new X509Certificate(cert);
  } catch (cause) {
    throw new TransportError("BAD_CREDENTIALS", `the certificate is not PEM: ${sentence(cause)}`, {
      cause,
    });
  }
}

async function readPem(source: PemSource, what: string): Promise<string> {
  if ("pem" in source) return source.pem;
  try {
    return await readFile(source.file, "utf8");
  } catch (cause) {
    throw new TransportError("BAD_CREDENTIALS", `${what}: ${sentence(cause)}`, { cause });
  }
}

function sentence(cause: unknown): string {
  return errorMessage(cause);
}
