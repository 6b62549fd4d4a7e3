/**
 * A primary's record of the fronts: the lease of each channel, the holders of each key, and the
 * invalidations that are not confirmed yet.
 *
 * An invalidation is complete when the front confirms it, or when the lease that the front had *as
 * it was sent* has ended. Later renewals do not count, because they follow the invalidation on the
 * channel. A channel that breaks keeps its lease, because the programs of its pod read on.
 */
import { partitionOf } from "../store/records/index.ts";
import type { ReliefMessage } from "./messages.ts";
import { driftFactor, leaseMs } from "./timing.ts";

/** An effect on a front's channel. */
export type ChannelEffect =
  | { readonly type: "send"; readonly channel: number; readonly message: ReliefMessage }
  | { readonly type: "close"; readonly channel: number };

/** Counters since the start, for metrics. */
export interface LeaseStats {
  /** Invalidations and recalls that were sent to fronts. */
  readonly invalidations: number;
  /** The invalidations that were not confirmed in time, and waited for a lease to expire. */
  readonly leaseWaits: number;
}

/** Called once, perhaps at once, when no front can serve the invalidated entries any more. */
type OnInvalidated = (nowMs: number) => void;

interface Invalidation {
  readonly sentAtMs: number;
  readonly leaseEndMs: number;
  /** Undefined once it was called. */
  onDone: OnInvalidated | undefined;
}

interface Channel {
  readonly id: number;
  isOpen: boolean;
  leaseEndMs: number;
  /** The oldest first. */
  readonly unconfirmed: Invalidation[];
}

/**
 * A front that takes this long to confirm is not receiving. Its requests must stop renewing its
 * lease. No write waits for this, but closing fails the front's own writes in flight. So it is
 * longer than the pauses of a front or a relay that is short of CPU.
 */
const overdueMs = 3 * leaseMs;

/** The leases and holders of one relief pod. A channel's number is never used again. */
export class Leases {
  readonly #emit: (effect: ChannelEffect) => void;
  /** The open channels, and the closed ones whose lease may not have ended. */
  readonly #channels = new Map<number, Channel>();
  readonly #withUnconfirmed = new Set<Channel>();
  /** The least recently served key first. */
  readonly #holders = new Map<string, readonly Channel[]>();
  readonly #stats = { invalidations: 0, leaseWaits: 0 };

  constructor(emit: (effect: ChannelEffect) => void) {
    this.#emit = emit;
  }

  /** The keys that some front may have cached, the least recently served first. */
  get holders(): ReadonlyMap<string, unknown> {
    return this.#holders;
  }

  get stats(): LeaseStats {
    return this.#stats;
  }

  /** Whether every front has confirmed or lost its channel, also those without a lease. */
  get isConfirmed(): boolean {
    return this.#withUnconfirmed.size === 0;
  }

  open(id: number, nowMs: number): void {
    for (const channel of this.#channels.values()) {
      if (!channel.isOpen && channel.leaseEndMs <= nowMs) this.#channels.delete(channel.id);
    }
    this.#channels.set(id, { id, isOpen: true, leaseEndMs: -Infinity, unconfirmed: [] });
  }

  closed(id: number): void {
    const channel = this.#channels.get(id);
    if (channel !== undefined) channel.isOpen = false;
  }

  /** The front has given up its lease, so nobody waits for it any longer. */
  goodbye(id: number, nowMs: number): void {
    const channel = this.#channels.get(id);
    if (channel === undefined) return;
    channel.isOpen = false;
    channel.leaseEndMs = -Infinity;
    this.#withUnconfirmed.delete(channel);
    for (const invalidation of channel.unconfirmed.splice(0)) complete(invalidation, nowMs);
  }

  confirmed(id: number, nowMs: number): void {
    const channel = this.#channels.get(id);
    // For a closed channel, older invalidations may have been discarded.
    const invalidation = channel?.isOpen === true ? channel.unconfirmed.shift() : undefined;
    if (channel?.unconfirmed.length === 0) this.#withUnconfirmed.delete(channel);
    if (invalidation !== undefined) complete(invalidation, nowMs);
  }

  isOpen(id: number): boolean {
    return this.#channels.get(id)?.isOpen === true;
  }

  /** Sends a message that does not renew the lease. */
  send(id: number, message: ReliefMessage): void {
    if (this.isOpen(id)) this.#emit({ type: "send", channel: id, message });
  }

