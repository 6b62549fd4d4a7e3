import type { ToQueue } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { WorkPeer } from "./demand-events.ts";
import type { SendRequest, ReplicationResponse } from "./replication-events.ts";

/** The number of tickets in one message, about 200 KB. */
const ticketsPerMessage = 5_000;
/** The delay before a failed request is sent again. */
const retryMs = 500;
/** A pod that has not responded in this time is assumed to have none of the items. */
const timeoutMs = 30_000;
/**
 * The timeout for a primary's claim of its own items. It is short, because all replies are held
 * meanwhile and the other pod has just responded.
 */
const ownItemsTimeoutMs = 4_000;

type ClaimMessage = Extract<ToQueue["kind"], { readonly case: "claim" }>["value"];

interface ClaimRequest {
  readonly to: NodeId;
  readonly tickets: string[];
}

/**
 * Asks other pods which of a list of tickets they already have, so that an item does not end up in
 * two queues. A backup does this before a failover, and a primary when another pod may have taken
 * over its queue.
 */
export class Claim {
  /** The tickets that other pods have. */
  readonly heldElsewhere = new Set<string>();
  readonly #header: Omit<ClaimMessage, "tickets">;
  readonly #untilMs: number;
  /** The requests in flight, by call. */
  readonly #inFlight = new Map<number, ClaimRequest>();
  #unsent: ClaimRequest[];
  #retryAtMs = 0;
  #isSuperseded = false;

  /** @param what.of the replica to take over. Absent if the tickets are this pod's own. */
  constructor(
    what: {
      readonly tickets: readonly string[];
      readonly of?: WorkPeer & { readonly copy: number };
    },
    pods: readonly NodeId[],
    nowMs: number,
  ) {
    const { tickets, of: { nodeId, incarnation, copy } = { nodeId: "", incarnation: 0, copy: 0 } } =
      what;
    const $typeName = "spillway.queues.v1.Claim";
    this.#header = { $typeName, nodeId, incarnation: BigInt(incarnation), copy };
    this.#untilMs = nowMs + (what.of === undefined ? ownItemsTimeoutMs : timeoutMs);
    const offsets = Array.from(
      { length: Math.ceil(tickets.length / ticketsPerMessage) },
      (_, index) => index * ticketsPerMessage,
    );
    this.#unsent = pods.flatMap((to) =>
      offsets.map((first) => ({ to, tickets: tickets.slice(first, first + ticketsPerMessage) })),
    );
  }

  /** Whether another pod has a newer replica of the queue, or has taken over from one. */
  get isSuperseded(): boolean {
    return this.#isSuperseded;
  }

  /** When the next request or the timeout is due. */
  nextDeadlineMs(): number {
    return Math.min(this.#unsent.length > 0 ? this.#retryAtMs : Infinity, this.#untilMs);
  }

  isFinished(nowMs: number): boolean {
    const hasAllResponses = this.#unsent.length === 0 && this.#inFlight.size === 0;
    return this.#isSuperseded || hasAllResponses || nowMs >= this.#untilMs;
  }

  flush(flush: SendRequest, nowMs: number): void {
    if (nowMs < this.#retryAtMs) return;
    for (const request of this.#unsent) {
      const value = { ...this.#header, tickets: request.tickets };
      this.#inFlight.set(flush(request.to, { case: "claim", value }), request);
    }
    this.#unsent = [];
  }

  /** @returns whether the call belongs to this claim. */
  handleResponse(call: number, response: ReplicationResponse | undefined, nowMs: number): boolean {
    const request = this.#inFlight.get(call);
    if (request === undefined) return false;
    this.#inFlight.delete(call);
    if (response?.case === "claimed") {
      this.#isSuperseded ||= response.value.isOlder;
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
