/**
 * The state of the CA as it is stored in its Secret, and the schedule of its rotation.
 * `certificate-authority.ts` explains the rotation.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import type { IssuedCertificate } from "../../../runtime/identity/certificate.ts";
import { ControlError } from "../control-error.ts";

export interface CaState {
  /** The CA that signs certificates. */
  readonly current: IssuedCertificate;
  /** The CA that will sign after the overlap. It is already trusted. */
  readonly next?: IssuedCertificate & { readonly sinceMs: number };
  /** The CA that signed before `current`. It is still trusted. */
  readonly previous?: { readonly certificatePem: string; readonly untilMs: number };
  /** 32 bytes in base64, from which the announcement key of each namespace is derived. */
  readonly announcementSecret: string;
}

/** The schedule on which the CA is replaced. */
export interface RotationPolicy {
  /** The validity period of a CA certificate. */
  readonly caLifetimeMs: number;
  /** The age of the current CA at which the next one is created. */
  readonly rotateAfterMs: number;
  /**
   * The time from creating the next CA until it signs. It must be longer than any sidecar may stay
   * disconnected.
   */
  readonly overlapMs: number;
  /**
   * The time from a promotion until the previous CA is dropped. It must be longer than the lifetime
   * of a leaf.
   */
  readonly trustPreviousMs: number;
}

/**
 * A step of the rotation. `replace` is a promotion without the overlap: the current CA is about to
 * expire and no next one is ready.
 */
export type RotationStep = "none" | "prepare" | "promote" | "drop" | "replace";

/** The step that is due now, and when the next one will be. */
export interface RotationPlan {
  readonly step: RotationStep;
  /** Wall-clock time in ms since 1970. */
  readonly nextStepAtMs: number;
}

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

/**
 * A CA is valid for a year and is rotated after eight months. The overlap exceeds the 16 h for
 * which the operator may be unavailable. The previous CA is trusted an hour longer than the 24 h
 * lifetime of a leaf.
 */
export const defaultRotationPolicy: RotationPolicy = {
  caLifetimeMs: 365 * dayMs,
  rotateAfterMs: 240 * dayMs,
  overlapMs: dayMs,
  trustPreviousMs: dayMs + hourMs,
};

/**
 * Decides which step of the rotation is due. Pure.
 * @param nowMs Wall-clock time in ms since 1970.
 */
export function planRotation(state: CaState, policy: RotationPolicy, nowMs: number): RotationPlan {
  const { next, previous } = state;
  const current = validityOf(state.current.certificatePem);
  const replaceAtMs = current.endMs - policy.trustPreviousMs;
  // One rotation at a time: the next CA waits while leaves of the previous one may be valid.
  const promoteAtMs =
    next === undefined
      ? Infinity
      : Math.max(next.sinceMs + policy.overlapMs, previous?.untilMs ?? -Infinity);
  const prepareAtMs = next === undefined ? current.beginMs + policy.rotateAfterMs : Infinity;
  const dropAtMs = previous?.untilMs ?? Infinity;
  const due: readonly (readonly [RotationStep, number])[] = [
    ["drop", dropAtMs],
    ["promote", promoteAtMs],
    ["replace", replaceAtMs],
    ["prepare", prepareAtMs],
  ];
  const [step] = due.find(([, atMs]) => atMs <= nowMs) ?? ["none"];
  const nextStepAtMs = Math.min(...due.map(([, atMs]) => atMs).filter((atMs) => atMs > nowMs));
  return { step, nextStepAtMs };
}

/** The trust bundle as PEM. The signing CA comes first. */
export function bundleOf({ current, next, previous }: CaState): string {
  const all = [current.certificatePem, next?.certificatePem, previous?.certificatePem];
  return all.filter((pem) => pem !== undefined).join("");
}

