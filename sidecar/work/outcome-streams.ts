/**
 * The outcomes of one demand for whoever listens. The queue numbers and keeps them; here they get
 * ids that a reader resumes from, also after a restart of the node.
 */
import type { ItemView, OutcomeEvent, ProducerService, Unsubscribe } from "./work-service.ts";
import type { ItemSnapshot, OutcomeEntry } from "./engine/index.ts";
import type { Timers } from "../../runtime/index.ts";

/** What the streams read. */
export interface OutcomeSource {
  /** Outcomes after a number as far as they are kept, oldest first, at most `limit`. */
  outcomes(after: number, limit: number): readonly OutcomeEntry[];
}

/** What the streams need from the node. */
export interface OutcomeStreamsComponents {
  /** Makes ids of another start of the node recognisable. */
  readonly incarnation: number;
  readonly source: OutcomeSource;
  readonly viewOf: (item: ItemSnapshot) => ItemView;
}

interface Subscriber {
  readonly submitter: string | undefined;
  readonly listener: (event: OutcomeEvent) => void;
  readonly onEnd: (() => void) | undefined;
  readonly onMoved: (() => void) | undefined;
}

/** Entries read from the queue at once while replaying. */
const replayPage = 1_000;

/** Replays kept outcomes and hands on new ones. */
export class OutcomeStreams {
  readonly #components: OutcomeStreamsComponents;
  readonly #idPrefix: string;
  readonly #subscribers = new Set<Subscriber>();

  constructor(components: OutcomeStreamsComponents) {
    this.#components = components;
    this.#idPrefix = components.incarnation.toString(36);
  }

  /** Tells whoever listens. */
  append(entry: OutcomeEntry): void {
    if (this.#subscribers.size === 0) return;
    // One for all: what is made of it for one serves the others.
    const event = this.#eventOf(entry);
    for (const subscriber of this.#subscribers) tell(subscriber, entry, event);
  }

  /**
   * Replays what came after `afterId` and is still kept, then tells of each new outcome.
   * @param options.afterId id of an earlier event; one of another start replays all that is kept.
   */
  subscribe(
    options: Parameters<ProducerService["subscribeOutcomes"]>[1],
    listener: (event: OutcomeEvent) => void,
  ): Unsubscribe {
    const { submitter, onEnd, onMoved } = options;
    const subscriber: Subscriber = { submitter, listener, onEnd, onMoved };
    if (options.afterId !== undefined) {
      this.#replay(subscriber, this.#numberOf(options.afterId));
    }
    this.#subscribers.add(subscriber);
    return () => {
      this.#subscribers.delete(subscriber);
    };
  }

  /** Nothing follows: a demand that is configured again under this name has other streams. */
  end(): void {
    for (const { onEnd } of [...this.#subscribers]) onEnd?.();
  }

  /** Another pod continues some or all items. */
  moved(): void {
    for (const { onMoved } of [...this.#subscribers]) onMoved?.();
  }

  #replay(subscriber: Subscriber, after: number): void {
    let last = after;
    for (;;) {
      const page = this.#components.source.outcomes(last, replayPage);
      for (const entry of page) tell(subscriber, entry, this.#eventOf(entry));
      const end = page.at(-1);
      if (end === undefined || page.length < replayPage) {
        return;
      }
      last = end.number;
    }
  }

  #eventOf({ number, item }: OutcomeEntry): OutcomeEvent {
    const id = `${this.#idPrefix}-${number.toString(36)}`;
    return { id, item: this.#components.viewOf(item), submitter: item.submitter };
  }

  #numberOf(id: string): number {
    const [incarnation, number] = id.split("-");
    const known = Number.parseInt(incarnation ?? "", 36) === this.#components.incarnation;
    const parsed = Number.parseInt(number ?? "", 36);
    return known && Number.isSafeInteger(parsed) ? parsed : 0;
  }
}

function tell({ submitter, listener }: Subscriber, entry: OutcomeEntry, event: OutcomeEvent): void {
  if (submitter === undefined || submitter === entry.item.submitter) listener(event);
}

/** Waits at once, over all tickets of the node. docs/limits.md names it. */
export const maxOutcomeWaiters = 20_000;

/**
 * Calls that wait for a ticket's outcome. Wakes each once: at the outcome, at its time, or when its
 * client is gone.
 */
export class OutcomeWaiters<View> {
  readonly #timers: Timers;
  readonly #byTicket = new Map<string, Set<(view: View | undefined) => void>>();
  #count = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** True when one more would be over the bound. */
  get full(): boolean {
    return this.#count >= maxOutcomeWaiters;
  }

  /**
   * @returns the item with its outcome, as it was told; undefined after `waitMs`, when `signal`
   *   aborts and after `wakeAll`.
   */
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
   * To be called when a ticket has an outcome.
   * @param viewOf asked only if somebody waits. It may be gone from the queue when they look.
   */
  wake(ticket: string, viewOf: () => View): void {
    if (this.#count === 0) return;
    const waiters = this.#byTicket.get(ticket);
    if (waiters === undefined) return;
    const view = viewOf();
    for (const wake of [...waiters]) wake(view);
  }

  /** Wakes everybody: the node ends, or has handed a queue over. */
  wakeAll(): void {
    for (const waiters of [...this.#byTicket.values()]) {
      for (const wake of [...waiters]) wake(undefined);
    }
  }
}
