/**
 * How any pod of a Demand responds for any of its tickets.
 *
 * **The problem.** Each pod has its own queue, and a load balancer sends a client to any pod. A
 * ticket names its Demand and the pod that issued it, but the item may have moved since: by a
 * hand-over, a failover, or with its disk.
 *
 * **Search.** A pod looks in its own queue first, then asks the issuer, then all other pods in
 * parallel (queue-client.ts). They respond from their own queue and never forward the request
 * (queue-responder.ts). The result is the first of these that applies:
 * - `UNKNOWN_DEMAND`: this pod does not have the Demand, so it cannot ask other pods.
 * - A pod has the item, and its response is passed on.
 * - `OUTCOME_DROPPED`: a pod has the queue in which the item ended, or has taken that queue over.
 * - `QUEUE_AWAY`: a pod did not respond, a queue is moving, or a pod or disk that may have the item
 *   is unreachable (queue-directory.ts). Each pod that is asked also reports its own doubts.
 * - `QUEUE_LOST`: all pods and disks are accounted for, and none has the item.
 *
 * **Invariant.** `QUEUE_LOST` makes a program add its item again, so any doubt gives `QUEUE_AWAY`
 * instead. That includes the first 7 s of a pod without a roster, which may not know all others
 * yet.
 *
 * **Failures.** A request times out after 3 s. After that, one request at a time probes the pod,
 * and other searches skip it. A cancel or redrive that timed out may still have taken effect. A
 * call that waits for an outcome repeats the search until its time is over, even after
 * `QUEUE_AWAY`. A queue wakes its waiters when it is handed over, so they follow the item at once.
 */
import { type Item, ItemVerb } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { Clock, NodeId } from "../../../runtime/pure/ports.ts";
import type { Timers, WallClock } from "../../../runtime/index.ts";
import { KeyedSemaphore, type SemaphoreResult } from "../../../runtime/semaphore.ts";
import type { Refusal, Result } from "../../http/refusal.ts";
import type { Demands } from "../demands.ts";
import { droppedOutcome, parseTicket, type TicketParts } from "../engine/index.ts";
import { itemViewOfMessage } from "../messages/item-messages.ts";
import { explanationOf, refusalOf } from "../messages/queue-messages.ts";
import type { ExplanationView, ItemView, ProducerService } from "../work-service.ts";
import { maxWaitMs } from "./queue-responder.ts";
import { unavailableAt, doubtOf, inOtherProject, inTransit } from "./queue-away.ts";
import type { CallResult, QueueClient } from "./queue-client.ts";
import { discoveryDelayMs, type OtherQueue, type QueueDirectory } from "./queue-directory.ts";

export interface ItemsByTicketComponents {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly timers: Timers;
  readonly directory: Pick<QueueDirectory, "queuesOf" | "checkIssuer">;
  readonly clientFor: (queue: OtherQueue) => QueueClient;
}

/** A request about an item, and how to read its response. */
interface ItemRequest<T> {
  readonly verb: ItemVerb;
  readonly waitMs?: number;
  /** @returns undefined if the response is missing or has an unexpected type. */
  readonly read: (response: CallResult, queue: OtherQueue) => T | undefined;
}

/** The responses of the pods that do not have the item. */
interface Misses {
  readonly responded: Set<NodeId>;
  /** `OUTCOME_DROPPED` and `QUEUE_AWAY`. */
  readonly refusals: Refusal[];
}

type ByTicket = Pick<ProducerService, "item" | "explain" | "waitForItem" | "cancel" | "redrive">;

/** The delay before a waiting call repeats its search. */
const retryDelayMs = 500;

/**
 * Limits concurrent searches, and how long a further one waits. Each issuer has its own semaphore,
 * so that an unavailable pod does not delay the tickets of others.
 */
const searchLimits = { permits: 1_000, maxWaitMs: 10_000 } as const;

/** The limit of concurrent waits at other pods. Further callers poll instead. */
const maxWaits = 900;

const tooMany: Refusal = {
  code: "TOO_MANY_WAITERS",
  detail:
    `Other pods are being asked for ${searchLimits.permits} tickets at once, and this one has ` +
    `waited for ${searchLimits.maxWaitMs / 1_000} s. Try again later.`,
  retryAfterMs: 1_000,
};

