import type { ToQueue } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { WorkPeer } from "./demand-events.ts";
import type { AskPod, CopyAnswer } from "./lasting-events.ts";

/** The number of tickets in one message, about 200 KB. */
const ticketsAtOnce = 5_000;
/** The delay before a failed request is sent again. */
const askAgainMs = 500;
/** A pod that has not responded in this time is assumed to have none of the items. */
const silentMs = 30_000;
/**
 * The timeout for a primary's claim of its own items. It is short, because all replies are held
 * meanwhile and the other pod has just responded.
 */
const silentOfOwnMs = 4_000;

type ClaimMessage = Extract<ToQueue["kind"], { readonly case: "claim" }>["value"];

interface Question {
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
  readonly known = new Set<string>();
  readonly #of: Omit<ClaimMessage, "tickets">;
  readonly #untilMs: number;
  /** The requests in flight, by call. */
  readonly #asked = new Map<number, Question>();
  #unasked: Question[];
  #askAtMs = 0;
  #isOlder = false;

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
    this.#of = { $typeName, nodeId, incarnation: BigInt(incarnation), copy };
    this.#untilMs = nowMs + (what.of === undefined ? silentOfOwnMs : silentMs);
    const starts = Array.from(
      { length: Math.ceil(tickets.length / ticketsAtOnce) },
      (_, index) => index * ticketsAtOnce,
    );
    this.#unasked = pods.flatMap((to) =>
      starts.map((first) => ({ to, tickets: tickets.slice(first, first + ticketsAtOnce) })),
    );
  }

  /** Whether another pod has a newer replica of the queue, or has taken over from one. */
  get isOlder(): boolean {
    return this.#isOlder;
  }

  /** When the next request or the timeout is due. */
  nextDeadlineMs(): number {
    return Math.min(this.#unasked.length > 0 ? this.#askAtMs : Infinity, this.#untilMs);
  }

  isOver(nowMs: number): boolean {
    const isAnswered = this.#unasked.length === 0 && this.#asked.size === 0;
    return this.#isOlder || isAnswered || nowMs >= this.#untilMs;
  }

  ask(ask: AskPod, nowMs: number): void {
    if (nowMs < this.#askAtMs) return;
    for (const question of this.#unasked) {
      const value = { ...this.#of, tickets: question.tickets };
      this.#asked.set(ask(question.to, { case: "claim", value }), question);
    }
    this.#unasked = [];
  }

  /** @returns whether the call belongs to this claim. */
  answered(call: number, answer: CopyAnswer | undefined, nowMs: number): boolean {
    const question = this.#asked.get(call);
    if (question === undefined) return false;
    this.#asked.delete(call);
    if (answer?.case === "claimed") {
      this.#isOlder ||= answer.value.isOlder;
      for (const ticket of answer.value.tickets) this.known.add(ticket);
    } else {
      this.#unasked.push(question);
      this.#askAtMs = nowMs + askAgainMs;
    }
    return true;
  }

  /** Stops waiting for all pods except these. */
  keepPods(nodeIds: readonly NodeId[]): void {
    this.#unasked = this.#unasked.filter(({ to }) => nodeIds.includes(to));
    for (const [call, { to }] of this.#asked) if (!nodeIds.includes(to)) this.#asked.delete(call);
  }
}
