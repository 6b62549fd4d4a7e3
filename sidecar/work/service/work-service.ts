/**
 * The work API that HTTP routes, gRPC streams and push delivery call. Payloads are bytes: the HTTP
 * routes convert them from and to JSON.
 */
import type { CapabilityReport } from "../../reports/capability-report.ts";
import type { DemandReport } from "../../reports/demand-report.ts";
import type { ResolvedContract } from "../../contract/contract.ts";
import type { PulledJob, Settlement } from "../worker/capability-events.ts";
import type { JobFilter } from "../jobs/job-filter.ts";
import type { AddOptions } from "../core/add-options.ts";
import type { AddCaller } from "../queue/demand-events.ts";
import type { JobInfo, JobState } from "../core/job.ts";
import type { NotReadyReason } from "../core/not-ready-reason.ts";
import type { Result } from "../../refusals/refusal.ts";
import type { Call, CallResult } from "./calls.ts";

export type { ExplanationView } from "./calls.ts";
export type { FinalSettlement, PulledJob, Settlement } from "../worker/capability-events.ts";
export type { JobFilter } from "../jobs/job-filter.ts";
export type { AddOptions } from "../core/add-options.ts";
export type { Bulk, BulkSlice } from "../queue/demand-events.ts";
export type { JobPage } from "../core/snapshot.ts";
export type { ApplicationErrorInfo, JobInfo, JobState, Outcome } from "../core/job.ts";
export type { NotReadyReason } from "../core/not-ready-reason.ts";

/** The caller of an add at this pod. */
export interface LocalCaller extends AddCaller {
  /** Withdraws an add that waits for capacity. */
  readonly signal?: AbortSignal;
}

/** Both clocks, read at the same moment. Jobs have monotonic times, and responses have dates. */
export interface ClockReadings {
  readonly nowMs: number;
  readonly nowEpochMs: number;
}

/** Selects one page of a Demand's jobs. */
export interface JobsQuery {
  /** 1 to 1,000. */
  readonly limit: number;
  readonly filter: JobFilter;
  /** The `sequence` of the last job on the previous page. That job need not exist any more. */
  readonly cursor?: string | undefined;
}

/** The response to a settlement that took effect. */
export interface SettlementResult {
  readonly state: JobState;
  /** The producer has cancelled the job, so the worker should stop. */
  readonly cancelled: boolean;
}

/** One outcome of a subscription. */
export interface OutcomeEvent {
  readonly job: JobInfo;
  /** The queue is at another pod, so `countReader` does not slow its workers. */
  readonly isFromOtherPod?: boolean;
}

/** Ends a subscription. Idempotent. */
export type Unsubscribe = () => void;

/** The producer's side of the API. */
export interface ProducerService {
  clocks(): ClockReadings;
  demands(): readonly DemandReport[];
  demand(name: string): Result<DemandReport>;
  /** Completes a report of `demands` or `demand` with the numbers of its primary, if it has one. */
  describe(own: DemandReport): Promise<DemandReport>;
  /**
   * Adds a job. With overflow `wait`, it resolves when the queue has capacity.
   * The caller must have checked `request` against the Demand's current contract.
   *
   * A repeat (`caller.origin`) gets the job id of its first add. Its `state` is then
   * meaningless: read the job. If the primary does not respond for 20 s, or the queue closes
   * first, the refusal is QUEUE_AWAY, which means that the job may exist. Other refusals
   * include UNKNOWN_DEMAND, QUEUE_FULL, PAYLOAD_TOO_LARGE, IDEMPOTENCY_CONFLICT and DRAINING.
   */
  add(
    demand: string,
    request: Uint8Array,
    options: AddOptions,
    caller?: LocalCaller,
  ): Promise<Result<{ readonly id: string; readonly state: JobState }>>;
  /** Runs any other call of a producer, at the pod that has its queue. See calls.ts. */
  call<C extends Call>(call: C): Promise<CallResult<C["case"]>>;
  /**
   * Makes `subscribeOutcomes` at this pod report the outcome of this unfinished job.
   * @returns false if it cannot, for example because it watches too many. Poll the job then.
   */
  watch(id: string, waiter: object): boolean;
  /**
   * The waiter of an `add` or a `watch` must call this if it leaves before the outcome. The watch
   * ends with its last waiter. Idempotent.
   */
  unwatch(id: string, waiter: object): void;
  /**
   * Hints that a program is about to commit a row (../window/hints.ts). It does nothing unless the
   * Demand is in PostgreSQL, and the caller may add to it.
   */
  expect(demand: string): void;
  /** Whether the Demand has `overflow: Wait`. */
  addsMayWait(demand: string): boolean;
  /**
   * Subscribes to the later outcomes of a Demand. They include all that this pod awaits.
   * @param options.onEnd called when the Demand is dropped. No events follow, even if it is
   *   configured again.
   * @param options.onMissing called when the queue lacks jobs that this pod added. Look them up.
   * @param listener is called in order, and must not block.
   */
  subscribeOutcomes(
    demand: string,
    options: {
      readonly onEnd?: () => void;
      readonly onMissing?: () => void;
    },
    listener: (event: OutcomeEvent) => void,
  ): Result<Unsubscribe>;
  /**
   * Counts a reader that starts (1) or stops (-1) waiting to read the job's result. Unread results
   * apply backpressure to the workers.
   */
  countReader(job: JobInfo, change: 1 | -1): void;
}

