/**
 * The send and receive windows of a session or a stream (RFC 9000 §4.1). The package uses BigInts
 * for them, and this class plain numbers. Offsets count from the start and never wrap. After 2^53
 * bytes, which take three years at 100 MB/s, the peer refuses the limit, and the nodes reconnect.
 */
export class FlowWindow {
  /** The receive window: how far the peer may be ahead of what was consumed. */
  readonly #sizeBytes: number;
  #sendLimit: number;
  #sent = 0;
  #received = 0;
  #consumed = 0;
  #receiveLimit: number;

  /**
   * @param sendLimitBytes The initial limit that the peer granted.
   * @param receiveBytes The size of the receive window.
   */
  constructor(sendLimitBytes: number, receiveBytes: number) {
    this.#sendLimit = sendLimitBytes;
    this.#sizeBytes = receiveBytes;
    this.#receiveLimit = receiveBytes;
  }

  /** Bytes that may be sent now. */
  get sendableBytes(): number {
    return this.#sendLimit - this.#sent;
  }

  /** Counts sent bytes. They must not exceed `sendableBytes`. */
  addSent(bytes: number): void {
    this.#sent += bytes;
  }

  /** @returns whether the new limit is higher than the old one. Lower ones are ignored. */
  raiseSendLimit(limitBytes: number): boolean {
    if (limitBytes <= this.#sendLimit) return false;
    this.#sendLimit = limitBytes;
    return true;
  }

  /** Counts received bytes. @returns false if the peer has exceeded its limit. */
  addReceived(bytes: number): boolean {
    this.#received += bytes;
    return this.#received <= this.#receiveLimit;
  }

  /**
   * Counts consumed bytes.
   * @returns the new limit to send to the peer once half of the window is used, or else undefined.
   */
  addConsumed(bytes: number): number | undefined {
    this.#consumed += bytes;
    if (this.#receiveLimit - this.#consumed >= this.#sizeBytes / 2) return undefined;
    this.#receiveLimit = this.#consumed + this.#sizeBytes;
    return this.#receiveLimit;
  }
}
