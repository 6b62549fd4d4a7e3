/**
 * A program's side of the `Produce` stream (work.proto), and how the SDK reconnects.
 *
 * **The problem.** A stream can end at any time. For an add without a response, the SDK cannot know
 * whether the queue has it. Dropping the add could lose the item, and simply sending it again could
 * create a duplicate.
 *
 * **States.** An add waits in the *backlog* until the window has space, is *pending* until the
 * sidecar responds, and is then *accepted* until its outcome arrives. When a stream ends,
 * `Reconnector` opens another, and all adds return to the backlog. An accepted add is then watched
 * by its ticket. A pending add is sent again, marked as a repeat.
 *
 * **Deduplication.** A producer has one random id for all its streams, and numbers its adds. The
 * queue stores a receipt for each (id, number), and responds to a repeat with the first ticket
 * (work/items/receipts.ts). `confirmedThrough` tells it which receipts it may drop. Adds are sent
 * in the order of their numbers, which also preserves the order within an ordering key.
 *
 * **Dropped tickets.** An accepted add whose outcome nobody can read any more is forgotten. Only
 * their number is counted, so that `close` still waits for them. They are not watched again.
 *
 * **Failures.**
 * - No stream for 60 s: adds without a ticket fail with `SIDECAR_UNREACHABLE`. If one was sent, the
 *   message says that it may have been added. Accepted adds wait without a limit.
 * - The sidecar refuses the stream: new and unsent adds fail at once. Pending adds wait for the 60
 *   s.
 * - The queue has lost an accepted item: the watch reports that, and the SDK does not add it again.
 * - A worker loses its stream: its leases end, its attempts are aborted, and the queue delivers the
 *   items again (worker.ts). So an item is added at most once, but may be attempted more than once.
 */
import { randomUUID } from "node:crypto";
import { types } from "node:util";
import type {
  Outcome,
  ProduceCommand,
  ProduceEvent,
  ProducerOpened,
} from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { validateKey } from "../../../runtime/pure/item-key.ts";
import type { AddOptions } from "../../../sidecar/work/service/work-service.ts";
import { type ClientStreamEnd, type Endpoint, Reconnector } from "../client-stream.ts";
import { Lookups } from "./lookups.ts";
import type { SystemError } from "./outcome.ts";
import type { WarningListener } from "../warning.ts";
import { contractMessage, type DemandSpec, validatePayloadSize } from "./work-backend.ts";

/** Options of an item. All durations are in ms from now. */
export interface WorkItemOptions
  extends Omit<AddOptions, "submitter" | "origin" | "runAtEpochMs" | "withoutOutcome"> {
  /** Instead of `delayMs`: when the item starts, within 366 days. A past time means at once. */
  readonly runAt?: Date;
}

/** Receives the progress of each add. `Item` is the caller's own state for it. */
export interface ProducerListener<Item> {
  onOpened(): void;
  onAccepted(item: Item, ticket: string): void;
  onOutcome(item: Item, outcome: Outcome): void;
  /** The add has ended without an outcome. It has a ticket only if the producer was closed. */
  onRefused(item: Item, refusal: SystemError, ticket: string | undefined): void;
  /** A forgotten add has its outcome, or its stream has ended. */
  onForgottenEnded(): void;
  /** No stream will ever open. */
  onFailed(error: SystemError): void;
}

interface Add<Item> {
  readonly number: number;
  readonly item: Item;
  readonly options: WorkItemOptions;
  readonly addedAtMs: number;
  /** Dropped when the add is accepted. */
  request: Uint8Array;
  ticket: string | undefined;
  wasSent: boolean;
  isCancelled: boolean;
  /** Whether the current stream has accepted it, and so will send its outcome. */
  isWatched: boolean;
  isDropped: boolean;
}

/** An add fails after this long without a stream. The queue retains its receipt for 10 minutes. */
const unreachableTimeoutMs = 60_000;

const maxUint32 = 2 ** 32 - 1;
const noBytes = new Uint8Array(0);

