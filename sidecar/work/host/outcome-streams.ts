/** Delivers outcomes to subscribers, and to calls that wait for one job. */
import type { OutcomeEvent, ProducerService, Unsubscribe } from "../service/work-service.ts";
import type { Timers } from "../../../runtime/index.ts";

type SubscriptionOptions = Parameters<ProducerService["subscribeOutcomes"]>[1];

interface Subscriber extends SubscriptionOptions {
  readonly listener: (event: OutcomeEvent) => void;
}

/** Publishes the outcomes of one Demand to the `Produce` streams of this pod. */
export class OutcomeStreams {
  readonly #subscribers = new Set<Subscriber>();

  publish(event: OutcomeEvent): void {
    for (const { listener } of this.#subscribers) listener(event);
  }

  subscribe(options: SubscriptionOptions, listener: Subscriber["listener"]): Unsubscribe {
    const subscriber = { ...options, listener };
    this.#subscribers.add(subscriber);
    return () => {
      this.#subscribers.delete(subscriber);
    };
  }

  /** Ends all subscriptions. A Demand that is configured again under this name has new streams. */
  end(): void {
    for (const { onEnd } of [...this.#subscribers]) onEnd?.();
  }

  /** Notifies subscribers that the queue lacks jobs whose outcomes they may await. */
  notifyMissing(): void {
    for (const { onMissing } of [...this.#subscribers]) onMissing?.();
  }
}

/** The limit of concurrent waits for all job ids of the node. */
export const maxOutcomeWaiters = 20_000;

/**
 * The calls that wait for a job id's outcome. Each is woken once: by the outcome, by its timeout,
 * or when its client disconnects.
 */
export class OutcomeWaiters<View> {
  readonly #timers: Timers;
  readonly #byId = new Map<string, Set<(view: View | undefined) => void>>();
  #count = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Whether the limit of waiters is reached. */
  get isFull(): boolean {
    return this.#count >= maxOutcomeWaiters;
  }

  /** @returns the job with its outcome. Undefined after `waitMs`, an abort or `wakeAll`. */
  wait(id: string, waitMs: number, signal?: AbortSignal): Promise<View | undefined> {
    if (waitMs <= 0 || signal?.aborted === true) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const waiters = this.#byId.get(id) ?? new Set();
      this.#byId.set(id, waiters);
      const wake = (view: View | undefined): void => {
        cancelTimer();
        signal?.removeEventListener("abort", giveUp);
        waiters.delete(wake);
        this.#count -= 1;
        if (waiters.size === 0) this.#byId.delete(id);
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
   * Wakes the waiters of a job id that now has an outcome.
   * @param viewOf is only called if there are waiters. They cannot look the job up themselves,
   *   because the queue may have dropped it by then.
   */
  wake(id: string, viewOf: () => View): void {
    if (this.#count === 0) return;
    const waiters = this.#byId.get(id);
    if (waiters === undefined) return;
    const view = viewOf();
    for (const wake of [...waiters]) wake(view);
  }

  /** Wakes all waiters, so that they look their jobs up again. */
  wakeAll(): void {
    for (const waiters of [...this.#byId.values()]) {
      for (const wake of [...waiters]) wake(undefined);
    }
  }
}
