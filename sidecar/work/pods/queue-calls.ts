/**
 * The calls of a program, other than adds, that go to a queue on a channel (queue-responder.ts).
 * A ticket has one home, and only that can say that the item is unknown or lost. `QUEUE_LOST` makes
 * a program add its item again, so any doubt gives `QUEUE_AWAY` instead.
 *
 * **Replicated.** The home is the primary. Its own calls take the channel too, so every pod gives
 * the same responses. While no primary responds, a call is repeated for about the time of a
 * failover.
 *
 * **A group of one.** The home is the pod that issued the ticket. A pod that continues from a disk
 * has another id, so with `Disk` all pods are asked if the issuer is not among them. Nobody proves
 * that a pod has ended: waits give up after a minute without the issuer.
 */
import type { Batch, BatchCall } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { ItemOperation } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { type DemandReport, demandReportOf } from "../../reports/demand-report.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { RecentMap } from "../../../runtime/pure/collections/recent-map.ts";
import { type Refusal, refusal, type Result } from "../../refusals/refusal.ts";
import type { Demands } from "../host/demands.ts";
import { itemOfMessage } from "../queue/item-record.ts";
import { validateBatchCall } from "../queue/item-validation.ts";
import { contractTagOf } from "../core/contract-cache.ts";
import { filterMessage, sliceOf } from "../wire/call-messages.ts";
import { parseTicket } from "../core/ticket.ts";
import type { HostComponents } from "../host/host-components.ts";
import { explanationOf, type QueueRequest, refusalOf } from "../wire/queue-messages.ts";
import type {
  Bulk,
  BulkResult,
  ExplanationView,
  ItemsPage,
  ItemsQuery,
  ItemInfo,
  LiftedHolds,
  PauseResult,
} from "../service/work-service.ts";
import { issuerAway, issuerGone, primaryAway } from "../host/queue-away.ts";
import type { CallResult, OtherQueue, QueueClient } from "./queue-client.ts";
import { maxWaitMs } from "./queue-responder.ts";

export interface QueueCallsComponents extends Pick<HostComponents, "clock" | "timers"> {
  readonly clientFor: (queue: OtherQueue) => QueueClient;
  /** The other pods of a Demand. */
  readonly podsOf: (demand: string) => readonly NodeId[];
}

interface Call<T> {
  readonly demand: string;
  /** The pod that issued the ticket, if the call has one. */
  readonly issuer?: NodeId | undefined;
  readonly request: QueueRequest;
  /** How long the request asks the primary to wait. */
  readonly waitMs?: number;
  /** @returns undefined if the response is missing or has an unexpected type. */
  readonly read: (response: CallResult, primary: OtherQueue) => T | undefined;
}

/** No attempt begins after this time. */
const failoverMs = 8_000;
const retryDelayMs = 100;
/** An issuer that has been unreachable for this long may be gone for good. */
const goneAfterMs = 60_000;
/** Visitors can invent any number of issuers. */
const maxOutages = 1_000;

export class QueueCalls {
  readonly #local: Demands;
  readonly #components: QueueCallsComponents;
  /** The first and the last failed call to each unreachable issuer. */
  readonly #outages = new RecentMap<NodeId, { sinceMs: number; lastMs: number }>(maxOutages);

  constructor(local: Demands, components: QueueCallsComponents) {
    this.#local = local;
    this.#components = components;
  }

  item(ticket: string): Promise<Result<ItemInfo>> {
    return this.#repeat(this.#itemCall(ticket, ItemOperation.GET));
  }