/** The adds of one Demand object, across all its streams. */
export class Producer<Item> {
  readonly lookups = new Lookups();
  readonly #spec: DemandSpec;
  readonly #listener: ProducerListener<Item>;
  /** Every add that has not ended, in the order of the numbers. */
  readonly #adds = new Map<number, Add<Item>>();
  #backlog: Add<Item>[] = [];
  #backlogStart = 0;
  /** The adds without a ticket. */
  readonly #unaccepted = { count: 0, bytes: 0 };
  /** The unused part of the window. `commands` is 0 while no stream is open. */
  readonly #credit = { commands: 0, bytes: 0, windowBytes: 0 };
  #reconnector: Reconnector<ProduceCommand, ProduceEvent> | undefined;
  #lastNumber = 0;
  #confirmedThrough = 0;
  /** The forgotten adds whose outcome the current stream has yet to send. */
  #forgotten = 0;
  #lostAtMs = 0;
  /** Why the last stream was refused, until one opens. */
  #refusal: SystemError | undefined;

  constructor(spec: DemandSpec, listener: ProducerListener<Item>) {
    this.#spec = spec;
    this.#listener = listener;
  }

  /** Starts sending. Call it once. */
  connect(endpoint: Endpoint<ProduceCommand, ProduceEvent>, warn: WarningListener): void {
    const value = {
      $typeName: "spillway.app.v1.OpenProducer",
      demand: this.#spec.name,
      contract: contractMessage(this.#spec.contract),
      producerId: randomUUID(),
      name: "",
    } as const;
    this.#lostAtMs = performance.now();
    this.#reconnector = new Reconnector({
      endpoint,
      warn,
      subject: `Demand ${this.#spec.name}`,
      open: command({ case: "open", value }),
      onEvent: (event) => this.#onEvent(event),
      onEnd: (end) => this.#onEnd(end),
    });
  }

  /** @returns the add's number, or why it is refused at once. The listener is called later. */
  add(item: Item, request: Uint8Array, options: WorkItemOptions): number | SystemError {
    const refusal = this.#refusal ?? validateAdd(request, options) ?? this.#checkCapacity(request);
    if (refusal !== undefined) return refusal;
    this.#lastNumber += 1;
    const add: Add<Item> = {
      number: this.#lastNumber,
      item,
      // The caller may change its Date before the add is sent.
      options: options.runAt ? { ...options, runAt: new Date(options.runAt) } : options,
      addedAtMs: performance.now(),
      request,
      ticket: undefined,
      wasSent: false,
      isCancelled: false,
      isWatched: false,
      isDropped: false,
    };
    this.#adds.set(add.number, add);
    this.#backlog.push(add);
    this.#unaccepted.count += 1;
    this.#unaccepted.bytes += request.length;
    this.#sendBacklog();
    return add.number;
  }

  /**
   * Cancels an add locally if it was never sent, and otherwise asks its queue to cancel it. A
   * pending add with an idempotency key or a unique key continues: its item may be that of an
   * earlier add, or become that of a later one before the cancellation could be sent.
   */
  cancel(number: number): void {
    const add = this.#adds.get(number);
    if (add === undefined || add.isCancelled) return;
    const mayBeShared = (add.options.idempotencyKey ?? add.options.uniqueKey) !== undefined;
    if (mayBeShared && add.wasSent && add.ticket === undefined) return;
    add.isCancelled = true;
    if (add.ticket !== undefined) this.#send({ case: "cancel", value: add.ticket });
    else if (!add.wasSent) {
      const message = "The item was cancelled before it was sent.";
      this.#refuse(add, { code: "CANCELLED", message });
    }
  }

  /** Frees the memory of an accepted add, if the caller confirms that it needs no outcome. */
  forget(number: number, isUnwanted: (item: Item) => boolean): void {
    const add = this.#adds.get(number);
    // A cancellation is sent again after a reconnect.
    if (add === undefined || add.isCancelled || !isUnwanted(add.item)) return;
    add.isDropped = true;
    if (add.isWatched) this.#forget(add);
  }

  #forget({ number }: Add<Item>): void {
    this.#adds.delete(number);
    this.#forgotten += 1;
  }

  #endForgotten(count: number): void {
    for (let left = Math.min(count, this.#forgotten); left > 0; left--) {
      this.#forgotten -= 1;
      this.#listener.onForgottenEnded();
    }
  }

  /** Fails every add with this refusal, and closes the stream. */
  async close(refusal: SystemError): Promise<void> {
    this.#refusal = refusal;
    this.lookups.disconnect(refusal, true);
    // Cancellations from this tick must still be sent.
    const hasCancels = [...this.#adds.values()].some(({ isCancelled }) => isCancelled);
    for (const add of this.#adds.values()) this.#refuse(add, refusal);
    if (hasCancels) await this.#reconnector?.stream?.flushed();
    await this.#reconnector?.close();
  }

  #checkCapacity(request: Uint8Array): SystemError | undefined {
    const { maxItems, maxBytes } = this.#spec.settings.queue;
    const count = this.#unaccepted.count + 1;
    const bytes = this.#unaccepted.bytes + request.length;
    if (count <= maxItems && bytes <= maxBytes) return undefined;
    const message =
      `${count} items with ${bytes} bytes wait to be sent. Allowed are queue.maxItems ` +
      `${maxItems} and queue.maxBytes ${maxBytes}. Add fewer items at once.`;
    return { code: "QUEUE_FULL", message };
  }

  #sendBacklog(): void {
    const credit = this.#credit;
    while (credit.commands > 0) {
      const add = this.#backlog[this.#backlogStart];
      if (add === undefined) break;
      if (this.#adds.has(add.number)) {
        if (add.request.length > credit.bytes && credit.bytes < credit.windowBytes) break;
        credit.commands -= 1;
        credit.bytes -= add.request.length;
        this.#sendAdd(add);
      }
      this.#backlogStart += 1;
    }
    if (2 * this.#backlogStart < this.#backlog.length) return;
    this.#backlog = this.#backlog.slice(this.#backlogStart);
    this.#backlogStart = 0;
  }

  #sendAdd(add: Add<Item>): void {
    const { request, options, ticket } = add;
    const number = BigInt(add.number);
    if (ticket !== undefined) {
      this.#send({ case: "watch", value: { $typeName: "spillway.app.v1.Watch", number, ticket } });
      return;
    }
    while (this.#isConfirmed(this.#confirmedThrough + 1)) this.#confirmedThrough += 1;
    const value = {
      $typeName: "spillway.app.v1.Add",
      number,
      request,
      repeat: add.wasSent,
      withoutOutcome: false,
      confirmedThrough: BigInt(this.#confirmedThrough),
      idempotencyKey: options.idempotencyKey,
      orderingKey: options.orderingKey,
      fairnessKey: options.fairnessKey,
      uniqueKey: options.uniqueKey,
      priority: options.priority,
      delayMs: uint64Of(options.delayMs),
      runAtEpochMs: uint64Of(options.runAt?.getTime()),
      deadlineMs: uint64Of(options.deadlineMs),
      traceparent: options.traceparent?.slice(0, 512),
    } as const;
    add.wasSent = true;
    this.#send({ case: "add", value }, request.length);
  }

  #isConfirmed(number: number): boolean {
    const add = this.#adds.get(number);
    return add === undefined ? number <= this.#lastNumber : add.ticket !== undefined;
  }

  #send(kind: ProduceCommand["kind"], payloadBytes = 0): void {
    this.#reconnector?.stream?.send(command(kind), payloadBytes);
  }

  #onEvent({ kind }: ProduceEvent): void {
    if (kind.case === undefined) return;
    if (kind.case === "opened") {
      this.#onOpened(kind.value);
      return;
    }
    if (kind.case === "lookedUp") {
      this.lookups.onResponse(kind.value);
      return;
    }
    const add = this.#adds.get(Number(kind.value.number));
    if (add === undefined && kind.case === "outcome") this.#endForgotten(1);
    if (add === undefined) return;
    if (kind.case === "outcome") {
      this.#adds.delete(add.number);
      this.#listener.onOutcome(add.item, kind.value);
      return;
    }
    this.#credit.commands += 1;
    this.#credit.bytes += add.request.length;
    if (kind.case === "added") this.#accept(add, kind.value.ticket);
    else {
      const { code = "INTERNAL", message = "" } = kind.value.refusal ?? {};
      this.#refuse(add, { code, message });
    }
    if (this.#backlog.length > 0) this.#sendBacklog();
  }

  #onOpened({ windowCommands, windowBytes }: ProducerOpened): void {
    const adds = [...this.#adds.values()];
    // Watches go first, because a full queue may hold up the adds.
    this.#backlog = [
      ...adds.filter(({ ticket }) => ticket !== undefined),
      ...adds.filter(({ ticket }) => ticket === undefined),
    ];
    this.#backlogStart = 0;
    this.#refusal = undefined;
    this.#lostAtMs = Infinity;
    Object.assign(this.#credit, { commands: windowCommands, bytes: windowBytes, windowBytes });
    this.#sendBacklog();
    this.lookups.connect((value) => this.#send({ case: "lookup", value }));
    this.#listener.onOpened();
  }

  #accept(add: Add<Item>, ticket: string): void {
    if (add.isCancelled) this.#send({ case: "cancel", value: ticket });
    add.isWatched = true;
    if (add.isDropped) this.#forget(add);
    if (add.ticket !== undefined) return;
    this.#dropRequest(add);
    add.ticket = ticket;
    this.#listener.onAccepted(add.item, ticket);
  }

  #refuse(add: Add<Item>, refusal: SystemError): void {
    this.#adds.delete(add.number);
    if (add.ticket === undefined) this.#dropRequest(add);
    this.#listener.onRefused(add.item, refusal, add.ticket);
  }

  #dropRequest(add: Add<Item>): void {
    this.#unaccepted.count -= 1;
    this.#unaccepted.bytes -= add.request.length;
    add.request = noBytes;
  }

  #onEnd({ kind, code, message }: ClientStreamEnd): void {
    const nowMs = performance.now();
    this.#credit.commands = 0;
    this.#lostAtMs = Math.min(this.#lostAtMs, nowMs);
    this.#refusal = kind === "refused" || kind === "failed" ? { code, message } : undefined;
    if (kind === "failed") this.#listener.onFailed({ code, message });
    this.lookups.disconnect(this.#refusal);
    this.#endForgotten(Infinity);
    const unreachable = {
      code: "SIDECAR_UNREACHABLE",
      message: `The sidecar could not be reached for ${unreachableTimeoutMs / 1_000} s (${message}).`,
    };
    for (const add of this.#adds.values()) {
      add.isWatched = false;
      const isTimedOut = nowMs - Math.max(add.addedAtMs, this.#lostAtMs) >= unreachableTimeoutMs;
      // A sent add waits, because only the queue knows whether it was added.
      const refusal = add.wasSent && !isTimedOut ? undefined : this.#refusal;
      if (add.ticket !== undefined || (refusal === undefined && !isTimedOut)) continue;
      const caveat = add.wasSent ? " The item was sent, and may have been added." : "";
      const reason = refusal ?? unreachable;
      this.#refuse(add, { code: reason.code, message: reason.message + caveat });
    }
    this.#backlog = [];
    this.#backlogStart = 0;
  }
}

