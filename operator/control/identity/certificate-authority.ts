/**
 * The cluster's certificate authority (CA). It signs the certificates of sidecars and of the
 * operator's listeners. It is stored in one Secret that all operator replicas read. Any replica may
 * create a missing Secret at startup; after that only the leader writes it. Every write is a
 * compare-and-swap on the Secret's version, and the loser reloads.
 *
 * Rotation has three steps, so that no sidecar sees a certificate that it does not trust yet:
 * - prepare: a next CA is created and added to the trust bundle. The current one still signs.
 * - promote: after the overlap, in which every sidecar can receive the bundle, the next CA signs.
 *   The old one stays in the bundle as the previous CA, and sidecars are asked to renew.
 * - drop: the previous CA leaves the bundle once all of its leaves have expired.
 *
 * Invariants: only one rotation runs at a time, no leaf outlives the CA that signed it, and the
 * private keys exist only in this object and in the Secret.
 *
 * Failures:
 * - No leader ran for so long that the current CA is about to expire: the step `replace` promotes a
 *   CA without the overlap.
 * - The Secret cannot be read or is malformed: a running operator keeps using the CA in memory.
 * - The Secret is deleted: the leader writes it again from memory (`restore`).
 * - An administrator writes an unrelated CA into the Secret: operators adopt it, and cross-sign it
 *   with the old one so that sidecars can still connect and receive the new bundle.
 */
import { hkdfSync, randomBytes } from "node:crypto";
import { issueForRequest, issueServer } from "../../../runtime/identity/certificate-for-request.ts";
import { createCa, type IssuedCertificate } from "../../../runtime/identity/certificate.ts";
import type { WallClock } from "../../../runtime/index.ts";
import {
  type CaState,
  bundleOf,
  decodeCaState,
  defaultRotationPolicy,
  encodeCaState,
  planRotation,
  type RotationPolicy,
  type RotationStep,
  validityOf,
} from "./ca-state.ts";
import { ControlError } from "../control-error.ts";
import type { NamespaceTrust } from "../config/pod-assignment.ts";
import type { SecretStore } from "../ports.ts";
import {
  withFinalNewline,
  keyAlgorithm,
  loadX509,
  readCa,
  serialNumber,
  type Validity,
  validityDates,
} from "../../../runtime/identity/x509.ts";

export interface CaComponents {
  readonly secrets: SecretStore;
  readonly wallClock: WallClock;
}

export interface CaOptions {
  /** The cluster that the CA issues certificates for, `[-a-z0-9.]{1,63}`. */
  readonly clusterId: string;
  /** The rotation schedule. @default valid for a year, rotated after eight months */
  readonly rotation?: RotationPolicy;
}

/** The pod that a leaf certificate is issued to. */
export interface LeafSubject {
  readonly namespace: string;
  readonly podUid: string;
  readonly roles: readonly string[];
}

export interface IssuedLeaf {
  readonly certificatePem: string;
  readonly validForMs: number;
  readonly renewAfterMs: number;
}

/** The rotation step that was taken, if any. */
export interface RotationResult {
  readonly step: RotationStep;
  /** When the next step is due, in ms since 1970. Infinity if none is scheduled. */
  readonly nextStepAtMs: number;
}

/** The DNS name in the certificate of every control listener, whatever its address. */
export const controlServerName = "control.spillway.dev";

const leafLifetimeMs = 24 * 3_600_000;
/** Two operators that start at the same time both write the Secret. The loser reads it again. */
const maxAttempts = 5;

export class CertificateAuthority {
  readonly #components: CaComponents;
  readonly #clusterId: string;
  readonly #policy: RotationPolicy;
  #state: CaState;
  #version: string;
  /**
   * The CA that signed until an unrelated one was written into the Secret. It is no longer in the
   * bundle. While this process runs, it cross-signs the new CA for sidecars that trust only the old
   * one.
   */
  #replacedCa: IssuedCertificate | undefined;
  /** Whether the Secret was missing at the last call of `restore`. */
  #isMissing = false;

  private constructor(
    components: CaComponents,
    options: CaOptions,
    stored: { readonly state: CaState; readonly version: string },
  ) {
    this.#components = components;
    this.#clusterId = options.clusterId;
    this.#policy = options.rotation ?? defaultRotationPolicy;
    this.#state = stored.state;
    this.#version = stored.version;
  }

