import {
  type DeadItemsCall,
  type ItemCall,
  ItemVerb,
  type ListCall,
  type ToQueue,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { Logger, WallClock } from "../../../runtime/index.ts";
import type { Refusal, Result } from "../../http/refusal.ts";
import type { LinkId, LinkOwner, Links } from "../../peers/links.ts";
import type { Demands } from "../demands.ts";
import { droppedOutcome, itemStates, parseTicket, type WorkPeer } from "../engine/index.ts";
import { itemMessageOf } from "../messages/item-messages.ts";
import {
  bytesOfAnswer,
  callOfBytes,
  explainedOf,
  type QueueAnswer,
} from "../messages/queue-messages.ts";
import type { ItemView } from "../work-service.ts";
import { doubtOf, inTransit } from "./queue-away.ts";
import type { QueueDirectory } from "./queue-directory.ts";

/** The longest wait of one request. A client that wants to wait longer repeats it. */
export const longestWaitMs = 10_000;

export interface QueueAnswersComponents {
  readonly links: Pick<Links, "refuse" | "sendLazily">;
  readonly wallClock: WallClock;
  readonly logger: Logger;
  readonly directory: Pick<QueueDirectory, "queuesOf">;
}

const notHere: QueueAnswer = { case: "refused", value: {} };

/**
 * Serves one channel from another pod of the Demand. The requests are about items of this pod's
 * queue, or about the replica of that pod's queue.
 */
export class QueueAnswers implements LinkOwner {
  readonly #demand: string;
  readonly #demands: Demands;
  readonly #components: QueueAnswersComponents;
  readonly #pod: WorkPeer;
  readonly #gone = new AbortController();

  constructor(
    { demand, pod }: { readonly demand: string; readonly pod: WorkPeer },
    demands: Demands,
    components: QueueAnswersComponents,
  ) {
    this.#demand = demand;
    this.#pod = pod;
    this.#demands = demands;
    this.#components = components;
  }

  onMessage(link: LinkId, bytes: Uint8Array): void {
    const message = callOfBytes(bytes);
    if (message === undefined) {
      this.#components.links.refuse(link, "the call to a queue cannot be read");
      return;
    }
    const { links } = this.#components;
    void this.#answerOrFailure(message).then((answer) => {
      links.sendLazily(link, payloadBytesOf(answer), () => this.#bytesOf(message.call, answer));
    });
  }

  onLost(): void {
    this.#gone.abort();
  }

  /** Turns any error into a response, so that it cannot end the process. */
  async #answerOrFailure({ kind }: ToQueue): Promise<QueueAnswer> {
    try {
      return await this.#answer(kind);
    } catch (error) {
      return this.#failed(error);
    }
  }

  #bytesOf(call: bigint, answer: QueueAnswer): Uint8Array {
    try {
      return bytesOfAnswer(call, answer);
    } catch (error) {
      return bytesOfAnswer(call, this.#failed(error));
    }
  }

  #failed(error: unknown): QueueAnswer {
    this.#components.logger.error({ err: error }, "a call of another pod failed");
    const detail = "The pod with the item had an error. The log of its sidecar says why.";
    return { case: "refused", value: { code: "INTERNAL", detail } };
  }

  async #answer(kind: ToQueue["kind"]): Promise<QueueAnswer> {
    // A request type from a newer version. Its sender expects that older pods do not know it.
    if (kind.case === undefined) return notHere;
    if (kind.case === "item") return this.#item(kind.value);
    if (kind.case === "list") return this.#list(kind.value);
    if (kind.case === "deadItems") return this.#deadItems(kind.value);
    const host = this.#demands.hosts.get(this.#demand);
    return (await host?.podAsked(this.#pod, kind)) ?? notHere;
  }

  /**
   * "Not here" is a vote for `QUEUE_LOST`, so this pod only responds with it if it has no doubt.
   */
  async #item(call: ItemCall): Promise<QueueAnswer> {
    const ticket = parseTicket(call.ticket);
    // A pod of one Demand must not access the items of other Demands.
    if (ticket?.demand !== this.#demand) return notHere;
    const answer = await this.#carryOut(call);
    const host = this.#demands.hosts.get(this.#demand);
    if (answer !== notHere || host === undefined) return answer;
    // A takeover may have brought the item here since the lookup.
    if (this.#demands.item(call.ticket).ok) return refusedAs(inTransit);
    if (host.hasDropped(ticket)) return refusedAs(droppedOutcome());
    const doubt = doubtOf(host, this.#components.directory.queuesOf(this.#demand));
    return doubt === undefined ? notHere : refusedAs(doubt);
  }

  #list({ limit, after, state: name }: ListCall): QueueAnswer {
    if (this.#demands.hosts.get(this.#demand)?.isGiven === true) return refusedAs(inTransit);
    const state = itemStates.find((known) => known === name);
    if (state !== name) return { case: "page", value: {} };
    const page = this.#demands.items(this.#demand, { limit, after, state });
    if (!page.ok) return refusedAs(page.refusal);
    const nowEpochMs = this.#components.wallClock.nowEpochMs();
    const items = page.value.items.map((item) => itemMessageOf(item, nowEpochMs));
    return { case: "page", value: { items, more: page.value.more } };
  }

  async #deadItems(call: DeadItemsCall): Promise<QueueAnswer> {
    const { discard, limit, tickets, code, olderThanMs } = call;
    const query = { limit, code, olderThanMs, tickets: tickets.length > 0 ? tickets : undefined };
    const action = discard ? "discard" : "redrive";
    const result = await this.#demands.deadItems(this.#demand, action, query);
    return result.ok ? { case: "deadItemsDone", value: result.value } : refusedAs(result.refusal);
  }

  async #carryOut({ ticket, verb, waitMs }: ItemCall): Promise<QueueAnswer> {
    const demands = this.#demands;
    switch (verb) {
      case ItemVerb.LOOK: {
        const longestMs = Math.min(waitMs, longestWaitMs);
        return this.#shown(await demands.waitForItem(ticket, longestMs, this.#gone.signal));
      }
      case ItemVerb.CANCEL:
        return this.#shown(await demands.cancel(ticket));
      case ItemVerb.REDRIVE:
        return this.#shown(await demands.redrive(ticket));
      case ItemVerb.EXPLAIN: {
        const explained = demands.explain(ticket);
        return explained.ok ? explainedOf(explained.value) : refusedAs(explained.refusal);
      }
      default:
        return notHere;
    }
  }

  #shown(found: Result<ItemView>): QueueAnswer {
    if (!found.ok) return refusedAs(found.refusal);
    const nowEpochMs = this.#components.wallClock.nowEpochMs();
    return { case: "item", value: itemMessageOf(found.value, nowEpochMs) };
  }
}

function payloadBytesOf(answer: QueueAnswer): number {
  const listed = answer.case === "page" ? (answer.value.items ?? []) : [];
  const items = answer.case === "item" ? [answer.value] : listed;
  return items.reduce((sum, { request, outcome }) => {
    const kind = outcome?.kind;
    return sum + (request?.length ?? 0) + (kind?.case === "result" ? kind.value.length : 0);
  }, 0);
}

function refusedAs({ code, detail, retryAfterMs }: Refusal): QueueAnswer {
  return code === "QUEUE_LOST"
    ? notHere
    : { case: "refused", value: { code, detail, retryAfterMs } };
}
