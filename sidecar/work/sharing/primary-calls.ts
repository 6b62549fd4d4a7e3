/**
 * The calls of a program to a replicated queue, other than adds. Each goes to the primary on a
 * channel, even at the primary itself, so every pod gives the same responses. The primary responds
 * only after its backup has confirmed what it read (queue-responder.ts).
 *
 * While there is no primary that responds, a call is repeated for about the time of a failover. It
 * then gets `QUEUE_AWAY`. Only the primary can say that an item is unknown or lost.
 */
import { ItemVerb } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { type Refusal, refusal, type Result } from "../../http/refusal.ts";
import type { Demands } from "../demands.ts";
import { parseTicket } from "../engine/index.ts";
import type { HostComponents } from "../host-components.ts";
import { itemViewOfMessage } from "../messages/item-messages.ts";
import {
  describedView,
  explanationOf,
  type QueueRequest,
  refusalOf,
} from "../messages/queue-messages.ts";
import type {
  DeadItemsQuery,
  DeadItemsResult,
  DemandView,
  ExplanationView,
  ItemsPage,
  ItemsQuery,
  ItemView,
} from "../work-service.ts";
import { deadItemsRequest, pageOf } from "./all-queues.ts";
import { primaryAway } from "./queue-away.ts";
import type { CallResult, QueueClient } from "./queue-client.ts";
import type { OtherQueue } from "./queue-directory.ts";
import { maxWaitMs } from "./queue-responder.ts";

export interface PrimaryCallsComponents
  extends Pick<HostComponents, "clock" | "wallClock" | "timers"> {
  readonly clientFor: (queue: OtherQueue) => QueueClient;
}

interface Call<T> {
  readonly demand: string;
  readonly request: QueueRequest;
  /** How long the request asks the primary to wait. */
  readonly waitMs?: number;
  /** @returns undefined if the response is missing or has an unexpected type. */
  readonly read: (response: CallResult, primary: OtherQueue) => T | undefined;
}

/** No attempt begins after this time. */
const failoverMs = 8_000;
const retryDelayMs = 100;

/** Sends calls to the primaries of this pod's replicated Demands. */
export class PrimaryCalls {
  readonly #local: Demands;
  readonly #components: PrimaryCallsComponents;

  constructor(local: Demands, components: PrimaryCallsComponents) {
    this.#local = local;
    this.#components = components;
  }

  item(ticket: string): Promise<Result<ItemView>> {
    return this.#repeat(this.#itemCall(ticket, ItemVerb.LOOK));
  }