  /**
   * Loads the CA from its Secret, or creates one if there is no Secret.
   * @throws {ControlError} `AUTHORITY_MALFORMED`, `AUTHORITY_CONFLICT`. Errors of the store are
   *   rethrown.
   */
  static async open(components: CaComponents, options: CaOptions): Promise<CertificateAuthority> {
    const { secrets, wallClock } = components;
    const policy = options.rotation ?? defaultRotationPolicy;
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      const found = await secrets.read();
      if (found !== undefined) {
        const state = decodeCaState(found.data);
        return new CertificateAuthority(components, options, { state, version: found.version });
      }
      const state: CaState = {
        current: await newCa(options.clusterId, wallClock.nowEpochMs(), policy),
        announcementSecret: randomBytes(32).toString("base64"),
      };
      const written = await secrets.write(encodeCaState(state), undefined);
      if (written !== undefined) {
        return new CertificateAuthority(components, options, { state, version: written.version });
      }
    }
    throw conflict();
  }

  get clusterId(): string {
    return this.#clusterId;
  }

  /** The PEM of all CAs to trust. */
  get bundlePem(): string {
    return bundleOf(this.#state);
  }

  /** The certificate of the signing CA. When it changes, leaves should be renewed. */
  get signerPem(): string {
    return this.#state.current.certificatePem;
  }

  /** When the signing CA expires, in ms since 1970. */
  get signerExpiresAtMs(): number {
    return validityOf(this.#state.current.certificatePem).endMs;
  }

  /**
   * The bundle and the announcement key of a namespace. The key is derived with HKDF-SHA256 (RFC
   * 5869).
   */
  trustOf(namespace: string): NamespaceTrust {
    const secret = Buffer.from(this.#state.announcementSecret, "base64");
    const info = `spillway announcement key\0${namespace}`;
    const announcementKey = new Uint8Array(hkdfSync("sha256", secret, "", info, 32));
    return { bundlePem: this.bundlePem, announcementKey };
  }

  /** The path at which the webhook reviews evictions. Never log it. */
  get evictionPath(): string {
    const secret = Buffer.from(this.#state.announcementSecret, "base64");
    const key = hkdfSync("sha256", secret, "", "spillway eviction path", 16);
    return `/evict/${Buffer.from(key).toString("hex")}`;
  }

  /**
   * Issues a pod's leaf certificate for the public key in its request. Takes 3–5 ms.
   * @throws {RuntimeError} The errors of `issueForRequest`.
   */
  async issue(subject: LeafSubject, requestDer: Uint8Array): Promise<IssuedLeaf> {
    const nowMs = this.#components.wallClock.nowEpochMs();
    const validForMs = this.#validForMs(nowMs);
    const certificatePem = await issueForRequest(this.#state.current, requestDer, {
      name: {
        clusterId: this.#clusterId,
        namespace: subject.namespace,
        nodeId: subject.podUid,
      },
      roles: subject.roles,
      nowMs,
      validForMs,
    });
    return { certificatePem, validForMs, renewAfterMs: Math.floor(validForMs / 3) };
  }

  /**
   * Issues a server certificate for one of the operator's listeners.
   * @param dnsNames The names that clients verify, at least one.
   */
  async issueServer(dnsNames: readonly string[]): Promise<IssuedCertificate> {
    const nowMs = this.#components.wallClock.nowEpochMs();
    const { current } = this.#state;
    const validity = { nowMs, validForMs: this.#validForMs(nowMs) };
    const server = await issueServer(current, { dnsNames, ...validity });
    if (this.#replacedCa === undefined) return server;
    const crossSigned = await crossSign(current.certificatePem, this.#replacedCa, validity);
    return { ...server, certificatePem: `${server.certificatePem}${crossSigned}` };
  }

  /**
   * Reads the Secret again, because the leader may have taken a rotation step or somebody may have
   * written another CA.
   * @returns whether the Secret exists. If it does not, the CA in memory is unchanged.
   * @throws {ControlError} `AUTHORITY_MALFORMED`. The CA in memory stays in use.
   */
  async reload(): Promise<boolean> {
    const found = await this.#components.secrets.read();
    if (found === undefined) return false;
    if (found.version === this.#version) return true;
    const { current } = this.#state;
    this.#state = decodeCaState(found.data);
    this.#version = found.version;
    if (!this.bundlePem.includes(current.certificatePem)) this.#replacedCa = current;
    return true;
  }

  /**
   * Takes the rotation step that is due, if any. Only the leader may call it.
   * @throws {ControlError} `AUTHORITY_CONFLICT` if every attempt loses to another writer. Errors of
   *   the store are rethrown.
   */
  async advanceRotation(): Promise<RotationResult> {
    return this.#rotateWithRetry((nowMs) => planRotation(this.#state, this.#policy, nowMs).step);
  }

  /** Starts a rotation now, unless one is in progress. Only the leader may call it. */
  async rotate(): Promise<RotationResult> {
    return this.#rotateWithRetry(() => (this.#state.next === undefined ? "prepare" : "none"));
  }

  /**
   * Reloads the Secret, and recreates it from memory if it stays deleted. The leader calls this
   * once a minute.
   *
   * Every sidecar trusts this CA, and without the Secret the next operator would create a different
   * one. An administrator who wants that deletes the Secret and then the operator pods
   * (docs/operations/upgrade.md). To leave time for this, the Secret is only recreated when it is
   * missing twice in a row.
   * @returns whether the Secret was recreated.
   * @throws The errors of `reload` and of the store.
   */
  async restore(): Promise<boolean> {
    const wasMissing = this.#isMissing;
    this.#isMissing = !(await this.reload());
    if (!this.#isMissing || !wasMissing) return false;
    const state = encodeCaState(this.#state);
    const written = await this.#components.secrets.write(state, undefined);
    if (written === undefined) return false;
    this.#version = written.version;
    return true;
  }

  async #rotateWithRetry(stepAt: (nowMs: number) => RotationStep): Promise<RotationResult> {
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      const nowMs = this.#components.wallClock.nowEpochMs();
      const step = stepAt(nowMs);
      if (step === "none" || (await this.#tryStep(step, nowMs))) {
        return { step, nextStepAtMs: planRotation(this.#state, this.#policy, nowMs).nextStepAtMs };
      }
      await this.reload();
    }
    throw conflict();
  }

  /** @returns false if another writer changed the Secret first. */
  async #tryStep(step: Exclude<RotationStep, "none">, nowMs: number): Promise<boolean> {
    const state = await this.#stateAfter(step, nowMs);
    const written = await this.#components.secrets.write(encodeCaState(state), this.#version);
    if (written === undefined) return false;
    this.#state = state;
    this.#version = written.version;
    return true;
  }

  async #stateAfter(step: Exclude<RotationStep, "none">, nowMs: number): Promise<CaState> {
    const { current, next, previous, announcementSecret } = this.#state;
    const retained = previous === undefined ? {} : { previous };
    if (step === "drop") {
      return { current, announcementSecret, ...(next === undefined ? {} : { next }) };
    }
    const successor = next ?? (await this.#newCa(nowMs));
    if (step === "prepare") {
      return { current, next: { ...successor, sinceMs: nowMs }, ...retained, announcementSecret };
    }
    return {
      current: { certificatePem: successor.certificatePem, privateKeyPem: successor.privateKeyPem },
      previous: {
        certificatePem: current.certificatePem,
        untilMs: nowMs + this.#policy.trustPreviousMs,
      },
      announcementSecret,
    };
  }

  #newCa(nowMs: number): Promise<IssuedCertificate> {
    return newCa(this.#clusterId, nowMs, this.#policy);
  }

  /** The lifetime of a new leaf, capped so that it does not outlive the signing CA. */
  #validForMs(nowMs: number): number {
    const { endMs } = validityOf(this.#state.current.certificatePem);
    return Math.min(leafLifetimeMs, endMs - nowMs);
  }
}

function newCa(
  clusterId: string,
  nowMs: number,
  { caLifetimeMs }: RotationPolicy,
): Promise<IssuedCertificate> {
  return createCa({ clusterId, nowMs, validForMs: caLifetimeMs });
}

function conflict(): ControlError {
  return new ControlError(
    "AUTHORITY_CONFLICT",
    `Others changed the Secret of the certificate authority ${maxAttempts.toString()} times ` +
      "in a row. Find out what else writes it. The operator tries again.",
  );
}

/**
 * Cross-signs the CA certificate `present` with the CA `former`, so that clients that trust only
 * `former` accept leaves of `present`. The result follows the leaf in the certificate chain.
 *
 * Both CAs must belong to the same cluster. A CA may only sign leaves (path length 0), but an
 * intermediate with the same name as its issuer does not count toward the path length (RFC 5280,
 * 4.2.1.9). Source: "new with old" in RFC 4210, 4.4.
 * @throws {RuntimeError} `CERTIFICATE_MALFORMED`, `CERTIFICATE_VALIDITY_INVALID`.
 */
async function crossSign(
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
