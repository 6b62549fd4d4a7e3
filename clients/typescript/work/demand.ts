/** The producer's API. It adds items and delivers their outcomes. */
import { RecentMap } from "../../../runtime/pure/collections/recent-map.ts";
import type { MessageCodec, MessageInput } from "../../../sidecar/contract/message-codec.ts";
import { WaitGroup } from "./wait-group.ts";
import { resolveGraceMs, type CloseOptions } from "../close-options.ts";
import { resolveProgramContract } from "./contract-options.ts";
import { resolveDemandSettings, type DemandOptions } from "./demand-options.ts";
import { type ItemStatus, itemStatusOf } from "./lookups.ts";
import { checkFunction, checkOptions, type OptionTypes } from "../option-types.ts";
import { decodeOutcome, type Outcome, refusedOutcome, type SystemError } from "./outcome.ts";
import { Producer, type WorkItemOptions } from "./producer.ts";
import { thisProgram, type BackendHold, type Host } from "../program.ts";
import { SdkError } from "../sdk-error.ts";
import { TicketEntry, type Ticket } from "./ticket.ts";
import { startSpan } from "./tracing.ts";
import type { DemandSpec } from "./work-backend.ts";
import { errorMessage } from "../../../runtime/error-message.ts";

export type { WorkItemOptions } from "./producer.ts";

/** The context that a handler gets besides the request and the outcome. */
export interface HandlerContext {
  /** Id of the item. Undefined if it was refused. */
  readonly ticket: string | undefined;
}

/** Gets each outcome. If it throws, the SDK reports a warning. */
export type OutcomeHandler<Req, Res> = (
  item: Req,
  outcome: Outcome<Res>,
  context: HandlerContext,
) => void | Promise<void>;

/** Warn if a program has added items but not called `announce` within this time. */
const announceReminderMs = 2_000;

/** The extra time for the handlers of items that `close` ends after its grace period. */
const handlerGraceMs = 1_000;

/** For how many items with an idempotency key the handled run is remembered. */
const maxHandledKeyed = 10_000;

const itemOptionTypes: OptionTypes<WorkItemOptions> = {
  idempotencyKey: "string",
  orderingKey: "string",
  fairnessKey: "string",
  uniqueKey: "string",
  priority: "number",
  delayMs: "number",
  runAt: "unchecked",
  deadlineMs: "number",
  traceparent: "string",
};

const closedError: SystemError = {
  code: "DEMAND_CLOSED",
  message: "The program closed the Demand before the outcome arrived.",
};