function command(kind: ProduceCommand["kind"]): ProduceCommand {
  return { $typeName: "spillway.app.v1.ProduceCommand", kind };
}

function uint64Of(valueMs: number | undefined): bigint | undefined {
  return valueMs === undefined ? undefined : BigInt(Math.ceil(valueMs));
}

/** Refuses what the protobuf message cannot represent. The queue validates the rest. */
function validateAdd(request: Uint8Array, options: WorkItemOptions): SystemError | undefined {
  const tooLarge = validatePayloadSize(request);
  if (tooLarge !== undefined) return { code: "PAYLOAD_TOO_LARGE", message: tooLarge };
  const message =
    validateKey("idempotencyKey", options.idempotencyKey) ??
    validateKey("orderingKey", options.orderingKey) ??
    validateKey("fairnessKey", options.fairnessKey) ??
    validateKey("uniqueKey", options.uniqueKey) ??
    validateUint32("priority", options.priority, "a whole number from 0 to 9") ??
    validateMs("delayMs", options.delayMs, "0 to 366 days") ??
    validateRunAt(options.runAt) ??
    validateMs("deadlineMs", options.deadlineMs, "1 ms to 7 days more than the delay");
  return message === undefined ? undefined : { code: "INVALID_ARGUMENT", message };
}

function validateMs(name: string, ms: number | undefined, allowed: string): string | undefined {
  const fits = ms === undefined || (ms >= 0 && ms <= Number.MAX_SAFE_INTEGER);
  return fits ? undefined : `${name} is ${ms}. It must be ${allowed}.`;
}

function validateRunAt(runAt: Date | undefined): string | undefined {
  if (runAt === undefined || (types.isDate(runAt) && runAt.getTime() >= 0)) return undefined;
  return `runAt is ${String(runAt)}. It must be a valid Date, from 1970 on.`;
}

function validateUint32(
  name: string,
  value: number | undefined,
  allowed: string,
): string | undefined {
  const fits = value === undefined || (Number.isInteger(value) && value >= 0 && value <= maxUint32);
  return fits ? undefined : `${name} is ${value}. It must be ${allowed}.`;
}