  explain(ticket: string): Promise<Result<ExplanationView>> {
    return this.#repeat({
      ...this.#itemCall(ticket, ItemVerb.EXPLAIN),
      read: (response, { nodeId }) =>
        response?.case === "explained" ? explanationOf(response.value, nodeId) : undefined,
    });
  }

  cancel(ticket: string): Promise<Result<ItemView>> {
    return this.#repeat(this.#itemCall(ticket, ItemVerb.CANCEL));
  }

  /** A redrive must not be repeated, so a lookup first waits for a primary. */
  async redrive(ticket: string): Promise<Result<ItemView>> {
    const found = await this.item(ticket);
    return found.ok ? this.#attempt(this.#itemCall(ticket, ItemVerb.REDRIVE)) : found;
  }

  async waitForItem(ticket: string, waitMs: number, signal?: AbortSignal) {
    if (waitMs <= 0) return this.item(ticket);
    const { clock } = this.#components;
    const untilMs = clock.nowMs() + waitMs;
    const remainingMs = (): number => Math.max(0, untilMs - clock.nowMs());
    for (;;) {
      // The outcome of this pod's own add comes anyway, but without the item's attempts.
      const ended = await this.#local.waitForAdded(ticket, remainingMs(), signal);
      const isOver = remainingMs() === 0 || signal?.aborted === true || this.#local.isClosed;
      const lookMs = isOver || ended !== undefined ? 0 : Math.min(remainingMs(), maxWaitMs);
      const found = await this.#attempt(this.#itemCall(ticket, ItemVerb.LOOK, Math.ceil(lookMs)));
      if (found.ok && found.value.outcome !== undefined) return found;
      if (ended !== undefined) return { ok: true, value: ended } as const;
      if (isOver || (!found.ok && !isAway(found))) return found;
      if (!found.ok) await this.#pause();
    }
  }

  items(demand: string, query: ItemsQuery): Promise<Result<ItemsPage>> {
    const { wallClock } = this.#components;
    return this.#repeat({
      demand,
      request: { case: "list", value: query },
      read: (response) => pageOf(response, demand, wallClock.nowEpochMs()),
    });
  }

  /** A repeat could exceed the limit, so a call that only counts first waits for a primary. */
  async deadItems(
    demand: string,
    action: "redrive" | "discard",
    query: DeadItemsQuery,
  ): Promise<Result<DeadItemsResult>> {
    const callOf = (limit: number): Call<DeadItemsResult> => ({
      demand,
      request: deadItemsRequest(action, { ...query, limit }),
      read: (response) =>
        response?.case === "deadItemsDone"
          ? { done: response.value.done, left: response.value.left }
          : undefined,
    });
    const counted = await this.#repeat(callOf(0));
    return counted.ok && query.limit > 0 ? this.#attempt(callOf(query.limit)) : counted;
  }

  /** Adds the primary's numbers to this pod's view of a Demand, if the primary responds. */
  async describe(own: DemandView): Promise<DemandView> {
    const { name: demand, replication, isEnding, droppedInSeconds } = own;
    if (replication === undefined || replication.role === "primary") return own;
    const described = await this.#attempt({
      demand,
      request: { case: "describe", value: {} },
      read: (response) =>
        response?.case === "described" ? describedView(response.value) : undefined,
    });
    if (!described.ok) return own;
    const shared = { ...described.value.replication, role: replication.role };
    return { ...described.value, replication: shared, isEnding, droppedInSeconds };
  }

  #itemCall(ticket: string, verb: ItemVerb, waitMs = 0): Call<ItemView> {
    const { wallClock } = this.#components;
    return {
      demand: parseTicket(ticket)?.demand ?? "",
      request: { case: "item", value: { ticket, verb, waitMs } },
      waitMs,
      read: (response, { demand }) =>
        response?.case === "item"
          ? itemViewOfMessage(response.value, demand, wallClock.nowEpochMs())
          : undefined,
    };
  }

  async #repeat<T>(call: Call<T>): Promise<Result<T>> {
    const { clock } = this.#components;
    const untilMs = clock.nowMs() + failoverMs;
    for (;;) {
      const result = await this.#attempt(call);
      if (!isAway(result) || clock.nowMs() >= untilMs || this.#local.isClosed) return result;
      await this.#pause();
    }
  }

  /** A removed Demand is retained for its outcomes, but its pod does not wait for a primary. */
  async #attempt<T>(call: Call<T>): Promise<Result<T>> {
    const result = await this.#send(call);
    const isRemoved = this.#local.hosts.get(call.demand)?.removedUntilMs !== Infinity;
    if (!isAway(result) || !isRemoved || this.#local.isClosed) return result;
    return refusal("UNKNOWN_DEMAND", `The Demand ${call.demand} was removed from this pod.`);
  }

  async #send<T>({ demand, request, waitMs, read }: Call<T>): Promise<Result<T>> {
    const nodeId = this.#local.hosts.get(demand)?.pod?.term?.primary.nodeId;
    if (nodeId === undefined) return { ok: false, refusal: primaryAway(undefined) };
    const primary = { demand, nodeId };
    const response = await this.#components.clientFor(primary).request(request, waitMs);
    const value = read(response, primary);
    if (value !== undefined) return { ok: true, value };
    const refused: Refusal | undefined =
      response?.case === "refused" ? refusalOf(response.value) : undefined;
    // The Demand has just been removed from the primary's pod, so another will take over.
    const isFinal = refused !== undefined && refused.code !== "UNKNOWN_DEMAND";
    return { ok: false, refusal: isFinal ? refused : primaryAway(nodeId) };
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      this.#components.timers.after(retryDelayMs, resolve);
    });
  }
}

function isAway(result: Result<unknown>): boolean {
  return !result.ok && result.refusal.code === "QUEUE_AWAY";
}