/** Asks for work: its items wait in a queue until a worker takes them. */
export class Demand<Req = unknown, Res = unknown> {
  /** The name, as in manifests and in `spillway status`. */
  readonly name: string;
  /**
   * Resolves when the queue accepts items. If a sidecar or a manifest is missing, it waits. It
   * rejects with an SdkError only if the Demand is closed before.
   */
  readonly announced: Promise<void>;
  readonly #announced = Promise.withResolvers<void>();
  readonly #request: MessageCodec<Req>;
  readonly #response: MessageCodec<Res>;
  readonly #spec: DemandSpec;
  readonly #host: Host;
  readonly #producer: Producer<TicketEntry<Req, Res>>;
  /** The last run that the handler has seen, by ticket. */
  readonly #handledRuns = new RecentMap<string, number>(maxHandledKeyed);
  readonly #inFlight = new WaitGroup();
  /** Notices the tickets that the program has dropped without having read `outcome`. */
  readonly #dropped = new FinalizationRegistry<number>((number) => {
    this.#producer.forget(number, ({ isAwaited }) => !isAwaited);
  });
  #handler: OutcomeHandler<Req, Res> | undefined;
  #hold: BackendHold | undefined;
  #accepting = true;
  #closed: Promise<void> | undefined;
  #reminder: NodeJS.Timeout | undefined;

  /**
   * @param host the program that the Demand belongs to. Tests pass their own.
   * @throws {SdkError} `INVALID_OPTION`, with the option, its value and its limit.
   */
  constructor(options: DemandOptions<Req, Res>, host: Host = thisProgram) {
    const contract = resolveProgramContract(options);
    this.#request = contract.request;
    this.#response = contract.response;
    this.name = contract.name;
    this.#spec = {
      name: this.name,
      contract: contract.spec,
      settings: resolveDemandSettings(options),
    };
    this.#host = host;
    this.#producer = new Producer(this.#spec, {
      onOpened: this.#announced.resolve,
      onAccepted: (entry, ticket) => this.#accept(entry, ticket),
      onForgottenEnded: () => this.#inFlight.done(),
      onOutcome: (entry, outcome) => {
        this.#settle(entry, decodeOutcome(this.#response, outcome), outcome.ticket);
      },
      onRefused: (entry, refusal, ticket) => this.#settle(entry, refusedOutcome(refusal), ticket),
      onFailed: ({ message }) => this.#announced.reject(new SdkError("NODE_FAILED", message)),
    });
    this.announced = this.#announced.promise;
    this.announced.catch(() => undefined);
  }

  /** Sets one handler for all outcomes. Call it before you add the first item. */
  handler(handler: OutcomeHandler<Req, Res>): this {
    checkFunction("The handler", handler);
    this.#handler = handler;
    return this;
  }

  /**
   * Starts sending items to workers. You may call it more than once.
   * @throws {SdkError} `NOT_CONFIGURED`.
   */
  announce(): void {
    if (this.#hold !== undefined || !this.#accepting) {
      return;
    }
    clearTimeout(this.#reminder);
    this.#hold = this.#host.acquire();
    this.#producer.connect(this.#hold.backend.openDemand(this.#spec), this.#host.warn);
  }

  /**
   * Adds an item. It waits until `announce` was called. Items with the same `orderingKey` are sent
   * in the order of the calls.
   * @param request a message, or a plain object with its fields. In a JSON contract, any value that
   *   `JSON.stringify` takes.
   * @returns a ticket, at once. If the item is refused, its outcome has the kind `system`.
   * @throws {SdkError} `INVALID_OPTION` for an option that is unknown or has the wrong type.
   */
  addWorkItem(request: MessageInput<Req>, options: WorkItemOptions = {}): Ticket<Res> {
    checkOptions("addWorkItem", options, itemOptionTypes);
    if (this.#hold === undefined) this.#scheduleAnnounceReminder();
    const isKeyed = options.idempotencyKey !== undefined;
    const message = this.#request.create(request);
    const entry = new TicketEntry<Req, Res>(message, isKeyed);
    const issued = entry.issue(() => this.#producer.cancel(entry.number));
    this.#inFlight.add();
    const span = startSpan("send", this.name, options.traceparent);
    if (span !== undefined) {
      issued.id.then(
        (ticket) => span.end(ticket, undefined),
        (error: unknown) =>
          span.end(undefined, error instanceof SdkError ? error.refusal?.code : "INTERNAL"),
      );
    }
    const traced = span === undefined ? options : { ...options, traceparent: span.traceparent };
    const added: number | SystemError = this.#add(entry, message, traced);
    if (typeof added !== "number") {
      // Deferred, or the handler would run before the caller has the ticket.
      queueMicrotask(() => this.#settle(entry, refusedOutcome(added), undefined));
      return issued;
    }
    entry.number = added;
    const { testMode } = this.#host;
    if (testMode === undefined) return issued;
    const sent = this.#request.fromBinary(this.#request.toBinary(message));
    return testMode.observe(issued, { demand: this.name, request: sent, options: { ...options } });
  }

  /**
   * Looks up an item of this Demand by its ticket, whichever pod has added it. It does not wait for
   * the outcome. It calls `announce`.
   * @returns undefined if the ticket is unknown, or its outcome is no longer retained.
   * @throws {SdkError} `LOOKUP_FAILED`, whose `refusal` has a code such as `QUEUE_AWAY`.
   */
  async lookup(ticket: string): Promise<ItemStatus<Res> | undefined> {
    this.announce();
    return itemStatusOf(this.#response, await this.#producer.lookups.lookup(ticket));
  }

  /**
   * Takes no more items and waits for the outcomes of the current ones. With a sidecar, unfinished
   * items continue there, but their tickets end with `DEMAND_CLOSED`.
   * @throws {SdkError} `INVALID_OPTION`.
   */
  close(options: CloseOptions = {}): Promise<void> {
    const graceMs = resolveGraceMs(options);
    this.#accepting = false;
    this.#closed ??= this.#close(graceMs);
    return this.#closed;
  }

  /** Calls `close()`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** The timer also keeps an otherwise idle program alive, so that it does not exit silently. */
  #scheduleAnnounceReminder(): void {
    if (!this.#accepting) return;
    this.#reminder ??= setTimeout(() => {
      const message = `The Demand ${this.name} has items, but sends them to nobody yet. Call its announce().`;
      this.#host.warn({ code: "NOT_ANNOUNCED", message });
    }, announceReminderMs);
  }

  async #close(graceMs: number): Promise<void> {
    clearTimeout(this.#reminder);
    if (this.#hold !== undefined) await this.#inFlight.wait(graceMs, this.#host.testMode);
    this.#announced.reject(new SdkError("CLOSED", closedError.message));
    await this.#producer.close(closedError);
    // Wait for the handlers of the items that were just settled.
    await this.#inFlight.wait(handlerGraceMs);
    await this.#hold?.release();
  }

  /** @returns the number of the add, or why it is refused. */
  #add(entry: TicketEntry<Req, Res>, request: Req, options: WorkItemOptions): number | SystemError {
    if (!this.#accepting) return closedError;
    let bytes: Uint8Array;
    try {
      bytes = this.#request.toBinary(request);
    } catch (error) {
      const message = `The item is not a valid ${this.#request.typeName}: ${errorMessage(error)}.`;
      return { code: "INVALID_PAYLOAD", message };
    }
    return this.#producer.add(entry, bytes, { ...options });
  }

  #accept(entry: TicketEntry<Req, Res>, ticket: string): void {
    const { cancel } = entry;
    entry.cancel = undefined;
    entry.accept(ticket);
    if (this.#handler !== undefined) return;
    entry.forHandler = undefined;
    if (cancel !== undefined && !entry.isAwaited) this.#dropped.register(cancel, entry.number);
  }

  #settle(entry: TicketEntry<Req, Res>, outcome: Outcome<Res>, ticket: string | undefined): void {
    entry.settle(outcome);
    const { forHandler } = entry;
    if (!this.#handler || !forHandler || this.#wasHandled(entry, outcome, ticket)) {
      this.#inFlight.done();
    } else void this.#callHandler(forHandler.request, outcome, ticket);
  }

  /** Two calls with one idempotency key are one item, and the handler sees each run of it once. */
  #wasHandled(
    entry: TicketEntry<Req, Res>,
    { run }: Outcome<Res>,
    ticket: string | undefined,
  ): boolean {
    if (!entry.isKeyed || ticket === undefined) return false;
    const handledRun = this.#handledRuns.get(ticket) ?? -1;
    this.#handledRuns.set(ticket, Math.max(run, handledRun));
    return run <= handledRun;
  }

  async #callHandler(item: Req, outcome: Outcome<Res>, ticket: string | undefined): Promise<void> {
    try {
      const call = async () => this.#handler?.(item, outcome, { ticket });
      await (this.#host.testMode?.run(`the handler of the Demand ${this.name}`, call) ?? call());
    } catch (error) {
      const message = `The handler of the Demand ${this.name} threw an error for item ${ticket ?? "(refused)"}.`;
      this.#host.warn({ code: "HANDLER_FAILED", message, cause: error });
    }
    this.#inFlight.done();
  }
}
