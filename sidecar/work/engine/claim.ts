import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { SendRequest, HandOverResponse } from "./hand-over-events.ts";

/** The number of tickets in one message, about 200 KB. */
const ticketsPerMessage = 5_000;
/** The delay before a failed request is sent again. */
const retryMs = 500;
/**
 * A pod that has not responded in this time is assumed to have none of the items. It is short,
 * because all replies are held meanwhile.
 */
const timeoutMs = 4_000;

interface ClaimRequest {
  readonly to: NodeId;
  readonly tickets: string[];
}

/**
 * Asks other pods which of a list of tickets they already have, so that an item does not end up in
 * two queues. A stopping pod does this if its Give may have succeeded without a response.
 */
export class Claim {
  /** The tickets that other pods have. */
  readonly heldElsewhere = new Set<string>();
  readonly #untilMs: number;
  /** The requests in flight, by call. */
  readonly #inFlight = new Map<number, ClaimRequest>();
  #unsent: ClaimRequest[];
  #retryAtMs = 0;

  constructor(tickets: readonly string[], pods: readonly NodeId[], nowMs: number) {
    this.#untilMs = nowMs + timeoutMs;
    const offsets = Array.from(
      { length: Math.ceil(tickets.length / ticketsPerMessage) },
      (_, index) => index * ticketsPerMessage,
    );
    this.#unsent = pods.flatMap((to) =>
      offsets.map((first) => ({ to, tickets: tickets.slice(first, first + ticketsPerMessage) })),
    );
  }

  /** When the next request or the timeout is due. */
  nextDeadlineMs(): number {
    return Math.min(this.#unsent.length > 0 ? this.#retryAtMs : Infinity, this.#untilMs);
  }

  isFinished(nowMs: number): boolean {
    const hasAllResponses = this.#unsent.length === 0 && this.#inFlight.size === 0;
    return hasAllResponses || nowMs >= this.#untilMs;
  }

  flush(flush: SendRequest, nowMs: number): void {
    if (nowMs < this.#retryAtMs) return;
    for (const request of this.#unsent) {
      const value = { $typeName: "spillway.queues.v1.Claim", tickets: request.tickets } as const;
      this.#inFlight.set(flush(request.to, { case: "claim", value }), request);
    }
    this.#unsent = [];
  }

  /** @returns whether the call belongs to this claim. */
  handleResponse(call: number, response: HandOverResponse | undefined, nowMs: number): boolean {
    const request = this.#inFlight.get(call);
    if (request === undefined) return false;
    this.#inFlight.delete(call);
    if (response?.case === "claimed") {
      for (const ticket of response.value.tickets) this.heldElsewhere.add(ticket);
    } else {
      this.#unsent.push(request);
      this.#retryAtMs = nowMs + retryMs;
    }
    return true;
  }

  /** Stops waiting for all pods except these. */
  retainPods(nodeIds: readonly NodeId[]): void {
    this.#unsent = this.#unsent.filter(({ to }) => nodeIds.includes(to));
    for (const [call, { to }] of this.#inFlight)
      if (!nodeIds.includes(to)) this.#inFlight.delete(call);
  }
}
