/** The lookups and cancels of a producer. A repeat is harmless, so they are sent again. */
import type { Call, Called } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { MessageCodec } from "../../../sidecar/contract/message-codec.ts";
import { apiLimits } from "../../../sidecar/http/limits.ts";
import { type ItemState, itemStates } from "../../../sidecar/work/core/item.ts";
import { ItemError } from "./item-error.ts";
import { decodeOutcome, type Outcome, type SystemError } from "./outcome.ts";

/** An item at the moment of its lookup. */
export interface ItemStatus<Res> {
  /** It waits for a worker if it is `ready`, for its time if `delayed`, and runs if `leased`. */
  readonly state: ItemState;
  /** The attempts that have begun since it was added or last redriven. */
  readonly attempts: number;
  /** How many of them have failed. */
  readonly failedAttempts: number;
  /** The text of the running attempt's last `heartbeat`. */
  readonly progress: string | undefined;
  /** Undefined until the item has finished. */
  readonly outcome: Outcome<Res> | undefined;
}

/** A sidecar gives up on an absent queue before this time. */
const timeoutMs = 20_000;

const unreachable: SystemError = {
  code: "SIDECAR_UNREACHABLE",
  message: `The sidecar has not responded to a lookup for ${timeoutMs / 1_000} s.`,
};

type Response = Called["kind"];

interface Pending {
  readonly ticket: string;
  readonly cancel: boolean;
  readonly end: (response: Response) => void;
}

/** Sends lookups within the stream's limit, and matches their responses. */
export class Lookups {
  readonly #unsent = new Set<Pending>();
  /** A lookup that has timed out stays here, because the sidecar still counts it. */
  readonly #sent = new Map<bigint, Pending>();
  #send: ((call: Call) => void) | undefined;
  #refusal: SystemError | undefined;
  #isClosed = false;
  #lastNumber = 0n;

  /** Never rejects. @param cancel cancels the item first. */
  lookup(ticket: string, cancel: boolean): Promise<Response> {
    const refusal = this.#refusal ?? refuseTicket(ticket);
    if (refusal !== undefined) return Promise.resolve(refused(refusal));
    return new Promise((resolve) => {
      const timer = setTimeout(() => end(refused(unreachable)), timeoutMs);
      const end = (response: Response): void => {
        clearTimeout(timer);
        this.#unsent.delete(pending);
        resolve(response);
      };
      const pending = { ticket, cancel, end };
      this.#unsent.add(pending);
      this.#flush();
    });
  }

  /** A stream has opened. */
  connect(send: (call: Call) => void): void {
    if (this.#isClosed) return;
    this.#send = send;
    this.#refusal = undefined;
    this.#flush();
  }

  /** @param refusal fails all lookups until a stream opens. Without it they wait for one. */
  disconnect(refusal: SystemError | undefined, isFinal = false): void {
    if (this.#isClosed) return;
    this.#isClosed = isFinal;
    this.#send = undefined;
    this.#refusal = refusal;
    for (const pending of this.#sent.values()) this.#unsent.add(pending);
    this.#sent.clear();
    if (refusal !== undefined) for (const { end } of this.#unsent) end(refused(refusal));
  }

  onResponse({ number, kind }: Called): void {
    this.#sent.get(number)?.end(kind);
    this.#sent.delete(number);
    this.#flush();
  }

  #flush(): void {
    for (const pending of this.#unsent) {
      if (this.#send === undefined || this.#sent.size >= apiLimits.pendingCalls) return;
      const { ticket, cancel } = pending;
      const number = ++this.#lastNumber;
      this.#unsent.delete(pending);
      this.#sent.set(number, pending);
      this.#send({
        $typeName: "spillway.app.v1.Call",
        number,
        kind: { case: cancel ? "cancel" : "lookup", value: ticket },
      });
    }
  }
}

/** Tickets come from visitors, and an oversized message would end the stream for all its items. */
export function refuseTicket(ticket: unknown): SystemError | undefined {
  const isValid = typeof ticket === "string" && ticket.length <= apiLimits.tokenLength;
  if (isValid && ticket.isWellFormed()) return undefined;
  return { code: "UNKNOWN_TICKET", message: "This is not the id of an item." };
}

/** @throws {ItemError} if the queue has not said what became of the item. */
export function wasCancelled(response: Response): boolean {
  if (response.case === "item") return true;
  const error = errorOf(response);
  if (error.code === "ALREADY_ENDED" || error.code === "OUTCOME_DROPPED") return false;
  throw error;
}

/** @throws {ItemError} if the queue cannot be asked. */
export function itemStatusOf<Res>(
  codec: MessageCodec<Res>,
  response: Response,
): ItemStatus<Res> | undefined {
  if (response.case === "item") {
    const { attempts, failedAttempts, progress, outcome } = response.value;
    const state = itemStates.find((it) => it === response.value.state) ?? "ready";
    const decoded = outcome && decodeOutcome(codec, outcome);
    return { state, attempts, failedAttempts, progress, outcome: decoded };
  }
  const error = errorOf(response);
  if (error.code === "UNKNOWN_TICKET" || error.code === "OUTCOME_DROPPED") return undefined;
  throw error;
}

function errorOf(response: Response): ItemError {
  const value = response.case === "refusal" ? response.value : undefined;
  return new ItemError(
    value ?? { code: "INTERNAL", message: "The response is of an unknown kind." },
  );
}

function refused(refusal: SystemError): Response {
  return {
    case: "refusal",
    value: { $typeName: "spillway.app.v1.Refusal", ...refusal, retryAfterMs: 0 },
  };
}