/** The worker pod's side of the API. */
export interface WorkerService {
  capabilities(): readonly CapabilityReport[];
  capability(name: string): Result<CapabilityReport>;
  /**
   * Takes up to `max` jobs, and waits up to `waitMs` for the first. If `signal` aborts before the
   * response, the jobs are released, which does not count as an attempt. Every request matches the
   * Capability's contract: a job that does not is rejected with INVALID_PAYLOAD instead.
   */
  pull(
    capability: string,
    options: { readonly max: number; readonly waitMs: number; readonly presence?: string },
    signal?: AbortSignal,
  ): Promise<Result<readonly PulledJob[]>>;
  /** Whether a pull would get jobs now. It may be true until the next pull although none would. */
  hasBacklog(capability: string): boolean;
  /** The Capability that holds this lease, or undefined if the lease is unknown. */
  capabilityOfLease(lease: string): string | undefined;
  /**
   * The checkpoint of a running attempt: the last that the queue has confirmed, or else that of the
   * delivery. Refusals: STALE_LEASE, UNKNOWN_LEASE.
   */
  checkpointOf(lease: string): Result<Uint8Array | undefined>;
  /**
   * Resolves once the Demand has recorded the settlement. The caller must have checked a result
   * against the Capability's current contract. Refusals: STALE_LEASE, UNKNOWN_LEASE,
   * INVALID_PAYLOAD, and for a checkpoint PAYLOAD_TOO_LARGE and QUEUE_FULL.
   */
  settle(lease: string, settlement: Settlement): Promise<Result<SettlementResult>>;
  /**
   * Registers an application process. The sidecar renews the leases of all pulls that name this
   * presence. `close` ends these leases: started jobs count a failed attempt, and the others are
   * released.
   * @param onEnd called when the Capability is removed. If it is added again, open a new presence.
   * @param onConfigured called when the Capability's settings have changed.
   */
  openPresence(
    capability: string,
    onEnd?: () => void,
    onConfigured?: () => void,
  ): Result<{ readonly id: string; readonly close: () => void }>;
  /**
   * Sets why the application cannot accept jobs, or clears the reason. It is sent to the Demands,
   * which show it in `explain`. An unknown Capability is ignored.
   */
  reportNotReady(capability: string, reason: NotReadyReason | undefined): void;
  /**
   * Records a refused result, so that the Capability's view shows it. The lease stays valid. An
   * unknown lease is ignored.
   * @param reason must not contain any part of the payload.
   */
  reportRefusedResult(lease: string, reason: string): void;
  /** Begins or ends a restart of the application, which costs its jobs no attempt. */
  setRestarting(isRestarting: boolean): void;
  /** Calls `listener` when the producer cancels the job or the lease is lost. */
  onLeaseEnded(lease: string, listener: LeaseListener): Unsubscribe;
}

/** @param isWithdrawn the job was cancelled or has expired. Otherwise it may run again. */
export type LeaseListener = (reason: string, isWithdrawn: boolean) => void;

/** The Demands and Capabilities of this node, and their jobs. */
export interface WorkService extends ProducerService, WorkerService {
  /** The resolved contract of a configured Demand or Capability. */
  contractOf(kind: "demand" | "capability", name: string): ResolvedContract | undefined;
}
