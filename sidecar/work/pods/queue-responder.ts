import type { ListItems } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import {
  type ItemCall,
  ItemOperation,
  type ToQueue,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { Logger } from "../../../runtime/index.ts";
import type { Clock } from "../../../runtime/pure/ports.ts";
import type { Refusal, Result } from "../../refusals/refusal.ts";
import type { ChannelId, ChannelHandler, Channels } from "../../peers/channels.ts";
import type { DemandHost } from "../host/demand-host.ts";
import type { Demands } from "../host/demands.ts";
import { itemMessageOf } from "../queue/item-record.ts";
import { readBulk, readQuery, sliceMessage } from "../wire/call-messages.ts";
import { lostItem, parseTicket } from "../core/ticket.ts";
import {
  encodeResponse,
  decodeRequest,
  explanationResponse,
  type QueueResponse,
  reportResponse,
} from "../wire/queue-messages.ts";
import type { ItemInfo } from "../service/work-service.ts";

/** The longest wait of one request. A client that wants to wait longer repeats it. */
export const maxWaitMs = 10_000;

export interface QueueResponderComponents {
  readonly channels: Pick<Channels, "refuse" | "sendLazily">;
  readonly clock: Clock;
  readonly logger: Logger;
}

const notHere: QueueResponse = { case: "refused", value: {} };

/** Serves the calls on one channel from a pod of the Demand. queue-calls.ts sends them. */
export class QueueResponder implements ChannelHandler {
  readonly #demand: string;
  readonly #demands: Demands;
  readonly #components: QueueResponderComponents;
  readonly #closed = new AbortController();

  constructor(demand: string, demands: Demands, components: QueueResponderComponents) {
    this.#demand = demand;
    this.#demands = demands;
    this.#components = components;
  }

  onMessage(channel: ChannelId, bytes: Uint8Array): void {
    const message = decodeRequest(bytes);
    if (message === undefined) {
      this.#components.channels.refuse(channel, "the call to a queue cannot be read");
      return;
    }
    const { channels } = this.#components;
    void this.#respondSafely(message).then((response) => {
      channels.sendLazily(channel, payloadBytesOf(response), () =>
        this.#encode(message.call, response),
      );
    });
  }

  onLost(): void {
    this.#closed.abort();
  }

  /** Turns any error into a response, so that it cannot end the process. */
  async #respondSafely({ kind }: ToQueue): Promise<QueueResponse> {
    try {
      const host = this.#demands.hosts.get(this.#demand);
      if (host === undefined) return notHere;
      if (kind.case === "describe") return reportResponse(host.report());
      return await this.#respondAsPrimary(host, kind);
    } catch (error) {
      return this.#errorResponse(error);
    }
  }

  #encode(call: bigint, response: QueueResponse): Uint8Array {
    try {
      return encodeResponse(call, response);
    } catch (error) {
      return encodeResponse(call, this.#errorResponse(error));
    }
  }

  #errorResponse(error: unknown): QueueResponse {
    this.#components.logger.error({ err: error }, "a call of another pod failed");
    const detail = "The pod with the item had an error. The log of its sidecar says why.";
    return { case: "refused", value: { code: "INTERNAL", detail } };
  }

  /**
   * The backup first confirms what was read. So a primary that was replaced does not respond, and
   * no failover takes a response back.
   */
  async #respondAsPrimary(host: DemandHost, kind: ToQueue["kind"]): Promise<QueueResponse> {
    const { queue } = host;
    const isServing = (): boolean => host.isServing && host.queue === queue;
    const isOfOthers = kind.case === "item" && !this.#demands.isLocal(kind.value.ticket);
    if (!isServing() || (isOfOthers && !host.isReplicated)) return notHere;
    const response = await this.#respond(kind);
    if (!isServing() || !(await host.commit()) || host.queue !== queue) return notHere;
    return response === notHere ? { case: "refused", value: { ...lostItem } } : response;
  }

  async #respond(kind: ToQueue["kind"]): Promise<QueueResponse> {
    const [demands, demand] = [this.#demands, this.#demand];
    switch (kind.case) {
      case "item":
        return this.#item(kind.value);
      case "list":
        return this.#list(kind.value);
      case "bulk": {
        const bulk = readBulk(kind.value);
        const result = bulk.ok ? await demands.bulk(demand, bulk.value) : bulk;
        return responseOf(result, (it) => ({ case: "slice", value: sliceMessage(it) }));
      }
      case "setPaused": {
        const result = await demands.setPaused(demand, kind.value);
        return responseOf(result, (it) => ({ case: "hasChanged", value: it.hasChanged }));
      }
      case "batch": {
        const { call, contractTag } = kind.value;
        if (call === undefined) return notHere;
        const result = await demands.batch(demand, call, contractTag);
        return responseOf(result, (value) => ({ case: "batch", value }));
      }
      case "liftHolds": {
        const result = await demands.liftHolds(demand, kind.value.fairnessKey);
        return responseOf(result, (it) => ({ case: "holdsLifted", value: it.lifted }));
      }
      default:
        // A request type from a newer version. Its sender expects that older pods do not know it.
        return notHere;
    }
  }

  async #item(call: ItemCall): Promise<QueueResponse> {
    const ticket = parseTicket(call.ticket);
    // A pod of one Demand must not access the items of other Demands.
    if (ticket?.demand !== this.#demand) return notHere;
    return this.#execute(call);
  }

  async #list(list: ListItems): Promise<QueueResponse> {
    const query = readQuery(list);
    const page = query.ok ? await this.#demands.items(this.#demand, query.value) : query;
    if (!page.ok) return refusalResponse(page.refusal);
    const nowMs = this.#components.clock.nowMs();
    const items = page.value.items.map((item) => ({
      ...itemMessageOf(item.ticket, item, nowMs),
      sequence: item.sequence,
    }));
    return { case: "page", value: { items, more: page.value.more } };
  }

  async #execute({ ticket, operation, waitMs }: ItemCall): Promise<QueueResponse> {
    const demands = this.#demands;
    switch (operation) {
      case ItemOperation.GET: {
        const limitedMs = Math.min(waitMs, maxWaitMs);
        return this.#itemResponse(
          await demands.waitForItem(ticket, limitedMs, this.#closed.signal),
        );
      }
      case ItemOperation.CANCEL:
        return this.#itemResponse(await demands.cancel(ticket));
      case ItemOperation.REDRIVE:
        return this.#itemResponse(await demands.redrive(ticket));
      case ItemOperation.RESTART:
        return this.#itemResponse(await demands.redrive(ticket, true));
      case ItemOperation.EXPLAIN: {
        const explained = await demands.explain(ticket);
        return explained.ok
          ? explanationResponse(explained.value)
          : refusalResponse(explained.refusal);
      }
      default:
        return notHere;
    }
  }

  #itemResponse(found: Result<ItemInfo>): QueueResponse {
    if (!found.ok) return refusalResponse(found.refusal);
    const nowMs = this.#components.clock.nowMs();
    return { case: "item", value: itemMessageOf(found.value.ticket, found.value, nowMs) };
  }
}

function payloadBytesOf(response: QueueResponse): number {
  const listed = response.case === "page" ? (response.value.items ?? []) : [];
  const items = response.case === "item" ? [response.value] : listed;
  return items.reduce((sum, { request, outcome }) => {
    const kind = outcome?.kind;
    return sum + (request?.length ?? 0) + (kind?.case === "result" ? kind.value.length : 0);
  }, 0);
}

function responseOf<T>(result: Result<T>, of: (value: T) => QueueResponse): QueueResponse {
  return result.ok ? of(result.value) : refusalResponse(result.refusal);
}

function refusalResponse({ code, detail, retryAfterMs, fieldPath }: Refusal): QueueResponse {
  return code === "QUEUE_LOST"
    ? notHere
    : { case: "refused", value: { code, detail, retryAfterMs, fieldPath } };
}