  explain(ticket: string): Promise<Result<ExplanationView>> {
    return this.#repeat({
      ...this.#itemCall(ticket, ItemOperation.EXPLAIN),
      read: (response, { nodeId }) =>
        response?.case === "explained" ? explanationOf(response.value, nodeId) : undefined,
    });
  }

  cancel(ticket: string): Promise<Result<ItemInfo>> {
    return this.#repeat(this.#itemCall(ticket, ItemOperation.CANCEL));
  }

  /** A redrive must not be repeated, so a lookup first waits for a primary. */
  async redrive(ticket: string, restart?: boolean): Promise<Result<ItemInfo>> {
    const operation = restart === true ? ItemOperation.RESTART : ItemOperation.REDRIVE;
    const found = await this.item(ticket);
    return found.ok ? this.#attempt(this.#itemCall(ticket, operation)) : found;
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
      const sentAtMs = clock.nowMs();
      const found = await this.#attempt(
        this.#itemCall(ticket, ItemOperation.GET, Math.ceil(lookMs)),
      );
      if (found.ok && found.value.outcome !== undefined) return found;
      if (ended !== undefined) return { ok: true, value: ended } as const;
      if (isOver || (found.ok ? remainingMs() === 0 : !isAway(found))) return found;
      // A faulty pod may respond at once, whatever wait was requested.
      if (!found.ok || clock.nowMs() < sentAtMs + retryDelayMs) await this.#pause();
    }
  }

  items(demand: string, { filter, ...page }: ItemsQuery): Promise<Result<ItemsPage>> {
    const { clock } = this.#components;
    return this.#repeat({
      demand,
      request: { case: "list", value: { ...page, filter: filterMessage(filter) } },
      waitMs: this.#statementWaitMs(demand),
      read: (response) => pageOf(response, demand, clock.nowMs()),
    });
  }

  /** A repeat could exceed a limit, so a call that does nothing then first waits for a primary. */
  async bulk(demand: string, bulk: Bulk): Promise<Result<BulkResult>> {
    const callOf = ({ filter, ...rest }: Bulk): Call<BulkResult> => ({
      demand,
      request: { case: "bulk", value: { ...rest, filter: filterMessage(filter) } },
      waitMs: this.#statementWaitMs(demand),
      read: (response) => (response?.case === "slice" ? sliceOf(response.value) : undefined),
    });
    if (bulk.limit === undefined || bulk.action === "count") return this.#repeat(callOf(bulk));
    const found = await this.#repeat(callOf({ ...bulk, limit: 0 }));
    return found.ok ? this.#attempt(callOf(bulk)) : found;
  }

  setPaused(demand: string, isPaused: boolean): Promise<Result<PauseResult>> {
    return this.#repeat({
      demand,
      request: { case: "setPaused", value: isPaused },
      read: (response) =>
        response?.case === "hasChanged" ? { hasChanged: response.value } : undefined,
    });
  }

  async batch(demand: string, call: BatchCall): Promise<Result<Batch>> {
    const host = this.#local.hosts.get(demand);
    if (host === undefined) return this.#local.batch(demand, call);
    // An invalid page could be too large for the channel.
    const invalid = validateBatchCall(call, host.options.queue, this.#local.clocks().nowEpochMs);
    if (invalid !== undefined) return { ok: false, refusal: invalid };
    return this.#repeat({
      demand,
      request: { case: "batch", value: { call, contractTag: contractTagOf(host.contract.work) } },
      read: (response) => (response?.case === "batch" ? response.value : undefined),
    });
  }

  liftHolds(demand: string, fairnessKey: string | undefined): Promise<Result<LiftedHolds>> {
    return this.#repeat({
      demand,
      request: { case: "liftHolds", value: { fairnessKey } },
      read: (response) =>
        response?.case === "holdsLifted" ? { lifted: response.value } : undefined,
    });
  }

  /** Adds the primary's numbers to this pod's report of a Demand, if the primary responds. */
  async describe(own: DemandReport): Promise<DemandReport> {
    const { name: demand, replication, isStopping, droppedInSeconds } = own;
    if (replication === undefined || replication.role === "primary") return own;
    const described = await this.#attempt({
      demand,
      request: { case: "describe", value: {} },
      read: (response) =>
        response?.case === "report" ? demandReportOf(response.value) : undefined,
    });
    if (!described.ok || described.value.replication?.role !== "primary") return own;
    const shared = { ...described.value.replication, role: replication.role };
    const database = own.database && { ...described.value.database, problem: own.database.problem };
    return { ...described.value, replication: shared, database, isStopping, droppedInSeconds };
  }

  /** A database may have to scan many rows for a filter. */
  #statementWaitMs(demand: string): number {
    return this.#local.hosts.get(demand)?.store.isExternal ? maxWaitMs : 0;
  }

  #itemCall(ticket: string, operation: ItemOperation, waitMs = 0): Call<ItemInfo> {
    const parts = parseTicket(ticket);
    const { clock } = this.#components;
    return {
      demand: parts?.demand ?? "",
      issuer: parts?.nodeId,
      request: { case: "item", value: { ticket, operation, waitMs } },
      waitMs,
      read: (response, { demand }) =>
        response?.case === "item"
          ? itemOfMessage(response.value, demand, clock.nowMs())
          : undefined,
    };
  }

  async #repeat<T>(call: Call<T>): Promise<Result<T>> {
    const { clock } = this.#components;
    const hasFailover = this.#local.hosts.get(call.demand)?.isReplicated === true;
    const untilMs = clock.nowMs() + (hasFailover ? failoverMs : 0);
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

  async #send<T>(call: Call<T>): Promise<Result<T>> {
    const { demand, issuer } = call;
    const host = this.#local.hosts.get(demand);
    if (host?.isReplicated !== false || issuer === undefined) {
      const primary = host?.term?.primary.nodeId;
      const result = primary === undefined ? undefined : await this.#ask(primary, call);
      return result ?? { ok: false, refusal: primaryAway(primary, host?.store.problem) };
    }
    const pods = this.#components.podsOf(demand);
    const successors = host.options.queue.durability === "disk" ? pods : [];
    const homes = pods.includes(issuer) ? [issuer] : successors;
    const results = await Promise.all(homes.map((nodeId) => this.#ask(nodeId, call)));
    const result = results.find((it) => it !== undefined);
    if (result !== undefined) this.#outages.delete(issuer);
    return result ?? { ok: false, refusal: this.#noteOutage(issuer) };
  }

  /** @returns undefined if the pod does not respond, or is not the home. */
  async #ask<T>(nodeId: NodeId, call: Call<T>): Promise<Result<T> | undefined> {
    const queue = { demand: call.demand, nodeId };
    const response = await this.#components.clientFor(queue).request(call.request, call.waitMs);
    const value = call.read(response, queue);
    if (value !== undefined) return { ok: true, value };
    const refused = response?.case === "refused" ? refusalOf(response.value) : undefined;
    // The Demand has just been removed from that pod, and another may take over.
    return refused?.code === "UNKNOWN_DEMAND"
      ? undefined
      : refused && { ok: false, refusal: refused };
  }

  #noteOutage(issuer: NodeId): Refusal {
    const nowMs = this.#components.clock.nowMs();
    const known = this.#outages.get(issuer);
    // The issuer may have been back while nobody called.
    const sinceMs =
      known !== undefined && nowMs < known.lastMs + goneAfterMs ? known.sinceMs : nowMs;
    this.#outages.set(issuer, { sinceMs, lastMs: nowMs });
    return nowMs - sinceMs < goneAfterMs ? issuerAway(issuer) : issuerGone(issuer);
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      this.#components.timers.after(retryDelayMs, resolve);
    });
  }
}

/** Whether a repeat may reach the queue. */
function isAway(result: Result<unknown>): boolean {
  const { code, retryAfterMs } = result.ok ? {} : result.refusal;
  return code === "QUEUE_AWAY" && retryAfterMs !== undefined;
}

/** @returns undefined if the response is not a page. */
function pageOf(response: CallResult, demand: string, nowMs: number): ItemsPage | undefined {
  if (response?.case !== "page") return undefined;
  const items = response.value.items.flatMap((it) => itemOfMessage(it, demand, nowMs) ?? []);
  return { items, more: response.value.more };
}
