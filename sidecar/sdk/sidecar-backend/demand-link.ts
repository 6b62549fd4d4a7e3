/**
 * A Demand's queue in the sidecar. Adds are repeated with one idempotency key until an answer
 * comes, so a cut connection neither loses nor doubles an item. Outcomes come by an event stream;
 * after each time it was down, every open ticket is asked for, so a restarted sidecar is noticed.
 */
import { randomUUID } from "node:crypto";
import type { AddOptions } from "../../work/work-service.ts";
import { assertNever } from "../../../runtime/pure/ports.ts";
import { keyFault } from "../../../runtime/pure/item-key.ts";
import { retryKeyPrefix } from "../../../runtime/pure/retry-key.ts";
import { formatDuration } from "../../../runtime/duration.ts";
import { systemOutcome, type SystemError } from "../outcome.ts";
import type { WarningListener } from "../warning.ts";
import type { AddAnswer, DemandLink, DemandListener, DemandSpec } from "../work-backend.ts";
import { describe, outcomeOf, parseData, refusalOf, text } from "./answers.ts";
import { compareContract, refusedPollMs } from "./contract-comparison.ts";
import { FirstContact } from "./first-contact.ts";
import { pause, Retry } from "../retry.ts";
import type { HttpAnswer, SidecarHttp } from "./sidecar-http.ts";

/** An add or cancel that nobody hears is given up after this long. */
const unreachableLimitMs = 60_000;
/** Longest that a queue with overflow `wait` holds an add. Source: work.md, HTTP wait. */
const addWaitMs = 300_000;
/** Questions after a reconnect that are under way at once. */
const questionLimit = 8;
/**
 * Tickets whose outcome may not come by the stream are asked for: another submitter may hold them
 * (an idempotency key of the caller's), or another pod.
 */
const sharedPollMs = 2_000;

/** Parts that the link works with. */
export interface DemandLinkComponents {
  readonly http: SidecarHttp;
  readonly listener: DemandListener;
  readonly warn: WarningListener;
}

/**
 * Where the watch stands. `connecting`: left by the first answer. `open`: outcomes are seen; left
 * when the stream ends. `refused`: the sidecar has no such Demand, or another one of that name;
 * left when that changes.
 */
type Watch =
  | { readonly state: "connecting" }
  | { readonly state: "open" }
  | { readonly state: "refused"; readonly refusal: SystemError };

/** One Demand over HTTP. */
export class SidecarDemandLink implements DemandLink {
  readonly #spec: DemandSpec;
  readonly #http: SidecarHttp;
  readonly #listener: DemandListener;
  readonly #warn: WarningListener;
  readonly #contact: FirstContact;
  readonly #path: string;
  /** Narrows the stream to this object's items. */
  readonly #submitter = randomUUID();
  readonly #closing = new AbortController();
  readonly #polled = new Set<string>();
  #watch: Watch = { state: "connecting" };
  /** Replaced with every change of `#watch`. */
  #changed = Promise.withResolvers<void>();
  /** Grows with each opening of the stream. */
  #openings = 0;
  #lastEventId: string | undefined;
  #watching: Promise<unknown> | undefined;

  constructor(spec: DemandSpec, components: DemandLinkComponents) {
    this.#spec = spec;
    this.#http = components.http;
    this.#listener = components.listener;
    this.#warn = components.warn;
    this.#contact = new FirstContact(`Demand ${spec.name}`, components.warn);
    this.#path = `/v1/demands/${encodeURIComponent(spec.name)}`;
  }

  async announce(): Promise<void> {
    this.#watching ??= Promise.all([this.#watchOutcomes(), this.#poll()]);
    while (this.#watch.state !== "open" && !this.#closing.signal.aborted) {
      await this.#changed.promise;
    }
  }

