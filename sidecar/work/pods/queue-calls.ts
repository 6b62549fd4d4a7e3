/**
 * Routes calls (../service/calls.ts). Unless the store takes a call here, it goes over a channel to
 * the primary (queue-responder.ts). The primary's own calls take the channel too, so every pod
 * gives the same responses. While no primary responds, a call is repeated for about the time of a
 * failover. Among own queues, a call goes to the node of its job id, or to all (all-queues.ts).
 *
 * Only the primary can say that a job is unknown or lost. `QUEUE_LOST` makes a program add its job
 * again, so any doubt gives `QUEUE_AWAY` instead.
 */
import type { DemandReport } from "../../reports/demand-report.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { refusal, type Result } from "../../refusals/refusal.ts";
import type { DemandHost } from "../host/demand-host.ts";
import type { Demands } from "../host/demands.ts";
import { validateBatchCall } from "../queue/job-validation.ts";
import { validateTenantChange } from "../queue/tenant-changes.ts";
import { validateTenantQuery } from "../queue/views/tenant-views.ts";
import { contractTagOf } from "../core/contract-cache.ts";
import { readBulk, readQuery } from "../wire/call-messages.ts";
import type { HostComponents } from "../host/host-components.ts";
import { resultOf } from "../wire/queue-messages.ts";
import { ownQueueAway, primaryAway } from "../host/queue-away.ts";
import type { OtherQueue, QueueClient } from "./queue-client.ts";
import { maxWaitMs } from "./queue-responder.ts";
import { refusalIf } from "../core/refusal.ts";
import { parseJobId } from "../core/job-id.ts";
import type { OwnQueues } from "../replication/index.ts";
import { callAll, type CallAt } from "./all-queues.ts";
import {
  type Call,
  type Caller,
  type CallResult,
  hasJobId,
  isResultOf,
  isSearch,
} from "../service/calls.ts";

export interface QueueCallsComponents extends Pick<HostComponents, "self" | "clock" | "timers"> {
  readonly clientFor: (queue: OtherQueue) => QueueClient;
  /** See `QueuePeers.discoveryFor`. */
  readonly discoveryFor: (host: DemandHost) => Promise<void> | undefined;
}

/** A call that may name the node of an own queue. Otherwise it is for the primary. */
type RoutedCall = Call & { readonly to?: NodeId };

/** No attempt begins after this time. */
const failoverMs = 8_000;
const retryDelayMs = 100;

export class QueueCalls {
  readonly #local: Demands;
  readonly #components: QueueCallsComponents;

  constructor(local: Demands, components: QueueCallsComponents) {
    this.#local = local;
    this.#components = components;
  }

  /** See `ProducerService.call`. */
  async call<C extends Call>(call: C, caller: Caller): Promise<CallResult<C["case"]>> {
    const host = this.#local.guard(call, caller);
    return checked(call, host.ok ? await this.#route(host.value, call) : host);
  }

  /** Runs calls at single own queues of a Demand. */
  at(host: DemandHost): CallAt {
    return async (to, call) => {
      const isHere = to === this.#components.self.nodeId;
      const sent = isHere ? this.#local.execute(host, call) : this.#forward(host, { ...call, to });
      return checked(call, await sent);
    };
  }

  /** Adds the primary's numbers to this pod's report of a Demand, if the primary responds. */
  async describe(own: DemandReport): Promise<DemandReport> {
    const { name: demand, replication, isStopping, droppedInSeconds, lostQueue } = own;
    if (replication === undefined || replication.countsFrom !== undefined) return own;
    const described = await this.#attempt(demand, { case: "describe", value: true });
    const isReport = described.ok && described.case === "report";
    if (!isReport || described.value.replication?.role !== "primary") return own;
    const shared = { ...described.value.replication, role: replication.role };
    const database = own.database && { ...described.value.database, problem: own.database.problem };
    const ofPod = { database, isStopping, droppedInSeconds, lostQueue };
    return { ...described.value, replication: shared, ...ofPod };
  }

  async #route(host: DemandHost, call: Call): Promise<CallResult> {
    const discovery = this.#components.discoveryFor(host);
    if (discovery && !(hasJobId(call) && host.queue.sequenceOf(call.value))) await discovery;
    // A removed Demand is no longer announced, so other nodes would refuse its calls.
    const queues = host.removedUntilMs === Infinity ? host.ownStore?.queues : undefined;
    const routed = queues && this.#routeAmong(queues, host, call);
    if (routed !== undefined) return routed;
    return host.store.isLocal(call) ? this.#local.execute(host, call) : this.#forward(host, call);
  }

