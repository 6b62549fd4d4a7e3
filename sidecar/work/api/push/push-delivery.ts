/**
 * Push delivery, for programs that are plain HTTP servers. The sidecar pulls the jobs of a
 * Capability as a worker would, and posts each to the program's port. The response becomes the
 * job's settlement (push-settlement.ts). A presence renews the leases meanwhile. An exchange has no
 * time limit of its own: the queue ends the lease after `maxRuntime`, which each new checkpoint
 * restarts.
 *
 * **States.**
 * - *Probing.* The port is probed with exponential backoff until the program is ready
 *   (push-probe.ts). Nothing is pulled, so the Capability has no credit and no Demand sends it
 *   jobs. The reason is reported to the Demands, for `explain`.
 * - *Delivering.* Up to `concurrency` jobs are in flight, each on its own connection. A refused
 *   connection releases its job and leads back to probing.
 * - *Route missing.* The path has responded with 404 or 405, and never with 2xx. The path may be
 *   wrong, or the status may only concern that job. So the job is released, and one job at a
 *   time is tried until the response is different. After a first 2xx, these statuses reject the
 *   job.
 * - *Closing.* Nothing more is pulled. Jobs in flight get a grace period, and are then aborted and
 *   released.
 *
 * **Invariants.** Each pulled job is settled exactly once. Neither an unreachable port nor a wrong
 * path uses up a job's attempts. A job is only pulled if the largest possible request fits the
 * budget.
 *
 * **Failures.** A connection that is lost before the response is complete counts as a failed
 * attempt, because the program may have started the work. If the job is cancelled or its lease is
 * lost, the sidecar closes the connection.
 */
import { ByteBudget } from "../../../../runtime/byte-budget.ts";
import type { Random } from "../../../../runtime/pure/ports.ts";
import { type Logger, type Timers, type WallClock } from "../../../../runtime/index.ts";
import type { PayloadCodec } from "../../../contract/contract.ts";
import type { ApiMetrics } from "../../../http/metrics.ts";
import { contractOf, type WorkContext } from "../http/work-context.ts";
import { apiLimits } from "../../../http/limits.ts";
import { jsonMediaType, protobufMediaType } from "../../../http/bodies/media-type.ts";
import { invalidPayload, yieldIfLarge, redactedDetail } from "../../../http/bodies/payload.ts";
import type { NotReadyReason, Settlement, PulledJob } from "../../service/work-service.ts";
import { exchange, type PushResponse, type PushMemory, type PushRequest } from "./push-exchange.ts";
import { noRoute, notListening, notReady, probePort } from "./push-probe.ts";
import { isMissingRoute, settlementOfResponse } from "./push-settlement.ts";
import { backoffCeilingMs } from "../../../../runtime/pure/backoff.ts";
import { deliveryHeaders } from "../../service/delivery-fields.ts";

/** Where the jobs of a Capability are posted. */
export interface PushTarget {
  readonly capability: string;
  /** On 127.0.0.1. */
  readonly port: number;
  /** The path of each POST. Empty means "/". */
  readonly path: string;
  /**
   * A path that responds with 2xx when the application is ready. If empty, a TCP connect is enough.
   */
  readonly readyPath: string;
  /** The limit of jobs in flight, at least 1. */
  readonly concurrency: number;
}

export interface PushComponents {
  readonly node: WorkContext["node"];
  readonly logger: Logger;
  readonly metrics: ApiMetrics;
  readonly timers: Timers;
  readonly wallClock: WallClock;
  readonly random: Random;
  /** See `PushRequest.trusted`. */
  readonly isTrusted?: PushRequest["isTrusted"];
}

/**
 * The memory of all push deliveries of a sidecar. The two directions cannot share one budget: a
 * program with one thread reads its next request only after it has written its response, so unread
 * requests would keep that response waiting forever.
 */
export interface PushBudgets {
  /** Requests, until the program has read them. */
  readonly requests: ByteBudget;
  /** Responses, until the Demand has confirmed them or the call has timed out. */
  readonly responses: ByteBudget;
}

export function createPushBudgets(): PushBudgets {
  return { requests: new ByteBudget(64 * 2 ** 20), responses: new ByteBudget(32 * 2 ** 20) };
}

/** The memory accounting and the abort signal of one exchange. */
interface ExchangeContext {
  readonly memory: PushMemory;
  readonly signal: AbortSignal;
}

