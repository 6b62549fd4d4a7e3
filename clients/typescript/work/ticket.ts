import type { Outcome } from "./outcome.ts";

/**
 * What `addWorkItem` returns: promises of a job's id and its outcome. Write `await
 * ticket.outcome`, not `await ticket`. If the job is refused and you have read neither, the SDK
 * warns with `JOBS_REFUSED`.
 */
export interface Ticket<Res> {
  /** Id of the job. Rejects with a JobError if the job was refused. */
  readonly id: Promise<string>;
  /**
   * How the job ended. It never rejects, because errors are outcomes too. Reading this property
   * asks the queue for the outcome, which works for as long as it is retained.
   */
  readonly outcome: Promise<Outcome<Res>>;
  /**
   * Cancels the job. If this came in time, the outcome is `CANCELLED`. Other adds may share a
   * job with an `idempotencyKey` or a `uniqueKey`. So once such an add was sent, this has no
   * effect until `id` has resolved.
   */
  cancel(): void;
}

/** How a ticket reaches its Demand. `id` and `outcome` are called at most once each. */
export interface TicketSource<Res> {
  id(): Promise<string>;
  outcome(): Promise<Outcome<Res>>;
  cancel(): void;
}

/** An object literal with getters would be slow, and V8 would retain the first one's closure. */
export class IssuedTicket<Res> implements Ticket<Res> {
  readonly cancel: () => void;
  readonly #source: TicketSource<Res>;
  #id: Promise<string> | undefined;
  #outcome: Promise<Outcome<Res>> | undefined;

  constructor(source: TicketSource<Res>) {
    this.cancel = () => source.cancel();
    this.#source = source;
    Object.freeze(Object.defineProperties(this, ownGetters));
  }

  get id(): Promise<string> {
    if (this.#id !== undefined) return this.#id;
    this.#id = this.#source.id();
    // A program may take both promises, and await only the outcome.
    this.#id.catch(() => undefined);
    return this.#id;
  }

  get outcome(): Promise<Outcome<Res>> {
    return (this.#outcome ??= this.#source.outcome());
  }
}

/** A spread of a ticket copies only its own properties. */
const ownGetters = Object.fromEntries(
  ["id", "outcome"].map((name) => [
    name,
    { ...Object.getOwnPropertyDescriptor(IssuedTicket.prototype, name), enumerable: true },
  ]),
);
