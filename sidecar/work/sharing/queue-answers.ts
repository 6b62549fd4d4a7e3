/** Answers other pods of a Demand: about items of this pod's queue, and copies of theirs. */
import {
  type ItemCall,
  ItemVerb,
  type ToQueue,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { Logger, WallClock } from "../../../runtime/index.ts";
import type { Result } from "../../http/refusal.ts";
import type { LinkId, LinkOwner, Links } from "../../peers/links.ts";
import type { Demands } from "../demands.ts";
import type { WorkPeer } from "../engine/index.ts";
import { itemMessageOf } from "../messages/item-messages.ts";
import {
  bytesOfAnswer,
  callOfBytes,
  explainedOf,
  type QueueAnswer,
} from "../messages/queue-messages.ts";
import type { ItemView } from "../work-service.ts";

/** Longest wait of one call, ms: who waits for longer asks again. */
export const longestWaitMs = 10_000;

/** What it works with. */
export interface QueueAnswersComponents {
  readonly links: Pick<Links, "refuse" | "sendLazily">;
  readonly wallClock: WallClock;
  readonly logger: Logger;
}

/** For an item that nobody has found, and that is not known to be lost. */
export const away = {
  code: "QUEUE_AWAY",
  detail: "The pod with this item does not answer, or another pod is taking over. Try again.",
  retryAfterMs: 1_000,
} as const;

const notHere: QueueAnswer = { case: "refused", value: {} };

/** One link of another pod. */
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

  /** Whatever fails, also an answer that is no message: it does not end the process. */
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
    // Whoever sent a kind of a later version knows that this one may be older.
    if (kind.case === undefined) return notHere;
    if (kind.case !== "item") {
      const host = this.#demands.hosts.get(this.#demand);
      return (await host?.podAsked(this.#pod, kind)) ?? notHere;
    }
    // A pod of one Demand has no business with the items of others.
    const of = this.#demands.demandOf(kind.value.ticket);
    if (of !== undefined && of !== this.#demand) return notHere;
    const answer = await this.#carryOut(kind.value);
    const mayCome = answer === notHere && this.#demands.hosts.get(this.#demand)?.expectsItems;
    return mayCome === true ? { case: "refused", value: away } : answer;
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
        return explained.ok ? explainedOf(explained.value) : refusedAs(explained);
      }
      default:
        return notHere;
    }
  }

  #shown(found: Result<ItemView>): QueueAnswer {
    if (!found.ok) return refusedAs(found);
    const nowEpochMs = this.#components.wallClock.nowEpochMs();
    return { case: "item", value: itemMessageOf(found.value, nowEpochMs) };
  }
}

function payloadBytesOf(answer: QueueAnswer): number {
  if (answer.case !== "item") return 0;
  const { request, outcome } = answer.value;
  const kind = outcome?.kind;
  return (request?.length ?? 0) + (kind?.case === "result" ? kind.value.length : 0);
}

function refusedAs({ refusal }: Extract<Result<never>, { readonly ok: false }>): QueueAnswer {
  const { code, detail, retryAfterMs } = refusal;
  return code === "QUEUE_LOST"
    ? notHere
    : { case: "refused", value: { code, detail, retryAfterMs } };
}