/** The wait of one pull, after which it is repeated. */
const pullWaitMs = 30_000;
/** The delay between two failed probes. It doubles each time, with jitter. */
const probeBackoff = { initialMs: 100, maxMs: 5_000 } as const;
/**
 * While the route is missing, the jobs try it one after the other, because a 404 may only concern
 * one job. A job that no other worker takes is delayed in proportion to the number of tries, so
 * that the jobs behind it are tried too. Tries are only throttled after enough of them for a full
 * queue.
 */
const missingRoute = {
  triesWithoutPause: 30_000,
  pauseMs: 100,
  delayPerTryMs: 10,
  minDelayMs: 1_000,
  maxDelayMs: 300_000,
};

/** Frees the slot of a job whose lease ended before its exchange did. */
const endedRelease: Settlement = { kind: "release", reason: "the lease had ended" };

/** Retryable, because another worker may not hit the same bug. */
const failedByBug: Settlement = {
  kind: "fail",
  error: {
    code: "INTERNAL",
    message: "The sidecar failed; its log says why.",
    details: "",
    retryable: true,
  },
};

/** Delivers the jobs of one Capability until it is closed. */
export class PushDelivery {
  readonly #target: PushTarget;
  readonly #components: PushComponents;
  readonly #budgets: PushBudgets;
  /** Aborts all probes, pauses and pulls. */
  readonly #closing = new AbortController();
  /** The deliveries in flight, each with the controller that aborts it. */
  readonly #deliveries = new Map<Promise<void>, AbortController>();
  /** Aborts the pull when the application stops accepting jobs. Replaced after each good probe. */
  #accepting = new AbortController();
  #presence: { readonly id: string; readonly close: () => void } | undefined;
  /** Undefined while the application accepts jobs. */
  #notReady: NotReadyReason | undefined;
  /** The number of consecutive probes and deliveries that found no listener or no route. */
  #failures = 0;
  /** The path has responded with 2xx, so a later 404 concerns its job and not the route. */
  #routeWorked = false;
  /**
   * Set while the route is missing. One job at a time tries it until the response is different.
   */
  #missingRoute: NotReadyReason | undefined;
  /** The id of the last job that was released because the route was missing. */
  #lastReleased = "";
  #running: Promise<void> | undefined;
  #onSlotFree: (() => void) | undefined;

  /** @param budgets shared by all deliveries of the sidecar. */
  constructor(target: PushTarget, components: PushComponents, budgets: PushBudgets) {
    this.#target = target;
    this.#components = components;
    this.#budgets = budgets;
    const { port } = target;
    this.#notReady = notReady(port, `application not probed yet on port ${String(port)}`);
  }

  /** The number of jobs in flight. */
  get runningCount(): number {
    return this.#deliveries.size;
  }

  /** Idempotent. */
  start(): void {
    this.#reportNotReady(this.#notReady);
    this.#running ??= this.#run();
  }

  /**
   * Stops pulling and lets the jobs in flight finish.
   * @param graceMs after this time, the remaining jobs are aborted and released.
   */
  async close(graceMs: number): Promise<void> {
    this.#closing.abort();
    // Before any await, so that it does not clear the reason that a successor reports.
    this.#reportNotReady(undefined);
    await this.#running;
    const cancel = this.#components.timers.after(graceMs, () => {
      for (const delivery of this.#deliveries.values()) delivery.abort();
    });
    await Promise.all(this.#deliveries.keys());
    cancel();
    this.#presence?.close();
    this.#presence = undefined;
  }

