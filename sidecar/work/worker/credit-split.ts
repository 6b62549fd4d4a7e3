/**
 * Distributes the free slots of a capability over its channels as credit.
 *
 * Invariant: the outstanding credit of all channels never exceeds the free slots. A limit is only
 * raised by slots that are free, and withdrawn credit only becomes free when the demand has
 * confirmed the lower limit with CreditTaken.
 *
 * Channels whose demand has a backlog are served first, round-robin. If there are none, the credit
 * goes to idle channels, and is withdrawn from them when a backlog appears elsewhere.
 */
import { outstandingOf, type PoolChannel } from "./held-lease.ts";

/** Sends a channel its new limit. */
export type SetLimit = (channel: PoolChannel, limit: number) => void;

export class CreditSplit {
  readonly #isPenalized: (channel: PoolChannel) => boolean;
  #cursor = 0;

  /** @param isPenalized selects channels that get credit only while no other has a backlog. */
  constructor(isPenalized: (channel: PoolChannel) => boolean = () => false) {
    this.#isPenalized = isPenalized;
  }

  /**
   * Adjusts the limits to the free slots. Costs O(channels + credit given).
   * @param joined the channels that may have credit.
   * @param free the number of slots that may be filled, 0 or more.
   */
  balance(joined: readonly PoolChannel[], free: number, setLimit: SetLimit): void {
    let offered = 0;
    let withdrawing = 0;
    for (const channel of joined) {
      offered += outstandingOf(channel);
      if (channel.loweredFrom !== undefined)
        withdrawing += outstandingOf(channel) - remainingCreditOf(channel);
    }
    const excess = offered - withdrawing - free;
    if (excess > 0) this.#withdraw(joined, excess, setLimit);
    const headroom = free - offered;
    if (headroom > 0) this.#give(joined, headroom, setLimit);
    else this.#withdrawIdle(joined, withdrawing, setLimit);
  }

  /** Lowers limits by `count` in total, starting with the channels that have no backlog. */
  #withdraw(joined: readonly PoolChannel[], count: number, setLimit: SetLimit): void {
    let left = count;
    for (const idleFirst of [true, false]) {
      for (const channel of joined) {
        if (left <= 0) return;
        const outstanding = outstandingOf(channel);
        if (
          channel.loweredFrom !== undefined ||
          outstanding === 0 ||
          (channel.backlog === 0) !== idleFirst
        ) {
          continue;
        }
        const taken = Math.min(outstanding, left);
        left -= taken;
        setLimit(channel, channel.limit - taken);
      }
    }
  }

  /**
   * Raises limits by `count` in total: round-robin over the channels with a backlog, or else all.
   */
  #give(joined: readonly PoolChannel[], count: number, setLimit: SetLimit): void {
    const open = joined.filter((channel) => channel.loweredFrom === undefined);
    const waiting = open.filter((channel) => channel.backlog > 0);
    const first = waiting.filter((channel) => !this.#isPenalized(channel));
    const recipients = [first, waiting, open].find((it) => it.length > 0) ?? [];
    if (recipients.length === 0) return;
    const share = Math.floor(count / recipients.length);
    const extra = count % recipients.length;
    this.#cursor %= recipients.length;
    for (const [index, channel] of recipients.entries()) {
      const rank = (index - this.#cursor + recipients.length) % recipients.length;
      const given = share + (rank < extra ? 1 : 0);
      // Deliveries in flight may have exceeded a lowered limit, so count from what was received.
      if (given > 0) setLimit(channel, Math.max(channel.limit, channel.received) + given);
    }
    this.#cursor = (this.#cursor + extra) % recipients.length;
  }

  /** Withdraws idle credit when a channel with a backlog has none. */
  #withdrawIdle(joined: readonly PoolChannel[], withdrawing: number, setLimit: SetLimit): void {
    let needed = -withdrawing;
    for (const channel of joined) {
      if (channel.backlog > 0 && outstandingOf(channel) === 0) needed += channel.backlog;
    }
    for (const channel of joined) {
      if (needed <= 0) return;
      const idle = outstandingOf(channel);
      if (channel.backlog > 0 || channel.loweredFrom !== undefined || idle === 0) continue;
      const taken = Math.min(idle, needed);
      needed -= taken;
      setLimit(channel, channel.limit - taken);
    }
  }
}

/** The credit that remains once the channel's lowered limit is confirmed. */
function remainingCreditOf(channel: PoolChannel): number {
  return Math.max(0, channel.limit - channel.received);
}
