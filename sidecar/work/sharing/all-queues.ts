/**
 * Calls that cover the queues of all pods of a Demand: list, redrive and discard. A pod that does
 * not respond does not fail the call. The response names that pod, so that the caller knows that
 * the result is partial.
 */
import type { WallClock } from "../../../runtime/index.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { Result } from "../../http/refusal.ts";
import type { Demands } from "../demands.ts";
import { mergePages } from "../item-pages.ts";
import { itemViewOfMessage } from "../messages/item-messages.ts";
import type { DeadItemsQuery, DeadItemsResult, ItemsPage, ItemsQuery } from "../work-service.ts";
import type { QueueRequest } from "../messages/queue-messages.ts";
import type { CallResult, QueueClient } from "./queue-client.ts";
import type { OtherQueue, QueueDirectory } from "./queue-directory.ts";

export interface AllQueuesComponents {
  readonly self: { readonly nodeId: NodeId };
  readonly wallClock: WallClock;
  readonly directory: Pick<QueueDirectory, "queuesOf">;
  readonly clientFor: (queue: OtherQueue) => QueueClient;
}

type Action = "redrive" | "discard";

/** Sends a call to this pod's queue and to all others, and merges the responses. */
export class AllQueues {
  readonly #local: Demands;
  readonly #components: AllQueuesComponents;

  constructor(local: Demands, components: AllQueuesComponents) {
    this.#local = local;
    this.#components = components;
  }

  /**
   * Every queue sends its page after the cursor. Pages are merged as they arrive, to limit memory.
   */
  async items(demand: string, query: ItemsQuery): Promise<Result<ItemsPage>> {
    const local = this.#local.items(demand, query);
    if (!local.ok) return local;
    const { self, directory } = this.#components;
    const { present, missing } = directory.queuesOf(demand);
    // After a hand-over, this pod's items are out of date.
    const isHandedOver = this.#local.hosts.get(demand)?.isHandedOver === true;
    const unavailable = isHandedOver ? [...missing, self.nodeId] : [...missing];
    let merged: ItemsPage = isHandedOver ? { items: [], more: false } : local.value;
    await Promise.all(
      present.map(async (nodeId) => {
        const page = await this.#pageOf({ demand, nodeId }, query);
        if (page === undefined) unavailable.push(nodeId);
        else merged = mergePages(merged, page, query.limit);
      }),
    );
    return { ok: true, value: { ...merged, ...unavailablePodsOf(unavailable) } };
  }

  /**
   * This pod goes first. The others then count their matching items in parallel, so that
   * unresponsive pods cause only one timeout. Finally those with items use up the rest of the
   * limit, one after the other.
   */
  async deadItems(
    demand: string,
    action: Action,
    query: DeadItemsQuery,
  ): Promise<Result<DeadItemsResult>> {
    const local = await this.#local.deadItems(demand, action, query);
    if (!local.ok) return local;
    const { present, missing } = this.#components.directory.queuesOf(demand);
    const request = (nodeId: NodeId, limit: number) =>
      this.#deadItemsOf({ demand, nodeId }, action, { ...query, limit });
    const counts = await Promise.all(present.map((nodeId) => request(nodeId, 0)));
    const unavailable = [...missing];
    let { done, left } = local.value;
    let allowed = query.limit - done;
    for (const [index, nodeId] of present.entries()) {
      const counted = counts[index];
      const limit = Math.min(allowed, counted?.left ?? 0);
      const result = limit === 0 ? counted : await request(nodeId, limit);
      // A call without a response may have been carried out.
      allowed -= Math.min(limit, result?.done ?? limit);
      if (result === undefined) unavailable.push(nodeId);
      done += result?.done ?? 0;
      left += result?.left ?? 0;
    }
    return { ok: true, value: { done, left, ...unavailablePodsOf(unavailable) } };
  }

  async #pageOf(queue: OtherQueue, query: ItemsQuery): Promise<ItemsPage | undefined> {
    const { clientFor, wallClock } = this.#components;
    const response = await clientFor(queue).request({ case: "list", value: query });
    return pageOf(response, queue.demand, wallClock.nowEpochMs());
  }

  async #deadItemsOf(
    queue: OtherQueue,
    action: Action,
    query: DeadItemsQuery,
  ): Promise<DeadItemsResult | undefined> {
    const response = await this.#components
      .clientFor(queue)
      .request(deadItemsRequest(action, query));
    return response?.case === "deadItemsDone" ? response.value : undefined;
  }
}

/** @returns undefined if the response is not a page. */
export function pageOf(
  response: CallResult,
  demand: string,
  nowEpochMs: number,
): ItemsPage | undefined {
  if (response?.case !== "page") return undefined;
  const items = response.value.items.flatMap((message) => {
    const item = itemViewOfMessage(message, demand, nowEpochMs);
    // Lists do not have the request and the attempts of an item.
    return item === undefined ? [] : [{ ...item, request: undefined, lastAttempts: undefined }];
  });
  return { items, more: response.value.more };
}

export function deadItemsRequest(
  action: Action,
  { tickets = [], ...query }: DeadItemsQuery,
): QueueRequest {
  const value = { ...query, tickets: [...tickets], discard: action === "discard" };
  return { case: "deadItems", value };
}

function unavailablePodsOf(nodeIds: readonly NodeId[]): Pick<ItemsPage, "unavailablePods"> {
  return nodeIds.length === 0 ? {} : { unavailablePods: [...new Set(nodeIds)].sort() };
}