  /** @returns undefined if the call concerns only this node's own queue. */
  #routeAmong(queues: OwnQueues, host: DemandHost, call: Call) {
    if (!hasJobId(call)) return callAll(queues, call, this.at(host));
    const nodeId = queues.all.length > 1 ? parseJobId(call.value)?.nodeId : undefined;
    return nodeId !== undefined && queues.has(nodeId) ? this.at(host)(nodeId, call) : undefined;
  }

  async #forward(host: DemandHost, call: RoutedCall): Promise<CallResult> {
    // An invalid call could be too large for the channel.
    const valid = this.#validate(host, call);
    if (valid?.ok === false) return valid;
    const { name: demand } = host;
    if (call.case === "lookup" && call.waitMs) return this.#wait(demand, call);
    const tagged = { ...call, contractTag: contractTagOf(host.contract.work) };
    const probe = probeOf(call);
    const result = await this.#repeat(demand, probe ?? tagged);
    return probe !== undefined && result.ok ? this.#attempt(demand, tagged) : result;
  }

  #validate({ options }: DemandHost, call: Call): Result<unknown> | undefined {
    if (call.case === "list") return readQuery(call.value);
    if (call.case === "bulk") return readBulk(call.value);
    if (call.case === "readTenants") return refusalIf(validateTenantQuery(call.value));
    if (call.case === "changeTenant") return refusalIf(validateTenantChange(call.value));
    if (call.case !== "batch") return undefined;
    return refusalIf(validateBatchCall(call.value, options.queue, this.#local.clocks().nowEpochMs));
  }

  async #wait(demand: string, call: RoutedCall & { case: "lookup" }): Promise<CallResult> {
    const { value: id, waitMs = 0, signal } = call;
    const { clock } = this.#components;
    const untilMs = clock.nowMs() + waitMs;
    const remainingMs = (): number => Math.max(0, untilMs - clock.nowMs());
    for (;;) {
      // The outcome of this pod's own add comes anyway, but without the job's attempts.
      const ended = await this.#local.waitForAdded(id, remainingMs(), signal);
      const isOver = remainingMs() === 0 || signal?.aborted === true || this.#local.isClosed;
      const lookMs = isOver || ended !== undefined ? 0 : Math.min(remainingMs(), maxWaitMs);
      const sentAtMs = clock.nowMs();
      const found = await this.#attempt(demand, { ...call, waitMs: Math.ceil(lookMs) });
      if (found.ok && found.case === "job" && found.value.outcome !== undefined) return found;
      if (ended !== undefined) return { ok: true, case: "job", value: ended };
      if (isOver || (found.ok ? remainingMs() === 0 : !isAway(found))) return found;
      // A faulty pod may respond at once, whatever wait was requested.
      if (!found.ok || clock.nowMs() < sentAtMs + retryDelayMs) await this.#pause();
    }
  }

  async #repeat(demand: string, call: RoutedCall): Promise<CallResult> {
    const { clock } = this.#components;
    const untilMs = clock.nowMs() + failoverMs;
    for (;;) {
      const result = await this.#attempt(demand, call);
      const isOver = clock.nowMs() >= untilMs || this.#local.isClosed;
      if (!isAway(result) || isOver || (isSearch(call) && call.signal?.aborted)) return result;
      await this.#pause();
    }
  }

  /** A removed Demand is retained for its outcomes, but its pod does not wait for a primary. */
  async #attempt(demand: string, call: RoutedCall): Promise<CallResult> {
    const result = await this.#send(demand, call);
    const isRemoved = this.#local.hosts.get(demand)?.removedUntilMs !== Infinity;
    if (!isAway(result) || !isRemoved || this.#local.isClosed) return result;
    return refusal("UNKNOWN_DEMAND", `The Demand ${demand} was removed from this pod.`);
  }

  async #send(demand: string, call: RoutedCall): Promise<CallResult> {
    const host = this.#local.hosts.get(demand);
    const { to } = call;
    if (to !== undefined) {
      // A queue that has been forgotten gets no repeat.
      const isKnown = host?.ownStore?.queues?.has(to) === true;
      const result = isKnown ? await this.#ask(to, demand, call) : undefined;
      return result ?? { ok: false, refusal: ownQueueAway(to, isKnown) };
    }
    const primary = host?.term?.primary.nodeId;
    const result = primary === undefined ? undefined : await this.#ask(primary, demand, call);
    return result ?? { ok: false, refusal: primaryAway(primary, host?.store.problem) };
  }

  /** @returns undefined if the pod does not respond, or is not the primary. */
  async #ask(nodeId: NodeId, demand: string, call: Call): Promise<CallResult | undefined> {
    const { clientFor, clock } = this.#components;
    const isSlow = isSearch(call) && this.#local.hosts.get(demand)?.store.isExternal === true;
    const queue = { demand, nodeId };
    const response = await clientFor(queue).request(call, isSlow ? maxWaitMs : call.waitMs);
    const result = response && resultOf(response, queue, clock.nowMs());
    // The Demand has just been removed from that pod, and another may take over.
    return result?.ok === false && result.refusal.code === "UNKNOWN_DEMAND" ? undefined : result;
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      this.#components.timers.after(retryDelayMs, resolve);
    });
  }
}

function checked<C extends Call>(call: C, result: CallResult): CallResult<C["case"]> {
  if (isResultOf(call, result)) return result;
  return refusal("INTERNAL", `The queue's response to ${call.case} is of the wrong type.`);
}

/** Whether a repeat may reach the queue. */
function isAway(result: Result<unknown>): boolean {
  const { code, retryAfterMs } = result.ok ? {} : result.refusal;
  return code === "QUEUE_AWAY" && retryAfterMs !== undefined;
}

/**
 * A redrive must not be repeated, and a repeat could exceed the limit of a bulk call. So these are
 * sent once, after a call that changes nothing has waited for a primary.
 */
function probeOf(call: RoutedCall): RoutedCall | undefined {
  if (call.case === "redrive" || call.case === "restart") return { ...call, case: "lookup" };
  if (call.case !== "bulk" || call.value.limit === undefined) return undefined;
  return call.value.action === "count"
    ? undefined
    : { ...call, value: { ...call.value, limit: 0 } };
}