  /** Sends a message to every front. */
  broadcast(message: ReliefMessage): void {
    for (const channel of this.#channels.values()) this.#send(channel, message);
  }

  /** Sends a response, which renews the lease. @param heldKey the front may cache this key. */
  respond(id: number, message: ReliefMessage, heldKey: string | undefined, nowMs: number): void {
    const channel = this.#channels.get(id);
    if (channel?.isOpen !== true) return;
    channel.leaseEndMs = nowMs + leaseMs * driftFactor;
    if (heldKey !== undefined) {
      const others = this.#take(heldKey).filter((it) => it !== channel && isLive(it, nowMs));
      this.#holders.set(heldKey, [...others, channel]);
    }
    this.#send(channel, message);
  }

  /**
   * Invalidates keys at their holders, and forgets those.
   * @param options `except`: a channel whose front has dropped its entries by itself.
   */
  invalidate(
    keys: readonly string[],
    { except, onDone }: { readonly except?: number | undefined; readonly onDone: OnInvalidated },
    nowMs: number,
  ): void {
    const messages = new Map<Channel, { type: "invalidate"; keys: string[] }>();
    for (const key of keys) {
      for (const channel of this.#take(key)) {
        if (channel.id === except) continue;
        const message = messages.get(channel) ?? { type: "invalidate", keys: [] };
        message.keys.push(key);
        messages.set(channel, message);
      }
    }
    this.#sendAndWait(messages, onDone, nowMs);
  }

  /** Invalidates whole partitions on every channel. */
  recall(partitions: readonly number[], onDone: OnInvalidated, nowMs: number): void {
    const recalled = new Set(partitions);
    for (const key of this.#holders.keys()) {
      if (recalled.has(partitionOf(key))) this.#holders.delete(key);
    }
    const message = { type: "recall", partitions } as const;
    const messages = new Map([...this.#channels.values()].map((channel) => [channel, message]));
    this.#sendAndWait(messages, onDone, nowMs);
  }

  nextDeadlineMs(): number {
    let deadlineMs = Infinity;
    for (const { unconfirmed } of this.#withUnconfirmed) {
      const awaited = unconfirmed.find(({ onDone }) => onDone !== undefined);
      const overdueAtMs = (unconfirmed[0]?.sentAtMs ?? Infinity) + overdueMs;
      deadlineMs = Math.min(deadlineMs, awaited?.leaseEndMs ?? Infinity, overdueAtMs);
    }
    return deadlineMs;
  }

  advance(nowMs: number): void {
    for (const channel of this.#withUnconfirmed) {
      const { unconfirmed } = channel;
      const isOverdue = nowMs >= (unconfirmed[0]?.sentAtMs ?? Infinity) + overdueMs;
      if (isOverdue && channel.isOpen) {
        channel.isOpen = false;
        this.#emit({ type: "close", channel: channel.id });
      }
      for (const invalidation of unconfirmed) {
        if (invalidation.leaseEndMs > nowMs) break;
        if (invalidation.onDone !== undefined) this.#stats.leaseWaits += 1;
        complete(invalidation, nowMs);
      }
      while (!channel.isOpen && unconfirmed.length > 0 && unconfirmed[0]?.onDone === undefined) {
        unconfirmed.shift();
      }
      if (unconfirmed.length === 0) this.#withUnconfirmed.delete(channel);
    }
  }

  #sendAndWait(
    messages: ReadonlyMap<Channel, ReliefMessage>,
    onDone: OnInvalidated,
    nowMs: number,
  ): void {
    let remaining = 1;
    const countDown = (atMs: number): void => {
      remaining -= 1;
      if (remaining === 0) onDone(atMs);
    };
    for (const [channel, message] of messages) {
      if (!isLive(channel, nowMs)) continue;
      // A lapsed lease only hides entries, so they must be dropped before the next renewal.
      this.#send(channel, message);
      this.#stats.invalidations += 1;
      const { leaseEndMs } = channel;
      const isAwaited = leaseEndMs > nowMs;
      if (isAwaited) remaining += 1;
      channel.unconfirmed.push({
        sentAtMs: nowMs,
        leaseEndMs,
        onDone: isAwaited ? countDown : undefined,
      });
      this.#withUnconfirmed.add(channel);
    }
    countDown(nowMs);
  }

  #take(key: string): readonly Channel[] {
    const holders = this.#holders.get(key) ?? [];
    this.#holders.delete(key);
    return holders;
  }

  #send({ id, isOpen }: Channel, message: ReliefMessage): void {
    if (isOpen) this.#emit({ type: "send", channel: id, message });
  }
}

/** Whether programs can read the entries of a channel, now or after a renewal. */
function isLive({ isOpen, leaseEndMs }: Channel, nowMs: number): boolean {
  return isOpen || leaseEndMs > nowMs;
}

function complete(invalidation: Invalidation, nowMs: number): void {
  const { onDone } = invalidation;
  invalidation.onDone = undefined;
  onDone?.(nowMs);
}
