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
import { outstandingOf, type PoolLink } from "./held-lease.ts";

/** Sends a channel its new limit. */
export type SetLimit = (link: PoolLink, limit: number) => void;

export class CreditSplit {
  readonly #isLast: (link: PoolLink) => boolean;
  #turn = 0;

  /** @param isPenalized selects channels that get credit only while no other has a backlog. */
  constructor(isLast: (link: PoolLink) => boolean = () => false) {
    this.#isLast = isLast;
  }

  /**
   * Adjusts the limits to the free slots. Costs O(channels + credit given).
   * @param joined the channels that may have credit.
   * @param free the number of slots that may be filled, 0 or more.
   */
  balance(joined: readonly PoolLink[], free: number, setLimit: SetLimit): void {
    let offered = 0;
    let coming = 0;
    for (const link of joined) {
      offered += outstandingOf(link);
      if (link.loweredFrom !== undefined) coming += outstandingOf(link) - keptOf(link);
    }
    const excess = offered - coming - free;
    if (excess > 0) this.#takeBack(joined, excess, setLimit);
    const headroom = free - offered;
    if (headroom > 0) this.#give(joined, headroom, setLimit);
    else this.#moveIdle(joined, coming, setLimit);
  }

  /** Lowers limits by `count` in total, starting with the channels that have no backlog. */
  #takeBack(joined: readonly PoolLink[], count: number, setLimit: SetLimit): void {
    let left = count;
    for (const idleFirst of [true, false]) {
      for (const link of joined) {
        if (left <= 0) return;
        const mine = outstandingOf(link);
        if (link.loweredFrom !== undefined || mine === 0 || (link.backlog === 0) !== idleFirst) {
          continue;
        }
        const taken = Math.min(mine, left);
        left -= taken;
        setLimit(link, link.limit - taken);
      }
    }
  }

  /**
   * Raises limits by `count` in total: round-robin over the channels with a backlog, or else all.
   */
  #give(joined: readonly PoolLink[], count: number, setLimit: SetLimit): void {
    const open = joined.filter((link) => link.loweredFrom === undefined);
    const waiting = open.filter((link) => link.backlog > 0);
    const first = waiting.filter((link) => !this.#isLast(link));
    const takers = [first, waiting, open].find((it) => it.length > 0) ?? [];
    if (takers.length === 0) return;
    const share = Math.floor(count / takers.length);
    const extra = count % takers.length;
    this.#turn %= takers.length;
    for (const [index, link] of takers.entries()) {
      const place = (index - this.#turn + takers.length) % takers.length;
      const given = share + (place < extra ? 1 : 0);
      // Deliveries in flight may have exceeded a lowered limit, so count from what was received.
      if (given > 0) setLimit(link, Math.max(link.limit, link.received) + given);
    }
    this.#turn = (this.#turn + extra) % takers.length;
  }

  /** Withdraws idle credit when a channel with a backlog has none. */
  #moveIdle(joined: readonly PoolLink[], coming: number, setLimit: SetLimit): void {
    let needed = -coming;
    for (const link of joined) {
      if (link.backlog > 0 && outstandingOf(link) === 0) needed += link.backlog;
    }
    for (const link of joined) {
      if (needed <= 0) return;
      const idle = outstandingOf(link);
      if (link.backlog > 0 || link.loweredFrom !== undefined || idle === 0) continue;
      const taken = Math.min(idle, needed);
      needed -= taken;
      setLimit(link, link.limit - taken);
    }
  }
}

/** The credit that remains once the channel's lowered limit is confirmed. */
function keptOf(link: PoolLink): number {
  return Math.max(0, link.limit - link.received);
}
