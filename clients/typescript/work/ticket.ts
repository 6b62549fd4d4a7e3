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
  /**
   * Cancels the item. If this came in time, the outcome is `CANCELLED`. Other adds may share an
   * item with an `idempotencyKey` or a `uniqueKey`. So once such an add was sent, this has no
   * effect until `id` has resolved.
   */
  cancel(): void;
}

/** The Demand's side of a Ticket, which settles its promises. It does not refer to the ticket. */
export class TicketEntry<Req, Res> {
  /** Only the Demand's handler needs the request, so without one it is dropped on acceptance. */
  forHandler: { readonly request: Req } | undefined;
  /** Whether the item has an idempotency key, so that other entries may have the same id. */
  readonly isKeyed: boolean;
  /** Whether the program has read `outcome`, and so may be waiting for it without the ticket. */
  isAwaited = false;
  /** The number of its add. 0 if it was refused at once. */
  number = 0;
  /** The ticket's `cancel`, until the item is accepted. It may outlive the ticket. */
  cancel: (() => void) | undefined;
  readonly #id = Promise.withResolvers<string>();
  readonly #outcome = Promise.withResolvers<Outcome<Res>>();

  constructor(request: Req, isKeyed: boolean) {
    this.forHandler = { request };
    this.isKeyed = isKeyed;
    // A caller may use neither promise: a refused id must not become an unhandled rejection.
    this.#id.promise.catch(() => undefined);
  }

  /** Creates the ticket. Call it once. */
  issue(cancel: () => void): Ticket<Res> {
    this.cancel = cancel;
    return new IssuedTicket(this, this.#id.promise, cancel);
  }

  /** The program has read `outcome`. */
  awaitOutcome(): Promise<Outcome<Res>> {
    this.isAwaited = true;
    return this.#outcome.promise;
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

/** An object literal with a getter would be slow, and V8 would retain the first one's closure. */
class IssuedTicket<Res> implements Ticket<Res> {
  readonly id: Promise<string>;
  readonly cancel: () => void;
  readonly #entry: TicketEntry<unknown, Res>;

  constructor(entry: TicketEntry<unknown, Res>, id: Promise<string>, cancel: () => void) {
    this.id = id;
    this.cancel = cancel;
    this.#entry = entry;
    Object.freeze(Object.defineProperty(this, "outcome", ownOutcome));
  }

  get outcome(): Promise<Outcome<Res>> {
    return this.#entry.awaitOutcome();
  }
}

/** A spread of a ticket copies only its own properties. */
const ownOutcome = {
  ...Object.getOwnPropertyDescriptor(IssuedTicket.prototype, "outcome"),
  enumerable: true,
};
