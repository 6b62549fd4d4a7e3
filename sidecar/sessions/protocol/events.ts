/**
 * Events about the sessions of a whole tier.
 *
 * **The problem.** A program holds something that depends on a session, such as a WebSocket, and
 * must learn when the session ends at another pod. Nothing is stored for this, and no write waits.
 *
 * **Subscriptions.** While a front has a listener, it sends `subscribe` on its channel to each
 * relief pod, and again on each new channel (router.ts). It renews the leases of these channels, so
 * it notices a dead one. A primary sends an event to its subscribers when a write has its majority.
 * The invalidation precedes the event on the channel, so a listener never reads the older value.
 * Only a new session and the end of a live one give an event. Expiry gives none.
 *
 * **Invariant.** A subscribed front gets the event of each write that takes effect, or it gets
 * `missed` later. `missed` means: read again the sessions that you depend on. Reads are
 * linearizable, so they show every write whose event was lost.
 *
 * **`missed`** is given in these cases. Those within 50 ms are coalesced.
 * - A subscription becomes effective, also the first one: the relief pod responds with `missed`.
 *   That follows the first response of a channel, which drops the entries of the channel before.
 * - A channel breaks, and every 10 s while a member has none. Its pod may still be a primary.
 * - A primary recalls partitions. A write that failed in its term may take effect without an event.
 * - A front has been sent too many events since its last request. It is not reading, so further
 *   ones are dropped, and its next request is preceded by `missed`.
 */
import type { Leases } from "./leases.ts";
import type { CallResult, EventKind, KeyCall, KeyEvent } from "./messages.ts";

/** The events that a front is sent between two of its requests, which are at most 0.4 s apart. */
export const maxUnreadEvents = 20_000;
/** `missed` is delayed by this, because one fault often gives several causes. */
const coalesceMs = 50;
/** `missed` is repeated this often while a member has no channel. */
const repeatMs = 10_000;

/** The event of a call whose record has been stored, if it has one. */
export function eventKindOf(call: KeyCall, result: CallResult): EventKind | undefined {
  if (call.type === "write" && result.type === "session") {
    return result.isNew && call.isInternal !== true ? "arrive" : undefined;
  }
  if (call.type === "change") {
    if (result.type === "session") return result.isNew ? "arrive" : undefined;
    return result.type === "ended" && result.wasAlive ? "delete" : undefined;
  }
  if (call.type !== "end" || result.type !== "ended" || !result.wasAlive) return undefined;
  return call.revokes ? "revoke" : "delete";
}

/** The subscribed channels of one relief pod. */
export class Subscribers {
  readonly #channels: Pick<Leases, "isOpen" | "send">;
  /** The events for each channel since its last request, also those that were dropped. */
  readonly #counts = new Map<number, number>();

  constructor(channels: Pick<Leases, "isOpen" | "send">) {
    this.#channels = channels;
  }

  add(channel: number): void {
    for (const other of this.#counts.keys()) {
      if (!this.#channels.isOpen(other)) this.remove(other);
    }
    this.#counts.set(channel, 0);
    this.#channels.send(channel, { type: "missed" });
  }

  remove(channel: number): void {
    this.#counts.delete(channel);
  }

  /** Call it for each request of a front. */
  requested(channel: number): void {
    const count = this.#counts.get(channel);
    if (count === undefined) return;
    if (count > maxUnreadEvents) this.#channels.send(channel, { type: "missed" });
    this.#counts.set(channel, 0);
  }

  publish(event: KeyEvent): void {
    for (const [channel, count] of this.#counts) {
      this.#counts.set(channel, count + 1);
      if (!this.#channels.isOpen(channel)) this.remove(channel);
      else if (count < maxUnreadEvents) this.#channels.send(channel, event);
    }
  }
}

/** A front's subscription. It decides when `missed` is given. */
export class Subscription {
  #missedAtMs = Infinity;
  #reviewAtMs: number;

  constructor(nowMs: number) {
    this.#reviewAtMs = nowMs + repeatMs;
  }

  nextDeadlineMs(): number {
    return Math.min(this.#missedAtMs, this.#reviewAtMs);
  }

  /** Notes that events may have been lost. */
  miss(nowMs: number): void {
    this.#missedAtMs = Math.min(this.#missedAtMs, nowMs + coalesceMs);
  }

  /** @returns whether `missed` is to be given now. */
  advance(lacksChannel: () => boolean, nowMs: number): boolean {
    if (nowMs < this.nextDeadlineMs()) return false;
    const isDue = this.#missedAtMs !== Infinity || lacksChannel();
    this.#missedAtMs = Infinity;
    this.#reviewAtMs = nowMs + repeatMs;
    return isDue;
  }
}