/** Encodes the state as the data of the Secret. */
export function encodeCaState(state: CaState): Record<string, string> {
  const { current, next, previous } = state;
  return {
    "current.crt": current.certificatePem,
    "current.key": current.privateKeyPem,
    ...(next === undefined
      ? {}
      : {
          "next.crt": next.certificatePem,
          "next.key": next.privateKeyPem,
          "next.since": new Date(next.sinceMs).toISOString(),
        }),
    ...(previous === undefined
      ? {}
      : {
          "previous.crt": previous.certificatePem,
          "previous.until": new Date(previous.untilMs).toISOString(),
        }),
    "announcement.key": state.announcementSecret,
  };
}

/**
 * Decodes and validates the data of the Secret.
 * @throws {ControlError} `AUTHORITY_MALFORMED`. The message names the key of the data, never its
 *   value.
 */
export function decodeCaState(data: Readonly<Record<string, string>>): CaState {
  const current = readKeyPair(data, "current");
  const next =
    data["next.crt"] === undefined
      ? {}
      : { next: { ...readKeyPair(data, "next"), sinceMs: readTime(data, "next.since") } };
  const previous =
    data["previous.crt"] === undefined
      ? {}
      : {
          previous: {
            certificatePem: readPem(data, "previous.crt"),
            untilMs: readTime(data, "previous.until"),
          },
        };
  const announcementSecret = data["announcement.key"] ?? "";
  if (Buffer.from(announcementSecret, "base64").length !== 32) {
    throw malformed("announcement.key", "is not 32 bytes in base64");
  }
  return { current, ...next, ...previous, announcementSecret };
}

/** The validity period of a certificate, in ms since 1970. */
export function validityOf(certificatePem: string): { beginMs: number; endMs: number } {
  const certificate = new X509Certificate(certificatePem);
  return {
    beginMs: certificate.validFromDate.getTime(),
    endMs: certificate.validToDate.getTime(),
  };
}

/**
 * Reads a CA certificate and its key. Running operators adopt whatever the Secret holds and pass it
 * on to every sidecar, so a half-edited pair or a certificate that cannot sign must be rejected
 * here.
 */
function readKeyPair(data: Readonly<Record<string, string>>, name: string): IssuedCertificate {
  const certificatePem = readPem(data, `${name}.crt`);
  const privateKeyPem = readPem(data, `${name}.key`);
  const certificate = new X509Certificate(certificatePem);
  if (!certificate.ca) throw malformed(`${name}.crt`, "is not a certificate of an authority");
  let isPair = false;
  try {
    isPair = certificate.checkPrivateKey(createPrivateKey(privateKeyPem));
  } catch (cause) {
    throw malformed(`${name}.key`, "can't be read", { cause });
  }
  if (!isPair) throw malformed(`${name}.key`, `is not the key of ${name}.crt`);
  return { certificatePem, privateKeyPem };
}

function readPem(data: Readonly<Record<string, string>>, key: string): string {
  const text = data[key];
  if (text === undefined) throw malformed(key, "is missing");
  const kind = key.endsWith(".crt") ? "CERTIFICATE" : "PRIVATE KEY";
  if (!text.startsWith(`-----BEGIN ${kind}-----\n`))
    throw malformed(key, `is not a ${kind} in PEM format`);
  if (kind === "CERTIFICATE") {
    try {
      validityOf(text);
    } catch (cause) {
      throw malformed(key, "is not a certificate", { cause });
    }
  }
  return text.endsWith("\n") ? text : `${text}\n`;
}

function readTime(data: Readonly<Record<string, string>>, key: string): number {
  const atMs = Date.parse(data[key] ?? "");
  if (Number.isNaN(atMs)) throw malformed(key, "is not a time");
  return atMs;
}

function malformed(key: string, what: string, options?: ErrorOptions): ControlError {
  return new ControlError(
    "AUTHORITY_MALFORMED",
    `The Secret of the certificate authority cannot be used: data["${key}"] ${what}. Restore ` +
      "the Secret from a backup, or delete it. If an operator is the leader, it writes the " +
      "Secret again. Otherwise a new authority is created, and you must replace every pod with " +
      "a sidecar.",
    options,
  );
}
