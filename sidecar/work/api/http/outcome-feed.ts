/**
 * Feeds the outcomes of a Demand into one event stream, at the speed of its client.
 *
 * While the stream has room in the byte budget, each outcome is queued as it happens. The first one
 * that does not fit pauses the feed: it waits until the client has read everything, and later
 * outcomes are skipped. The feed then subscribes again after that outcome, and the queue replays
 * the others from its retention. The queue is told of large results that the client has not read,
 * skipped or not, so that it slows its workers before its retention overflows.
 *
 * If the queue has dropped some of them meanwhile, the stream must not go on as if nothing was
 * missing. It ends, and the client asks for its open tickets, as after any other reconnect.
 */
import type { FastifyReply } from "fastify";
import type { EventStream } from "../../../http/server/event-stream.ts";
import type { Refusal } from "../../../refusals/refusal.ts";
import type { ItemInfo, OutcomeEvent } from "../../service/work-service.ts";
import { resultOf } from "../../service/item-pages.ts";
import { smallResultBytes } from "../../host/worker-backpressure.ts";
import { encodeItemJson } from "./item-json.ts";
import type { StreamingContext } from "./work-context.ts";

/** The approximate memory of a queued event, without its result. */
const eventOverheadBytes = 512;

/** The subscription of one client. */
export class OutcomeFeed {
  readonly #context: StreamingContext;
  readonly #demand: string;
  readonly #submitter: string | undefined;
  /** The items with large results that the client has not read. */
  readonly #unread = new Set<ItemInfo>();
  /** The items in `#unread` that were skipped. */
  readonly #skippedItems: ItemInfo[] = [];
  #unsubscribe: () => void = () => undefined;
  /** How many outcomes came after the one that paused the feed; undefined if it is not paused. */
  #skipped: number | undefined;

  constructor(context: StreamingContext, demand: string, submitter: string | undefined) {
    this.#context = context;
    this.#demand = demand;
    this.#submitter = submitter;
  }

  /**
   * Turns the reply into a stream.
   * @param afterId the last event that the client has received.
   * @returns a refusal if the Demand does not exist. The reply is then unused.
   */
  start(reply: FastifyReply, afterId: string | undefined): Refusal | undefined {
    const { node, streams } = this.#context;
    const found = node.work.demand(this.#demand);
    if (!found.ok) return found.refusal;
    const stream = streams.open(reply, () => {
      this.#unsubscribe();
      for (const item of this.#unread) this.#markRead(item);
    });
    this.#subscribe(stream, afterId);
    return undefined;
  }

  /** @returns how many outcomes were replayed. */
  #subscribe(stream: EventStream, afterId: string | undefined): number {
    const submitter = this.#submitter;
    const options = {
      onEnd: () => stream.end(),
      submitter,
      afterId,
      watchesAll: submitter === undefined,
    };
    let count = 0;
    const subscribed = this.#context.node.work.subscribeOutcomes(this.#demand, options, (event) => {
      count += 1;
      this.#onOutcome(stream, event);
    });
    if (subscribed.ok) this.#unsubscribe = subscribed.value;
    else stream.end();
    return count;
  }

  #onOutcome(stream: EventStream, { id, item }: OutcomeEvent): void {
    const { work } = this.#context.node;
    const isLarge = resultOf(item).length > smallResultBytes;
    if (isLarge) {
      this.#unread.add(item);
      work.countReader(item, 1);
    }
    if (this.#skipped !== undefined) {
      this.#skipped += 1;
      if (isLarge) this.#skippedItems.push(item);
      return;
    }
    const event = {
      render: () => {
        this.#markRead(item);
        return { event: "outcome", id, data: encodeItemJson(item, work) };
      },
      sizeBytes: eventOverheadBytes + resultOf(item).length,
    };
    if (stream.tryPush(event)) return;
    this.#skipped = 0;
    void stream.pushWhenRead(event).then((isOpen) => {
      if (isOpen) this.#resume(stream, id);
    });
  }

  #resume(stream: EventStream, afterId: string): void {
    const skipped = this.#skipped ?? 0;
    this.#skipped = undefined;
    if (skipped === 0) return;
    this.#unsubscribe();
    for (const item of this.#skippedItems.splice(0)) this.#markRead(item);
    if (this.#subscribe(stream, afterId) < skipped) stream.end();
  }

  #markRead(item: ItemInfo): void {
    if (this.#unread.delete(item)) this.#context.node.work.countReader(item, -1);
  }
}