/** Looks up, explains, cancels and redrives items, whichever pod has them. */
export class ItemsByTicket implements ByTicket {
  readonly #local: Demands;
  readonly #components: ItemsByTicketComponents;
  readonly #startedMs: number;
  /** Keyed by issuer. Searches at all other pods share the empty key. */
  readonly #searches: KeyedSemaphore;
  #waits = 0;

  constructor(local: Demands, components: ItemsByTicketComponents) {
    this.#local = local;
    this.#components = components;
    const deadline = { maxWaitMs: searchLimits.maxWaitMs, timers: components.timers };
    this.#searches = new KeyedSemaphore({ permits: searchLimits.permits, deadline });
    this.#startedMs = components.clock.nowMs();
  }

  async item(ticket: string): Promise<Result<ItemView>> {
    return this.#localOrSearch(ticket, this.#local.item(ticket), this.#viewRequest(ItemVerb.LOOK));
  }

  async explain(ticket: string): Promise<Result<ExplanationView>> {
    return this.#localOrSearch(ticket, this.#local.explain(ticket), {
      verb: ItemVerb.EXPLAIN,
      read: (response, { nodeId }) =>
        response?.case === "explained" ? explanationOf(response.value, nodeId) : undefined,
    });
  }

  async cancel(ticket: string): Promise<Result<ItemView>> {
    return this.#localOrSearch(
      ticket,
      await this.#local.cancel(ticket),
      this.#viewRequest(ItemVerb.CANCEL),
    );
  }

  async redrive(ticket: string): Promise<Result<ItemView>> {
    return this.#localOrSearch(
      ticket,
      await this.#local.redrive(ticket),
      this.#viewRequest(ItemVerb.REDRIVE),
    );
  }

  /** During the wait, the item may move to any pod, including this one. */
  async waitForItem(
    ticket: string,
    waitMs: number,
    signal?: AbortSignal,
  ): Promise<Result<ItemView>> {
    const { clock } = this.#components;
    const untilMs = clock.nowMs() + waitMs;
    const remainingMs = (): number => Math.max(0, untilMs - clock.nowMs());
    for (;;) {
      const startedMs = clock.nowMs();
      const local = await this.#local.waitForItem(ticket, remainingMs(), signal);
      const found = await this.#waitAtOtherPods(ticket, local, Math.min(remainingMs(), maxWaitMs));
      const isOver = remainingMs() === 0 || signal?.aborted === true || this.#local.isClosed;
      if (isOver || (found.ok && found.value.outcome !== undefined)) return found;
      if (!found.ok && found.refusal.code !== "QUEUE_AWAY") return found;
      // Another pod may respond at once, whatever wait was requested.
      if (clock.nowMs() < startedMs + retryDelayMs) await this.#pause(retryDelayMs);
    }
  }

  async #waitAtOtherPods(
    ticket: string,
    local: Result<ItemView>,
    waitMs: number,
  ): Promise<Result<ItemView>> {
    if (!isLost(local)) return local;
    const request = this.#viewRequest(ItemVerb.LOOK);
    if (this.#waits >= maxWaits) return this.#localOrSearch(ticket, local, request);
    this.#waits += 1;
    try {
      return (await this.#search(ticket, { ...request, waitMs })) ?? local;
    } finally {
      this.#waits -= 1;
    }
  }

  #viewRequest(verb: ItemVerb): ItemRequest<ItemView> {
    return {
      verb,
      read: (response, { demand }) =>
        response?.case === "item" ? this.#viewOf(response.value, demand) : undefined,
    };
  }

  #viewOf(item: Item, demand: string): ItemView | undefined {
    return itemViewOfMessage(item, demand, this.#components.wallClock.nowEpochMs());
  }

  async #localOrSearch<T>(
    ticket: string,
    local: Result<T>,
    request: ItemRequest<T>,
  ): Promise<Result<T>> {
    return isLost(local) ? ((await this.#search(ticket, request)) ?? local) : local;
  }

  /** Asks the issuer of the ticket, then all other pods. @returns undefined if the item is lost. */
  async #search<T>(ticket: string, request: ItemRequest<T>): Promise<Result<T> | undefined> {
    const parts = parseTicket(ticket);
    if (parts === undefined) return undefined;
    const { demand, nodeId: issuer } = parts;
    const { present } = this.#components.directory.queuesOf(demand);
    const misses: Misses = { responded: new Set(), refusals: [] };
    const query = (nodeId: NodeId) => this.#query({ demand, nodeId }, ticket, request, misses);
    const issuers = present.filter((nodeId) => nodeId === issuer);
    const others = present.filter((nodeId) => nodeId !== issuer);
    for (const [name, pods] of [[issuer, issuers] as const, ["", others] as const]) {
      if (pods.length === 0) continue;
      const search = () => firstDefined(pods.map(query));
      // Waits have their own limit, `maxWaits`.
      const found: SemaphoreResult<Result<T> | undefined> =
        request.waitMs === undefined
          ? await this.#searches.run(name, search)
          : { type: "done", value: await search() };
      if (found.type !== "done") return { ok: false, refusal: tooMany };
      if (found.value !== undefined) return found.value;
    }
    // The item may have moved to this pod during the search.
    const refusal = isLost(this.#local.item(ticket)) ? this.#whyNotLost(parts, misses) : inTransit;
    return refusal && { ok: false, refusal };
  }

  /**
   * The refusal for an item that no pod has returned. @returns undefined if it is certainly lost.
   */
  #whyNotLost(ticket: TicketParts, { responded, refusals }: Misses): Refusal | undefined {
    const { clock, directory } = this.#components;
    const host = this.#local.hosts.get(ticket.demand);
    if (host === undefined) return inTransit;
    if (host.hasDropped(ticket) || refusals.some(({ code }) => code === "OUTCOME_DROPPED")) {
      return droppedOutcome();
    }
    // Read again: pods may have come and gone during the search.
    const queues = directory.queuesOf(ticket.demand);
    const issuer = directory.checkIssuer(ticket.nodeId, queues);
    if (issuer === "missing") return unavailableAt([ticket.nodeId]);
    if (issuer === "otherProject") return inOtherProject;
    const unresponsive = queues.present.filter((nodeId) => !responded.has(nodeId));
    const isNew = !queues.hasRoster && clock.nowMs() < this.#startedMs + discoveryDelayMs;
    const missing = [...queues.missing, ...unresponsive];
    return doubtOf(host, { ...queues, missing }) ?? refusals[0] ?? (isNew ? inTransit : undefined);
  }

  /** @returns undefined if the pod does not return the item. `misses` then records its response. */
  async #query<T>(
    queue: OtherQueue,
    ticket: string,
    { verb, waitMs = 0, read }: ItemRequest<T>,
    misses: Misses,
  ): Promise<Result<T> | undefined> {
    // The remaining time is usually fractional, and the field is an integer.
    const value = { ticket, verb, waitMs: Math.ceil(waitMs) };
    const client = this.#components.clientFor(queue);
    // One request is already probing the pod. More would only hold permits until they time out.
    if (client.isUnresponsive) return undefined;
    const response = await client.request({ case: "item", value }, waitMs);
    if (response?.case !== "refused") {
      const found = read(response, queue);
      return found === undefined ? undefined : { ok: true, value: found };
    }
    const refusal = refusalOf(response.value);
    // The Demand has just been removed from that pod, which may still retain its items.
    if (refusal?.code === "UNKNOWN_DEMAND") return undefined;
    const isMiss = refusal?.code === "QUEUE_AWAY" || refusal?.code === "OUTCOME_DROPPED";
    if (refusal !== undefined && !isMiss) return { ok: false, refusal };
    misses.responded.add(queue.nodeId);
    if (refusal !== undefined) misses.refusals.push(refusal);
    return undefined;
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#components.timers.after(delayMs, resolve);
    });
  }
}

function isLost(local: Result<unknown>): boolean {
  return !local.ok && local.refusal.code === "QUEUE_LOST";
}

/** Resolves to the first defined result, or to undefined if there is none. */
function firstDefined<T>(responses: readonly Promise<T | undefined>[]): Promise<T | undefined> {
  return new Promise((resolve) => {
    let pending = responses.length;
    if (pending === 0) resolve(undefined);
    for (const response of responses) {
      void response.then((value) => {
        pending -= 1;
        if (value !== undefined || pending === 0) resolve(value);
      });
    }
  });
}