  async add(request: Uint8Array, options: AddOptions, signal: AbortSignal): Promise<AddAnswer> {
    const fault =
      keyFault("idempotencyKey", options.idempotencyKey) ??
      keyFault("orderingKey", options.orderingKey);
    if (fault !== undefined)
      return { ok: false, refusal: { code: "INVALID_ARGUMENT", message: fault } };
    const headers = this.#addHeaders(options);
    const retry = new Retry(signal);
    const begunAtMs = performance.now();
    let reason = "it has not answered yet";
    while (!signal.aborted && performance.now() - begunAtMs < unreachableLimitMs) {
      const watch = await this.#settledWatch(signal, begunAtMs + unreachableLimitMs);
      if (watch.state === "refused") {
        return { ok: false, refusal: watch.refusal };
      }
      if (watch.state === "connecting") {
        continue;
      }
      const openings = this.#openings;
      const answer = await this.#http.call({
        method: "POST",
        path: `${this.#path}/items`,
        headers,
        body: request,
        signal,
        lane: "add",
        waitMs: addWaitMs,
      });
      const ticket = answer.kind === "answered" ? text(answer.json, "ticket") : undefined;
      if (ticket !== undefined) {
        this.#afterAdd(ticket, answer, options.idempotencyKey !== undefined, openings);
        return { ok: true, ticket };
      }
      const refusal = finalRefusal(answer);
      if (refusal !== undefined) {
        // The contract may have changed since the comparison.
        const mismatch = refusal.code === "INVALID_PAYLOAD" ? await this.#mismatch() : undefined;
        return { ok: false, refusal: mismatch ?? refusal };
      }
      reason = describe(answer);
      await retry.wait(answer.kind === "answered" ? answer.retryAfterMs : 0);
    }
    const message = `The sidecar could not be reached for ${unreachableLimitMs / 1_000} s: ${reason}.`;
    return { ok: false, refusal: { code: "SIDECAR_UNREACHABLE", message } };
  }

  async cancel(ticket: string): Promise<void> {
    const { signal } = this.#closing;
    const retry = new Retry(signal);
    const begunAtMs = performance.now();
    while (!signal.aborted && performance.now() - begunAtMs < unreachableLimitMs) {
      const path = `/v1/items/${encodeURIComponent(ticket)}`;
      const answer = await this.#http.call({ method: "DELETE", path, signal });
      // Any definite answer will do: the outcome itself comes by the stream.
      if (answer.kind === "answered" && answer.status < 500) {
        return;
      }
      await retry.wait();
    }
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#changed.resolve();
    await this.#watching;
  }

  #addHeaders(options: AddOptions): Record<string, string> {
    const headers: Record<string, string> = {
      "content-type": "application/x-protobuf",
      "idempotency-key": utf8Header(options.idempotencyKey) ?? `${retryKeyPrefix}${randomUUID()}`,
      "spillway-submitter": this.#submitter,
    };
    const optional: readonly (readonly [string, string | undefined])[] = [
      ["spillway-priority", options.priority?.toString()],
      ["spillway-delay", durationText(options.delayMs)],
      ["spillway-deadline", durationText(options.deadlineMs)],
      ["spillway-ordering-key", utf8Header(options.orderingKey)],
      ["traceparent", options.traceparent],
    ];
    for (const [name, value] of optional) {
      if (value !== undefined) {
        headers[name] = value;
      }
    }
    return headers;
  }

  /** The watch once it is more than connecting; `connecting` after the time or on the signal. */
  async #settledWatch(signal: AbortSignal, untilMs: number): Promise<Watch> {
    while (this.#watch.state === "connecting" && !signal.aborted) {
      const leftMs = untilMs - performance.now();
      if (leftMs <= 0) {
        break;
      }
      const waiting = new AbortController();
      const limit = AbortSignal.any([signal, waiting.signal]);
      await Promise.race([this.#changed.promise, pause(leftMs, limit)]);
      waiting.abort();
    }
    return this.#watch;
  }

  #afterAdd(ticket: string, answer: HttpAnswer, ownKey: boolean, openings: number): void {
    const state = answer.kind === "answered" ? text(answer.json, "state") : undefined;
    const ended = state !== undefined && !["ready", "leased", "delayed"].includes(state);
    if (ownKey) {
      this.#polled.add(ticket);
    }
    if (ended || openings !== this.#openings) {
      // Its outcome may have been told to another submitter, or while the stream was down.
      queueMicrotask(() => void this.#ask(ticket));
    }
  }

  async #watchOutcomes(): Promise<void> {
    const { signal } = this.#closing;
    const retry = new Retry(signal);
    while (!signal.aborted) {
      const described = await this.#http.call({ method: "GET", path: this.#path, signal });
      const refusal = await this.#contractRefusal(described);
      if (refusal !== undefined) {
        this.#refuse(refusal);
        await pause(refusedPollMs, signal);
        continue;
      }
      if (described.kind !== "answered" || described.status !== 200) {
        if (described.kind === "unreachable") this.#contact.failed(described.reason);
        this.#lost(describe(described));
        await retry.wait();
        continue;
      }
      const ended = await this.#streamOutcomes(() => retry.reset());
      this.#lost(describe(ended));
      await retry.wait();
    }
  }

  #streamOutcomes(onOpen: () => void): Promise<HttpAnswer> {
    const resume = this.#lastEventId;
    return this.#http.stream({
      path: `${this.#path}/outcomes?submitter=${this.#submitter}`,
      headers: resume === undefined ? {} : { "last-event-id": resume },
      signal: this.#closing.signal,
      onOpen: () => {
        onOpen();
        this.#openings += 1;
        this.#contact.made();
        this.#setWatch({ state: "open" });
        void this.#askAll(this.#listener.openTickets());
      },
      onEvent: (event) => {
        this.#lastEventId = event.id ?? this.#lastEventId;
        const item = parseData(event.data);
        // Whose outcome it is cannot be read either: each item is asked for, and one will tell.
        if (item === undefined) void this.#askAll(this.#listener.openTickets());
        else this.#tell(undefined, item);
      },
    });
  }

  /** Tells an item's outcome, if it has one. */
  #tell(asked: string | undefined, item: unknown): void {
    const ticket = asked ?? text(item, "ticket");
    const outcome = outcomeOf(item);
    if (ticket !== undefined && outcome !== undefined) {
      this.#polled.delete(ticket);
      this.#listener.onOutcome(ticket, outcome);
    }
  }

  async #askAll(tickets: readonly string[]): Promise<void> {
    const waiting = tickets.values();
    const asker = async (): Promise<void> => {
      for (const ticket of waiting) {
        await this.#ask(ticket);
      }
    };
    await Promise.all(Array.from({ length: questionLimit }, asker));
  }

  /** Asks for one ticket: it may have ended, or its queue may be gone. */
  async #ask(ticket: string): Promise<void> {
    const { signal } = this.#closing;
    const path = `/v1/items/${encodeURIComponent(ticket)}`;
    const answer = await this.#http.call({ method: "GET", path, signal });
    if (answer.kind !== "answered") {
      // If the stream is down too, its next opening asks again.
      if (this.#watch.state === "open") this.#polled.add(ticket);
      return;
    }
    if (answer.status === 200 && answer.json === undefined) {
      this.#polled.delete(ticket);
      const message = "The sidecar's answer about the item is not valid JSON.";
      this.#listener.onOutcome(ticket, systemOutcome("INVALID_RESULT", message, 1));
    } else if ([404, 410].includes(answer.status)) {
      // Only the sidecar may say QUEUE_LOST, which makes a program add the item again.
      const { code, message } = refusalOf(answer.status, answer.json);
      this.#polled.delete(ticket);
      this.#listener.onOutcome(ticket, systemOutcome(code, message, 1));
    } else {
      // The item may be at another pod by now, and the stream has only the outcomes of this one.
      this.#polled.add(ticket);
      if (answer.status === 200) this.#tell(ticket, answer.json);
    }
  }

  async #poll(): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      await pause(sharedPollMs, signal);
      if (this.#polled.size > 0 && this.#watch.state === "open") {
        await this.#askAll([...this.#polled]);
      }
    }
  }

  async #contractRefusal(answer: HttpAnswer): Promise<SystemError | undefined> {
    if (answer.kind !== "answered" || answer.status >= 500) {
      return undefined;
    }
    if (answer.status !== 200) {
      return refusalOf(answer.status, answer.json);
    }
    const { request, response } = this.#spec.contract;
    const theirs = [text(answer.json, "request"), text(answer.json, "response")] as const;
    if (theirs[0] === request && theirs[1] === response) {
      return this.#mismatch();
    }
    const message =
      `The contract of the Demand ${this.#spec.name} is ${theirs[0]} and ${theirs[1]}, but ` +
      `this program uses ${request} and ${response}. Change one of them.`;
    return { code: "CONTRACT_MISMATCH", message };
  }

  /** How the generated code of this program differs from the sidecar's contract. */
  async #mismatch(): Promise<SystemError | undefined> {
    const where = { path: this.#path, signal: this.#closing.signal };
    const { difference } = await compareContract(this.#http, where, this.#spec.contract);
    return difference === undefined
      ? undefined
      : { code: "CONTRACT_MISMATCH", message: difference };
  }

  #refuse(refusal: SystemError): void {
    const { code, message } = refusal;
    if (this.#watch.state !== "refused" || this.#watch.refusal.message !== message) {
      this.#warn({
        code: code === "CONTRACT_MISMATCH" ? code : "REFUSED",
        message: `The Demand ${this.#spec.name} was refused: ${message}`,
      });
    }
    this.#setWatch({ state: "refused", refusal });
  }

  #lost(reason: string): void {
    if (this.#watch.state === "open" && !this.#closing.signal.aborted) {
      const message = `The Demand ${this.#spec.name} has lost the connection to its sidecar (${reason}). It keeps trying.`;
      this.#warn({ code: "SIDECAR_UNREACHABLE", message });
    }
    this.#setWatch({ state: "connecting" });
  }

  #setWatch(watch: Watch): void {
    const changed = watch.state !== this.#watch.state;
    this.#watch = watch;
    if (changed) {
      const before = this.#changed;
      this.#changed = Promise.withResolvers();
      before.resolve();
    }
  }
}

/** A refusal that another try would not change; undefined when one would. */
function finalRefusal(answer: HttpAnswer): SystemError | undefined {
  switch (answer.kind) {
    case "answered": {
      const code = text(answer.json, "code");
      return answer.status >= 500 && code !== "DRAINING"
        ? undefined
        : refusalOf(answer.status, answer.json);
    }
    case "invalid":
      return {
        code: "INVALID_ARGUMENT",
        message: `The options of the item were refused: ${answer.reason}.`,
      };
    case "unreachable":
    case "aborted":
      return undefined;
    default:
      return assertNever(answer);
  }
}

function durationText(valueMs: number | undefined): string | undefined {
  return valueMs === undefined ? undefined : formatDuration(valueMs);
}

/** undici sends one byte for each character of a header. */
function utf8Header(value: string | undefined): string | undefined {
  return value && Buffer.from(value).toString("latin1");
}
