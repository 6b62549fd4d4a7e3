/** The producer's side: items go out, outcomes come back. */
import type { Message } from "@bufbuild/protobuf";
import type { AddOptions } from "../work/work-service.ts";
import {
  descriptorSetOf,
  messageCodec,
  type MessageCodec,
  type MessageInput,
} from "../contract/message-codec.ts";
import { Activity } from "./activity.ts";
import { resolveGraceMs, type CloseOptions } from "./close-options.ts";
import { checkName, defaultName } from "./default-name.ts";
import { resolveDemandSettings, type DemandOptions } from "./demand-options.ts";
import {
  decodeOutcome,
  systemOutcome,
  type CarriedOutcome,
  type Outcome,
  type SystemError,
} from "./outcome.ts";
import { thisProgram, type BackendHold, type Host } from "./program.ts";
import { SdkError } from "./sdk-error.ts";
import { TicketBook } from "./ticket-book.ts";
import { TicketEntry, type Ticket } from "./ticket.ts";
import type { AddAnswer, DemandLink, DemandSpec } from "./work-backend.ts";
import { errorText } from "../../runtime/error-text.ts";

/** Options of an item. All durations are in ms from now. */
export type WorkItemOptions = Omit<AddOptions, "submitter" | "origin">;

/** What a handler gets besides the request and the outcome. */
export interface HandlerContext {
  /** Id of the item. Undefined if it was refused. */
  readonly ticket: string | undefined;
}

/** Gets each outcome. If it throws, the SDK reports a warning. */
export type OutcomeHandler<Req extends Message, Res extends Message> = (
  item: Req,
  outcome: Outcome<Res>,
  context: HandlerContext,
) => void | Promise<void>;

/** A program that adds items before it announces does so sooner, ms. */
const announceReminderMs = 2_000;

/** After the grace of `close`, handlers of tickets that end by it get this long, ms. */
const handlerGraceMs = 1_000;

const closedOutcome = {
  run: 0,
  kind: "system",
  system: {
    code: "DEMAND_CLOSED",
    message: "The program closed the Demand before the outcome arrived.",
  },
} as const satisfies CarriedOutcome;

/** Asks for work: its items wait in a queue until a worker takes them. */
export class Demand<Req extends Message, Res extends Message> {
  /** The name, as in manifests and in `spillway status`. */
  readonly name: string;
  /**
   * Resolves when the queue accepts items. If a sidecar or a manifest is missing, it waits. It
   * rejects with an SdkError only if the Demand is closed before.
   */
  readonly announced: Promise<void>;
  readonly #announced = Promise.withResolvers<void>();
  readonly #linked = Promise.withResolvers<DemandLink | undefined>();
  readonly #request: MessageCodec<Req>;
  readonly #response: MessageCodec<Res>;
  readonly #spec: DemandSpec;
  readonly #host: Host;
  readonly #book = new TicketBook<TicketEntry<Req, Res>>();
  readonly #activity = new Activity();
  readonly #closing = new AbortController();
  #handler: OutcomeHandler<Req, Res> | undefined;
  #hold: BackendHold | undefined;
  #link: DemandLink | undefined;
  #accepting = true;
  /** What waits to be handed over, or for the answer to that. */
  readonly #adding = { count: 0, bytes: 0 };
  /** Last add of each ordering key that is under way. */
  readonly #chains = new Map<string, Promise<AddAnswer>>();
  #closed: Promise<void> | undefined;
  #reminder: NodeJS.Timeout | undefined;

