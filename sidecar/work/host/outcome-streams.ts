/** Delivers outcomes to subscribers, and to calls that wait for one ticket. */
import type { OutcomeEvent, ProducerService, Unsubscribe } from "../service/work-service.ts";
import type { OutcomeEntry } from "../core/snapshot.ts";
import type { Timers } from "../../../runtime/index.ts";

export interface OutcomeSource {
  /** Up to `limit` retained outcomes whose number is above `after`, oldest first. */
  outcomes(after: number, limit: number): readonly OutcomeEntry[];
}

export interface OutcomeStreamsComponents {
  /** Part of each event id, so that ids from before a restart are recognized. */
  readonly incarnation: number;
  readonly source: OutcomeSource;
  /** See `OutcomeEvent`. @default false */
  readonly isFromOtherPod?: () => boolean;
}

interface Subscriber {
  readonly submitter: string | undefined;
  readonly listener: (event: OutcomeEvent) => void;
  readonly onEnd: (() => void) | undefined;
  readonly onMissing: (() => void) | undefined;
}

/** How many entries a replay reads from the queue at once. */
const replayPageSize = 1_000;

/**
 * Publishes the outcomes of one Demand. The queue numbers and retains them. This class gives them
 * ids from which a subscriber can resume, even after a restart of the node.
 */
export class OutcomeStreams {
  readonly #components: OutcomeStreamsComponents;
  readonly #idPrefix: string;
  readonly #subscribers = new Set<Subscriber>();

  constructor(components: OutcomeStreamsComponents) {
    this.#components = components;
    this.#idPrefix = components.incarnation.toString(36);
  }

  /** Notifies all subscribers. */
  append(entry: OutcomeEntry): void {
    if (this.#subscribers.size === 0) return;
    // Subscribers share one event, so that its item is encoded only once.
    const event = this.#eventOf(entry);
    for (const subscriber of this.#subscribers) notify(subscriber, entry, event);
  }

  /**
   * Replays the retained outcomes after `afterId`, then reports each new outcome.
   * @param options.afterId the id of an earlier event. An id from before a restart replays all
   *   retained outcomes.
   */
  subscribe(
    options: Parameters<ProducerService["subscribeOutcomes"]>[1],
    listener: (event: OutcomeEvent) => void,
  ): Unsubscribe {
    const { submitter, onEnd, onMissing } = options;
    const subscriber: Subscriber = { submitter, listener, onEnd, onMissing };
    if (options.afterId !== undefined) {
      this.#replay(subscriber, this.#numberOf(options.afterId));
    }
    this.#subscribers.add(subscriber);
    return () => {
      this.#subscribers.delete(subscriber);
    };
  }

  /** Ends all subscriptions. A Demand that is configured again under this name has new streams. */
  end(): void {
    for (const { onEnd } of [...this.#subscribers]) onEnd?.();
  }

  /** Notifies subscribers that the queue lacks items whose outcomes they may await. */
  notifyMissing(): void {
    for (const { onMissing } of [...this.#subscribers]) onMissing?.();
  }

  #replay(subscriber: Subscriber, after: number): void {
    let last = after;
    for (;;) {
      const page = this.#components.source.outcomes(last, replayPageSize);
      for (const entry of page) notify(subscriber, entry, this.#eventOf(entry));
      const end = page.at(-1);
      if (end === undefined || page.length < replayPageSize) {
        return;
      }
      last = end.number;
    }
  }

  #eventOf({ number, item }: OutcomeEntry): OutcomeEvent {
    const id = `${this.#idPrefix}-${number.toString(36)}`;
    const event = { id, item, submitter: item.submitter };
    return this.#components.isFromOtherPod?.() ? { ...event, isFromOtherPod: true } : event;
  }

  #numberOf(id: string): number {
    const [incarnation, number] = id.split("-");
    const isCurrent = Number.parseInt(incarnation ?? "", 36) === this.#components.incarnation;
    const parsed = Number.parseInt(number ?? "", 36);
    return isCurrent && Number.isSafeInteger(parsed) ? parsed : 0;
  }
}

function notify(
  { submitter, listener }: Subscriber,
  entry: OutcomeEntry,
  event: OutcomeEvent,
): void {
  if (submitter === undefined || submitter === entry.item.submitter) listener(event);
}

/** The limit of concurrent waits for all tickets of the node. */
export const maxOutcomeWaiters = 20_000;

/**
 * The calls that wait for a ticket's outcome. Each is woken once: by the outcome, by its timeout,
 * or when its client disconnects.
 */
export class OutcomeWaiters<View> {
  readonly #timers: Timers;
  readonly #byTicket = new Map<string, Set<(view: View | undefined) => void>>();
  #count = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Whether the limit of waiters is reached. */
  get isFull(): boolean {
    return this.#count >= maxOutcomeWaiters;
  }

  /** @returns the item with its outcome. Undefined after `waitMs`, an abort or `wakeAll`. */
  wait(ticket: string, waitMs: number, signal?: AbortSignal): Promise<View | undefined> {
    if (waitMs <= 0 || signal?.aborted === true) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const waiters = this.#byTicket.get(ticket) ?? new Set();
      this.#byTicket.set(ticket, waiters);
      const wake = (view: View | undefined): void => {
        cancelTimer();
        signal?.removeEventListener("abort", giveUp);
        waiters.delete(wake);
        this.#count -= 1;
        if (waiters.size === 0) this.#byTicket.delete(ticket);
        resolve(view);
      };
      const giveUp = (): void => {
        wake(undefined);
      };
      const cancelTimer = this.#timers.after(waitMs, giveUp);
      signal?.addEventListener("abort", giveUp, { once: true });
      waiters.add(wake);
      this.#count += 1;
    });
  }

  /**
   * Wakes the waiters of a ticket that now has an outcome.
   * @param viewOf is only called if there are waiters. They cannot look the item up themselves,
   *   because the queue may have dropped it by then.
   */
  wake(ticket: string, viewOf: () => View): void {
    if (this.#count === 0) return;
    const waiters = this.#byTicket.get(ticket);
    if (waiters === undefined) return;
    const view = viewOf();
    for (const wake of [...waiters]) wake(view);
  }

  /** Wakes all waiters, so that they look their items up again. */
  wakeAll(): void {
    for (const waiters of [...this.#byTicket.values()]) {
      for (const wake of [...waiters]) wake(undefined);
    }
  }
}