  async #run(): Promise<void> {
    const { signal } = this.#closing;
    const { port, readyPath } = this.#target;
    const { timers, isTrusted } = this.#components;
    while (!signal.aborted) {
      const reason = await probePort({ port, readyPath, signal, isTrusted }, timers);
      if (signal.aborted) return;
      this.#setNotReady(reason ?? this.#missingRoute);
      if (reason === undefined) await this.#pullWhileAccepting();
      this.#failures += 1;
      await this.#pause(this.#pauseMs(reason === undefined));
    }
  }

  /** @param wasAccepting the probe succeeded, but delivery stopped afterwards. */
  #pauseMs(wasAccepting: boolean): number {
    if (this.#missingRoute !== undefined) {
      const { triesWithoutPause, pauseMs } = missingRoute;
      return wasAccepting && this.#failures < triesWithoutPause ? 0 : pauseMs;
    }
    const ceilingMs = backoffCeilingMs(probeBackoff, this.#failures);
    return ceilingMs * (0.5 + this.#components.random.next() / 2);
  }

  #reportNotReady(reason: NotReadyReason | undefined): void {
    this.#components.node.work.reportNotReady(this.#target.capability, reason);
  }

  #setNotReady(reason: NotReadyReason | undefined): void {
    const { capability } = this.#target;
    const { logger, metrics } = this.#components;
    if (reason?.detail !== this.#notReady?.detail) {
      logger.info({ capability, reason: reason?.detail ?? "" }, "push delivery changed");
    }
    this.#notReady = reason;
    if (!this.#closing.signal.aborted) this.#reportNotReady(reason);
    metrics.pushAccepting.set({ capability }, reason === undefined ? 1 : 0);
  }

  #stopPulling(reason: NotReadyReason): void {
    this.#setNotReady(reason);
    this.#accepting.abort();
  }

  async #pullWhileAccepting(): Promise<void> {
    const { concurrency } = this.#target;
    this.#accepting = new AbortController();
    const stop = AbortSignal.any([this.#closing.signal, this.#accepting.signal]);
    while (!stop.aborted) {
      const presence = this.#openPresence();
      const slots = this.#missingRoute === undefined ? concurrency : 1;
      const free = slots - this.#deliveries.size;
      if (presence === undefined || free <= 0) {
        await (free <= 0 ? this.#untilSlotIsFree(stop) : this.#pause(1_000));
        continue;
      }
      // The size of a job is not known before it is pulled, so the largest one must fit.
      const { limitBytes, usedBytes } = this.#budgets.requests;
      const max = Math.min(free, Math.floor((limitBytes - usedBytes) / apiLimits.payloadBytes));
      await (max > 0 ? this.#pull(max, presence, stop) : this.#untilJobFits(stop));
    }
  }

  async #untilJobFits(stop: AbortSignal): Promise<void> {
    const holder = this.#budgets.requests.open();
    await holder.reserve(apiLimits.payloadBytes, stop);
    holder.close();
  }

  /**
   * A separate function, because a variable in the loop would retain the jobs until the next pull.
   */
  async #pull(max: number, presence: string, stop: AbortSignal): Promise<void> {
    const { node, logger } = this.#components;
    const { capability } = this.#target;
    const pulled = await node.work.pull(capability, { max, waitMs: pullWaitMs, presence }, stop);
    if (pulled.ok) {
      for (const job of pulled.value) {
        this.#startDelivery(job);
        await yieldIfLarge(job.request);
      }
      return;
    }
    const { code, detail, retryAfterMs = 1_000 } = pulled.refusal;
    logger.debug({ capability, code, detail }, "a pull was refused");
    if (code === "UNKNOWN_PRESENCE") this.#presence = undefined;
    await this.#pause(retryAfterMs);
  }

  #openPresence(): string | undefined {
    if (this.#presence === undefined) {
      const opened = this.#components.node.work.openPresence(this.#target.capability);
      if (opened.ok) this.#presence = opened.value;
    }
    return this.#presence?.id;
  }

  /** The callbacks must capture only the job id and the lease, because the request may be large. */
  #startDelivery(job: PulledJob): void {
    const { id, lease } = job;
    const controller = new AbortController();
    const { requests, responses } = this.#budgets;
    const memory = { request: requests.open(), response: responses.open(apiLimits.jsonBodyBytes) };
    const work = this.#deliver(job, { memory, signal: controller.signal });
    const delivery = this.#settle({ id, lease }, work, controller)
      .catch((err: unknown) => {
        this.#components.logger.error({ jobId: id, err }, "a delivery failed because of a bug");
      })
      .finally(() => {
        memory.request.close();
        memory.response.close();
      });
    this.#deliveries.set(delivery, controller);
    void delivery.then(() => {
      this.#deliveries.delete(delivery);
      this.#onSlotFree?.();
    });
  }

  async #settle(
    { id, lease }: Pick<PulledJob, "id" | "lease">,
    work: Promise<Settlement>,
    controller: AbortController,
  ): Promise<void> {
    const { node, metrics, logger } = this.#components;
    // A cancelled job or a lost lease closes the connection.
    let isHeld = true;
    const unsubscribe = node.work.onLeaseEnded(lease, () => {
      isHeld = false;
      controller.abort();
    });
    try {
      const proposed = await work.catch((err: unknown): Settlement => {
        logger.error({ jobId: id, err }, "a delivery failed because of a bug");
        return failedByBug;
      });
      // An ended lease holds its slot until it is settled. A result may still be accepted.
      const settlement = isHeld || proposed.kind === "complete" ? proposed : endedRelease;
      metrics.pushed.inc({ capability: this.#target.capability, verb: settlement.kind });
      const settled = await node.work.settle(lease, settlement);
      if (!settled.ok) {
        const { code } = settled.refusal;
        logger.debug({ jobId: id, verb: settlement.kind, code }, "a settlement came too late");
      }
    } finally {
      unsubscribe();
    }
  }

  /** Posts the job. It must not await the response itself, which would retain the request. */
  async #deliver(job: PulledJob, context: ExchangeContext): Promise<Settlement> {
    const contract = contractOf(this.#components.node.work, "capability", this.#target.capability);
    if (!contract.ok) return { kind: "release", reason: contract.refusal.detail };
    const { request, response: codec } = contract.value;
    const holder = context.memory.request;
    const render = () => {
      const json = request.decodeToJson(job.request);
      holder.resize(json.ok ? json.value.length : 0);
      return json;
    };
    // Other Capabilities may have pulled at the same time, and the JSON may be far larger.
    const body = await holder.withEstimate(job.request.length, render, context.signal);
    if (body === undefined) return { kind: "release", reason: "the sidecar is ending" };
    if (!body.ok) {
      const refusal = invalidPayload(body.failure);
      const message = redactedDetail(refusal);
      const { code } = refusal;
      return { kind: "reject", error: { code, message, retryable: false, details: "" } };
    }
    const pending = this.#post(job, body.value, codec, context);
    return this.#toSettlement(job.id, pending, codec);
  }

  async #toSettlement(
    id: string,
    pending: Promise<PushResponse>,
    codec: PayloadCodec,
  ): Promise<Settlement> {
    const response = await pending;
    if (response.kind === "aborted") return { kind: "release", reason: "the sidecar is ending" };
    if (!this.#routeWorked && isMissingRoute(response)) {
      this.#missingRoute = noRoute(this.#target, response.status);
      this.#stopPulling(this.#missingRoute);
      return this.#releaseForMissingRoute(id, this.#missingRoute.detail);
    }
    if (response.kind === "refused") this.#stopPulling(notListening(this.#target.port));
    else this.#onResponse(response);
    return settlementOfResponse(response, codec, this.#components.wallClock.nowEpochMs());
  }

  /**
   * Releases a job for other workers. If it comes straight back, it is delayed behind the others.
   */
  #releaseForMissingRoute(id: string, reason: string): Settlement {
    const cameBack = this.#lastReleased === id;
    this.#lastReleased = id;
    if (!cameBack) return { kind: "release", reason };
    const { delayPerTryMs, minDelayMs, maxDelayMs } = missingRoute;
    const delayMs = Math.min(maxDelayMs, Math.max(minDelayMs, delayPerTryMs * this.#failures));
    return { kind: "release", reason, delayMs };
  }

  #onResponse(response: PushResponse): void {
    this.#failures = 0;
    this.#routeWorked ||= "status" in response && response.status < 300;
    if (this.#missingRoute === undefined || response.kind === "lost") return;
    this.#missingRoute = undefined;
    this.#setNotReady(undefined);
  }

  #post(
    job: PulledJob,
    body: Buffer,
    codec: PayloadCodec,
    context: ExchangeContext,
  ): Promise<PushResponse> {
    const { port, path } = this.#target;
    const headers = {
      "content-type": jsonMediaType,
      "content-length": String(body.length),
      accept: codec.encoding === "json" ? jsonMediaType : `${jsonMediaType}, ${protobufMediaType}`,
      connection: "close",
      ...deliveryHeaders(job),
    };
    const push = {
      method: "POST",
      port,
      path: path === "" ? "/" : path,
      headers,
      body,
      maxBodyBytes: apiLimits.jsonBodyBytes,
      ...context,
      isTrusted: this.#components.isTrusted,
    } as const;
    return exchange(push, this.#components.timers);
  }

  /** A race of the deliveries would stay attached to each long one, once for every short one. */
  async #untilSlotIsFree(stop: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const wake = (): void => resolve();
    this.#onSlotFree = wake;
    stop.addEventListener("abort", wake);
    await promise;
    stop.removeEventListener("abort", wake);
  }

  #pause(delayMs: number): Promise<void> {
    const { signal } = this.#closing;
    if (signal.aborted) return Promise.resolve();
    const { promise, resolve } = Promise.withResolvers<void>();
    const wake = (): void => {
      cancel();
      signal.removeEventListener("abort", wake);
      resolve();
    };
    const cancel = this.#components.timers.after(delayMs, wake);
    signal.addEventListener("abort", wake, { once: true });
    return promise;
  }
}
