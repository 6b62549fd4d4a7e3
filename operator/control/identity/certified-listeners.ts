import type { Clock } from "../../../runtime/pure/ports.ts";
import type { IssuedCertificate } from "../../../runtime/identity/certificate.ts";
import type { CertificateAuthority } from "./certificate-authority.ts";

/** A TLS listener whose certificate is issued by the CA. */
export interface CertifiedListener {
  /** The DNS names that clients verify, at least one. */
  readonly dnsNames: readonly string[];
  /** Uses this certificate for new connections. Open ones are not affected. Must not throw. */
  updateCertificate(certificate: IssuedCertificate): void;
}

export interface CertifiedListenersComponents {
  readonly ca: CertificateAuthority;
  /** Monotonic. */
  readonly clock: Clock;
}

/** A third of the 24 h lifetime of a listener's certificate. */
const renewAfterMs = 8 * 3_600_000;

/** Issues the certificates of the operator's listeners, and renews them without a restart. */
export class CertifiedListeners {
  readonly #components: CertifiedListenersComponents;
  readonly #listeners: CertifiedListener[] = [];
  #signerPem: string;
  #renewedAtMs: number;

  constructor(components: CertifiedListenersComponents) {
    this.#components = components;
    this.#signerPem = components.ca.signerPem;
    this.#renewedAtMs = components.clock.nowMs();
  }

  /** Gives a listener its first certificate and registers it for renewal. */
  async add(listener: CertifiedListener): Promise<void> {
    await this.#issue(listener);
    this.#listeners.push(listener);
  }

  /**
   * Renews all certificates if they are due or if the signing CA has changed.
   * @returns whether the signing CA has changed.
   */
  async renew(): Promise<boolean> {
    const { ca, clock } = this.#components;
    const { signerPem } = ca;
    const signerChanged = signerPem !== this.#signerPem;
    if (!signerChanged && clock.nowMs() - this.#renewedAtMs < renewAfterMs) return false;
    for (const listener of this.#listeners) await this.#issue(listener);
    this.#signerPem = signerPem;
    this.#renewedAtMs = clock.nowMs();
    return signerChanged;
  }

  async #issue(listener: CertifiedListener): Promise<void> {
    const { ca } = this.#components;
    listener.updateCertificate(await ca.issueServer(listener.dnsNames));
  }
}
