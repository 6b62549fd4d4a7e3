/** With less time left than this, a connection is not replaced. It expires and is dialled again. */
const minRotationMs = 2 * 60_000;

/**
 * Decides when to replace a connection, which may not outlive the certificates that opened it.
 *
 * Certificates are renewed long before they expire. So the dialler opens a new connection, with the
 * new certificates, after half of the remaining time. If that fails, or a certificate has not been
 * renewed yet, it tries again after half of the rest.
 */
export class CertificateRotation {
  readonly #expiresAtMs: number;
  #replaceAtMs: number;

  /**
   * @param expiresAtMs When the first of the two certificates expires. Infinity if not verified.
   */
  constructor(expiresAtMs: number, nowMs: number) {
    this.#expiresAtMs = expiresAtMs;
    this.#replaceAtMs = this.#halfway(nowMs);
  }

  /** When `due` next returns an action, or Infinity. */
  nextDeadlineMs(): number {
    return Math.min(this.#expiresAtMs, this.#replaceAtMs);
  }

  /** @returns what the connection must do now, if anything. */
  due(nowMs: number): "end" | "replace" | undefined {
    if (nowMs >= this.#expiresAtMs) return "end";
    if (nowMs < this.#replaceAtMs) return undefined;
    this.#replaceAtMs = this.#halfway(nowMs);
    return "replace";
  }

  #halfway(nowMs: number): number {
    const leftMs = this.#expiresAtMs - nowMs;
    return leftMs < minRotationMs ? Infinity : nowMs + leftMs / 2;
  }
}
