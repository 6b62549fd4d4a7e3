/** With less time left than this, a connection is not replaced. It expires and is dialled again. */
const shortestLifeMs = 2 * 60_000;

/**
 * Decides when to replace a connection, which may not outlive the certificates that opened it.
 *
 * Certificates are renewed long before they expire. So the dialler opens a new connection, with the
 * new certificates, after half of the remaining time. If that fails, or a certificate has not been
 * renewed yet, it tries again after half of the rest.
 */
export class CertificateLife {
  readonly #endsAtMs: number;
  #replaceAtMs: number;

  /**
   * @param expiresAtMs When the first of the two certificates expires. Infinity if not verified.
   */
  constructor(endsAtMs: number, nowMs: number) {
    this.#endsAtMs = endsAtMs;
    this.#replaceAtMs = this.#halfway(nowMs);
  }

  /** When `due` next returns an action, or Infinity. */
  nextDeadlineMs(): number {
    return Math.min(this.#endsAtMs, this.#replaceAtMs);
  }

  /** @returns what the connection must do now, if anything. */
  due(nowMs: number): "end" | "replace" | undefined {
    if (nowMs >= this.#endsAtMs) return "end";
    if (nowMs < this.#replaceAtMs) return undefined;
    this.#replaceAtMs = this.#halfway(nowMs);
    return "replace";
  }

  #halfway(nowMs: number): number {
    const leftMs = this.#endsAtMs - nowMs;
    return leftMs < shortestLifeMs ? Infinity : nowMs + leftMs / 2;
  }
}