  /**
   * @param host the program it belongs to; tests pass their own.
   * @throws {SdkError} `INVALID_OPTION` naming the option, its value and its bound.
   */
  constructor(options: DemandOptions<Req, Res>, host: Host = thisProgram) {
    const { request, response } = options;
    this.#request = messageCodec(request, [request, response]);
    this.#response = messageCodec(response, [request, response]);
    this.name = checkName(options.name ?? defaultName(request.typeName));
    this.#spec = {
      name: this.name,
      contract: {
        request: request.typeName,
        response: response.typeName,
        descriptorSet: () => descriptorSetOf([request, response]),
      },
      settings: resolveDemandSettings(options),
    };
    this.#host = host;
    this.announced = this.#announced.promise;
    this.announced.catch(() => undefined);
  }

  /** Sets one handler for all outcomes. Call it before you add the first item. */
  handler(handler: OutcomeHandler<Req, Res>): this {
    this.#handler = handler;
    return this;
  }

  /**
   * Starts sending items to workers. You may call it more than once.
   * @throws {SdkError} `NOT_CONFIGURED`.
   */
  announce(): void {
    if (this.#link !== undefined || !this.#accepting) {
      return;
    }
    clearTimeout(this.#reminder);
    const hold = this.#host.acquire();
    this.#hold = hold;
    this.#link = hold.backend.openDemand(this.#spec, {
      onOutcome: (ticket, outcome) => this.#onOutcome(ticket, outcome),
      openTickets: () => this.#book.openTickets(),
    });
    this.#linked.resolve(this.#link);
    this.#link.announce().then(this.#announced.resolve, this.#announced.reject);
  }

  /**
   * Adds an item. It waits until `announce` was called. Items with the same `orderingKey` are sent
   * in the order of the calls.
   * @param request a message, or a plain object with its fields.
   * @returns a ticket, at once. If the item is refused, its outcome has the kind `system`.
   */
  addWorkItem(request: MessageInput<Req>, options: WorkItemOptions = {}): Ticket<Res> {
    if (this.#link === undefined) this.#remindOfAnnounce();
    const entry = new TicketEntry<Req, Res>(this.#request.create(request));
    this.#activity.begin();
    const bytes = this.#encode(entry.request);
    if (bytes instanceof Uint8Array) {
      void this.#submit(entry, bytes, options);
    } else {
      // Not in this turn: its handler would run before the caller has the ticket.
      queueMicrotask(() => this.#settle(entry, bytes, undefined));
    }
    return entry.ticket;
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

  /** Keeps a program alive until then that would end without a word, as nothing else runs in it. */
  #remindOfAnnounce(): void {
    if (!this.#accepting) return;
    this.#reminder ??= setTimeout(() => {
      const message = `The Demand ${this.name} has items, but sends them to nobody yet. Call its announce().`;
      this.#host.warn({ code: "NOT_ANNOUNCED", message });
    }, announceReminderMs);
  }

  async #close(graceMs: number): Promise<void> {
    clearTimeout(this.#reminder);
    if (this.#link !== undefined) {
      await this.#activity.whenIdle(graceMs);
    }
    this.#closing.abort();
    this.#linked.resolve(undefined);
    for (const [ticket, entry] of this.#book.takeAll()) {
      this.#settle(entry, closedOutcome, ticket);
    }
    this.#announced.reject(new SdkError("CLOSED", closedOutcome.system.message));
    await this.#link?.close();
    // The handlers of what was settled just now.
    await this.#activity.whenIdle(handlerGraceMs);
    await this.#hold?.release();
  }

  #encode(request: Req): Uint8Array | CarriedOutcome {
    try {
      return this.#request.toBinary(request);
    } catch (error) {
      const reason = errorText(error);
      return systemOutcome(
        "INVALID_PAYLOAD",
        `The item is not a valid ${this.#request.typeName}: ${reason}.`,
      );
    }
  }

  /** Hands one item over and keeps its entry until the outcome comes. Never rejects. */
  async #submit(
    entry: TicketEntry<Req, Res>,
    bytes: Uint8Array,
    options: WorkItemOptions,
  ): Promise<void> {
    this.#adding.count += 1;
    this.#adding.bytes += bytes.length;
    this.#book.adding();
    const answer = await this.#addInOrder(entry, bytes, options);
    this.#adding.count -= 1;
    this.#adding.bytes -= bytes.length;
    if (!answer.ok) {
      this.#book.refused();
      const { code, message } = answer.refusal;
      this.#settle(entry, systemOutcome(code, message), undefined);
      return;
    }
    const { ticket } = answer;
    const early = this.#book.added(ticket, entry);
    entry.taken(ticket);
    if (early !== undefined) {
      this.#onOutcome(ticket, early);
      return;
    }
    onAbort(entry.cancelled, () => void this.#link?.cancel(ticket));
  }

  #addInOrder(
    entry: TicketEntry<Req, Res>,
    bytes: Uint8Array,
    options: WorkItemOptions,
  ): Promise<AddAnswer> {
    const refusal = this.#localRefusal();
    if (refusal !== undefined) {
      return Promise.resolve({ ok: false, refusal });
    }
    const key = options.orderingKey;
    const add = (): Promise<AddAnswer> => this.#add(entry, bytes, options);
    if (key === undefined) {
      return add();
    }
    const answer = (this.#chains.get(key) ?? Promise.resolve()).then(add);
    this.#chains.set(key, answer);
    void answer.then(() => {
      if (this.#chains.get(key) === answer) {
        this.#chains.delete(key);
      }
    });
    return answer;
  }

  async #add(
    entry: TicketEntry<Req, Res>,
    bytes: Uint8Array,
    options: WorkItemOptions,
  ): Promise<AddAnswer> {
    const cancelled = Promise.withResolvers<"cancelled">();
    onAbort(entry.cancelled, () => cancelled.resolve("cancelled"));
    const link = await Promise.race([this.#linked.promise, cancelled.promise]);
    if (link === "cancelled" || entry.cancelled.aborted) {
      const message = "The item was cancelled before it was sent.";
      return { ok: false, refusal: { code: "CANCELLED", message } };
    }
    if (link === undefined) {
      return { ok: false, refusal: closedOutcome.system };
    }
    const answer = await link.add(bytes, options, this.#closing.signal);
    return answer.ok || !this.#closing.signal.aborted
      ? answer
      : { ok: false, refusal: closedOutcome.system };
  }

  /** What this object itself refuses: it is closed, or too much waits to be handed over. */
  #localRefusal(): SystemError | undefined {
    const { maxItems, maxBytes } = this.#spec.settings.queue;
    const { count, bytes } = this.#adding;
    if (!this.#accepting) {
      return closedOutcome.system;
    }
    if (count <= maxItems && bytes <= maxBytes) {
      return undefined;
    }
    const message =
      `${count} items with ${bytes} bytes wait to be sent. Allowed are queue.maxItems ` +
      `${maxItems} and queue.maxBytes ${maxBytes}. Add fewer items at once.`;
    return { code: "QUEUE_FULL", message };
  }

  #onOutcome(ticket: string, carried: CarriedOutcome): void {
    const ended = this.#book.outcome(ticket, carried);
    ended?.entries.forEach((entry, index) => {
      // Two calls with one idempotency key are one item: the handler sees it once.
      this.#settle(entry, carried, ticket, ended.firstTold && index === 0);
    });
  }

  #settle(
    entry: TicketEntry<Req, Res>,
    carried: CarriedOutcome,
    ticket: string | undefined,
    tell = true,
  ): void {
    const outcome = decodeOutcome(this.#response, carried);
    entry.settle(outcome);
    if (!tell) {
      this.#activity.end();
      return;
    }
    void this.#tell(entry.request, outcome, ticket).finally(() => this.#activity.end());
  }

  async #tell(item: Req, outcome: Outcome<Res>, ticket: string | undefined): Promise<void> {
    try {
      await this.#handler?.(item, outcome, { ticket });
    } catch (error) {
      const message = `The handler of the Demand ${this.name} threw an error for item ${ticket ?? "(refused)"}.`;
      this.#host.warn({ code: "HANDLER_FAILED", message, cause: error });
    }
  }
}

function onAbort(signal: AbortSignal, listener: () => void): void {
  if (signal.aborted) {
    listener();
  } else {
    signal.addEventListener("abort", listener, { once: true });
  }
}
