export interface ConnectionTiming {
  /** The time from connecting to the end of the handshake. @default 5,000 */
  readonly openTimeoutMs: number;
  /** How long a side may send nothing before it pings. @default 1,000 */
  readonly heartbeatMs: number;
  /** How long a peer may be silent. Three heartbeats, so that one late ping does no harm. */
  readonly deadAfterMs: number;
  /** A timer that fires this late shows that this process was stalled. @default 500 */
  readonly stallMs: number;
  /** How long a GOODBYE has to arrive before the raw connection is closed. @default 500 */
  readonly lingerMs: number;
}

export const connectionTiming: ConnectionTiming = {
  openTimeoutMs: 5_000,
  heartbeatMs: 1_000,
  deadAfterMs: 3_000,
  stallMs: 500,
  lingerMs: 500,
};

/** The weight of a new round-trip sample, as in TCP (RFC 6298, section 2). */
const rttWeight = 1 / 8;
/** How many unanswered pings are remembered. At one a second, pongs count for up to 8 s. */
const maxPendingPings = 8;
/** The first pings are never left out, because the estimate of the round trip has to settle. */
const settlingPings = 8;
/** A busy connection still measures its round trip after this many heartbeats. */
const maxHeartbeatsPerPing = 10;
/** The sender of a pong waits this many heartbeats, so that the next ping arrives first. */
const heartbeatsAfterPong = 1.05;

/**
 * The failure detector and round-trip estimator of an open connection. Any data from the peer shows
 * that it is alive. Pings are numbered, so only the answer to a ping that was really sent counts as
 * a round trip.
 *
 * Each side sends something in every heartbeat, whatever it receives. Data or a pong serves as well
 * as a ping, so only one side pings an idle connection, and neither pings a busy one.
 */
export class Liveness {
  readonly #timing: ConnectionTiming;
  readonly #sentAtMs: (number | undefined)[] = [];
  #lastActivityMs: number;
  #nextPingMs: number;
  #latestPingMs = -Infinity;
  #graceUntilMs = 0;
  #pingNumber = 0;
  #rttMs: number | undefined;

  constructor(timing: ConnectionTiming, nowMs: number) {
    this.#timing = timing;
    this.#lastActivityMs = nowMs;
    this.#nextPingMs = nowMs;
  }

  /** The smoothed round-trip time. Undefined before the first pong. */
  get rttMs(): number | undefined {
    return this.#rttMs;
  }

  /** Records that data has arrived. */
  markAlive(nowMs: number): void {
    this.#lastActivityMs = nowMs;
  }

  /** Records that something was sent, which postpones the next ping. */
  markSent(what: "data" | "pong", nowMs: number): void {
    const waitMs = this.#timing.heartbeatMs * (what === "pong" ? heartbeatsAfterPong : 1);
    this.#nextPingMs = Math.max(this.#nextPingMs, Math.min(nowMs + waitMs, this.#latestPingMs));
  }

  /** When `isDead` or `duePing` may change. */
  nextDeadlineMs(): number {
    return Math.min(this.#nextPingMs, this.#deadAtMs());
  }

  /** Whether the peer has been silent for too long. */
  isDead(nowMs: number): boolean {
    // After a stall of this process, the peer's data may be unread. Allow one more heartbeat.
    const stalled = nowMs - this.nextDeadlineMs() > this.#timing.stallMs;
    if (stalled) this.#graceUntilMs = nowMs + this.#timing.heartbeatMs;
    return nowMs >= this.#deadAtMs();
  }

  /** @returns the sequence number of the ping to send now, or undefined if none is due. */
  duePing(nowMs: number): number | undefined {
    if (nowMs < this.#nextPingMs) return undefined;
    this.#nextPingMs = nowMs + this.#timing.heartbeatMs;
    this.#pingNumber = (this.#pingNumber + 1) % 2 ** 32;
    this.#sentAtMs[this.#pingNumber % maxPendingPings] = nowMs;
    if (this.#pingNumber >= settlingPings) {
      this.#latestPingMs = nowMs + maxHeartbeatsPerPing * this.#timing.heartbeatMs;
    }
    return this.#pingNumber;
  }

  /** Records a pong. It is ignored if its ping was never sent or has already been answered. */
  onPong(pingNumber: number, nowMs: number): void {
    const age = (this.#pingNumber - pingNumber + 2 ** 32) % 2 ** 32;
    const slot = pingNumber % maxPendingPings;
    const sentAtMs = this.#sentAtMs[slot];
    if (age >= maxPendingPings || sentAtMs === undefined) return;
    this.#sentAtMs[slot] = undefined;
    const sampleMs = Math.max(0, nowMs - sentAtMs);
    const before = this.#rttMs ?? sampleMs;
    this.#rttMs = before + rttWeight * (sampleMs - before);
  }

  #deadAtMs(): number {
    return Math.max(this.#lastActivityMs + this.#timing.deadAfterMs, this.#graceUntilMs);
  }
}
