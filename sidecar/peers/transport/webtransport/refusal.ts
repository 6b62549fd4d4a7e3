import type { Logger } from "../../../../runtime/observe/logger.ts";

/**
 * Why this side refused or closed a connection at the level of TLS or WebTransport. The dialler
 * often sees only a close, so the accepting side counts and logs each refusal.
 */
export const refusalCodes = [
  /** The peer presented no certificate. */
  "CERTIFICATE_MISSING",
  /** The certificate was not issued by our CA, or is not valid now. */
  "CERTIFICATE_REFUSED",
  /** The certificate names no node, or one of another cluster or namespace. */
  "IDENTITY_MISMATCH",
  /** The bytes were not a TLS 1.3 handshake, or the handshake was aborted. */
  "TLS_FAILED",
  /** The peer did not send an HTTP/2 CONNECT for our path. */
  "REQUEST_REFUSED",
  /** Opening the connection took too long. */
  "OPEN_TIMEOUT",
  /** There are too many connections. */
  "LIMIT_EXCEEDED",
  /** The other side sent invalid data. */
  "MALFORMED",
] as const;

export type RefusalCode = (typeof refusalCodes)[number];

export interface Refusal {
  readonly code: RefusalCode;
  /** A human-readable sentence. */
  readonly reason: string;
  /** Address and port of the peer. */
  readonly address: string;
}

/** Counts refusals, and logs up to `maxLogLinesPerMinute` of them. */
export class Refusals {
  readonly #logger: Logger;
  readonly #onRefusal: ((refusal: Refusal) => void) | undefined;
  readonly #counts = new Map<RefusalCode, number>(refusalCodes.map((code) => [code, 0]));
  #minute = 0;
  #logged = 0;

  /** @param onRefusal Called for each refusal, for metrics. */
  constructor(logger: Logger, onRefusal?: (refusal: Refusal) => void) {
    this.#logger = logger;
    this.#onRefusal = onRefusal;
  }

  /** The total number of refusals for each code. */
  counts(): Readonly<Record<string, number>> {
    return Object.fromEntries(this.#counts);
  }

  add(refusal: Refusal): void {
    this.#counts.set(refusal.code, (this.#counts.get(refusal.code) ?? 0) + 1);
    this.#onRefusal?.(refusal);
    if (!this.#mayLog()) return;
    this.#logger.warn({ ...refusal }, "refused a connection of another sidecar");
  }

  /** A peer that keeps failing must not fill the disk. The counters stay exact. */
  #mayLog(): boolean {
    const minute = Math.floor(performance.now() / 60_000);
    if (minute !== this.#minute) {
      this.#minute = minute;
      this.#logged = 0;
    }
    this.#logged += 1;
    return this.#logged <= maxLogLinesPerMinute;
  }
}

const maxLogLinesPerMinute = 60;
