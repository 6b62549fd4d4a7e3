import type { Outcome } from "./outcome.ts";
import { SdkError } from "../sdk-error.ts";

/**
 * An added item: promises of its id and its outcome. Write `await ticket.outcome`, not `await
 * ticket`. You need not await either promise.
 */
export interface Ticket<Res> {
  /** Id of the item. Rejects with an SdkError `ITEM_REFUSED` if the item was refused. */
  readonly id: Promise<string>;
  /**
   * How the item ended. It never rejects, because errors are outcomes too. By default, failed
   * attempts are retried for about two hours. For an earlier answer, set `deadlineMs`, throw
   * `RejectError` in the worker, or lower the Demand's `retry.maxAttempts`.
   */
  readonly outcome: Promise<Outcome<Res>>;
  /** Cancels the item. If this came in time, the outcome is `CANCELLED`. */
  cancel(): void;
}

/** The Demand's side of a Ticket, which settles its promises. */
export class TicketEntry<Req, Res> {
  readonly request: Req;
  readonly ticket: Ticket<Res>;
  /** Whether the item has an idempotency key, so that other entries may have the same id. */
  readonly isKeyed: boolean;
  readonly #id = Promise.withResolvers<string>();
  readonly #outcome = Promise.withResolvers<Outcome<Res>>();

  constructor(request: Req, isKeyed: boolean, cancel: () => void) {
    this.request = request;
    this.isKeyed = isKeyed;
    // A caller may use neither promise: a refused id must not become an unhandled rejection.
    this.#id.promise.catch(() => undefined);
    this.ticket = Object.freeze({
      id: this.#id.promise,
      outcome: this.#outcome.promise,
      cancel,
    });
  }

  /** The queue has accepted the item. */
  accept(id: string): void {
    this.#id.resolve(id);
  }

  /** The item ended, or was refused before it had an id. */
  settle(outcome: Outcome<Res>): void {
    if (outcome.kind === "system") {
      const { code, message } = outcome.system;
      // No effect when the id is known.
      this.#id.reject(new SdkError("ITEM_REFUSED", message, { refusal: { code, message } }));
    }
    this.#outcome.resolve(outcome);
  }
}
