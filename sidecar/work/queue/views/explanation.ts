/**
 * Explains why a job is in its current state. The result is data with durations. The host, which
 * also has the wall clock, turns it into sentences and dates.
 */
import { creditOf, type DemandChannel } from "../demand-channels.ts";
import type { DemandState } from "../demand-state.ts";
import { type KnownJob, type DemandWorker, Job, type JobState } from "../../core/job.ts";
import { type LimitReason, limitReasons } from "./limit-reasons.ts";
import { type ProgressAge, progressAge } from "../../core/progress.ts";

/** The maximum number of reasons of one kind. Each is about one worker. */
const maxReasonsPerKind = 10;

/** One thing that blocks a job, or that is happening to it. */
export type Reason =
  | LimitReason
  /** The job waits for its delay, or for the backoff after a failed attempt. */
  | {
      readonly code: "DELAYED";
      readonly remainingMs: number;
      /** The number of failed attempts in this run. */
      readonly failed: number;
    }
  /** An earlier job with the same ordering key has not ended. */
  | {
      readonly code: "ORDERING_KEY_BLOCKED";
      readonly jobId: string;
      /** The state of that earlier job. */
      readonly state: JobState;
    }
  /**
   * The demand was removed from the configuration. Nothing is granted, and its jobs will be
   * dropped.
   */
  | { readonly code: "DEMAND_REMOVED"; readonly remainingMs: number }
  | { readonly code: "PAUSED"; readonly by: "manifest" | "call" }
  /** The job's worker has given it back until a later time. */
  | { readonly code: "SLEEPING"; readonly remainingMs: number }
  /** A worker has lately given back a job of this kind, because it lacks the code. */
  | { readonly code: "KIND_UNKNOWN"; readonly kind: string }
  /** No new worker pod is admitted. Connected worker pods continue. */
  | { readonly code: "DRAINING" }
  | { readonly code: "NO_WORKER" }
  /** Worker pods are connected and report no problem, but none gives credit. */
  | {
      readonly code: "NO_CREDIT";
      readonly connected: number;
      /** Their total number of worker slots. */
      readonly slots: number;
      /** The number of this demand's jobs that they hold. */
      readonly running: number;
    }
  /** The job is a retry, and this worker pod has credit, but gets only first attempts for now. */
  | { readonly code: "WORKER_FAILING"; readonly worker: string; readonly failedInARow: number }
  /** The application of a connected worker cannot accept jobs. */
  | {
      readonly code: "APPLICATION_NOT_LISTENING" | "APPLICATION_NOT_READY";
      readonly worker: string;
      readonly capability: string;
      readonly port: number;
      readonly detail: string;
    }
  /** A worker was refused because its contract is incompatible. */
  | {
      readonly code: "TYPE_MISMATCH";
      readonly peer: string;
      readonly capability: string;
      readonly detail: string;
    }
  /** A worker holds the job. */
  | {
      readonly code: "RUNNING";
      readonly worker: string;
      /** The time since the application started on the job. Undefined if it has not started. */
      readonly runningMs: number | undefined;
      /** Undefined if the application has not reported any progress. */
      readonly progress: ProgressAge | undefined;
    }
  /** The worker that holds the job is disconnected. Its lease stays valid until it expires. */
  | { readonly code: "WORKER_LOST"; readonly worker: string; readonly remainingMs: number }
  /** The job has ended. */
  | {
      readonly code: "ENDED";
      readonly state: JobState;
      /** The outcome code: "result", or the code of the error. The HTTP API uses this name. */
      readonly word: string;
      /** The finished attempts of this run: the failed ones, and the one that gave the result. */
      readonly attempts: number;
      /** The error message from the application or the queue, unsanitized. Empty for a result. */
      readonly detail: string;
    };

export interface Explanation {
  readonly state: JobState;
  readonly reasons: readonly Reason[];
}

/** The job's state and the reasons for it. For a ready job, this scans all workers. */
export function explainJob(state: DemandState, job: KnownJob, nowMs: number): Explanation {
  const reasons = reasonsOf(state, job, nowMs);
  const isOpen = job instanceof Job && job.outcome === undefined;
  const limits = isOpen ? limitReasons(state, job, nowMs) : [];
  // These describe the job and do not stop it, so they come last.
  const isNote = ({ code }: Reason): boolean =>
    code === "URGENT_FIRST" || code === "LOWER_PRIORITY" || code === "TAKING_TURNS";
  const stopping = limits.filter((reason) => !isNote(reason));
  return { state: job.state, reasons: [...stopping, ...reasons, ...limits.filter(isNote)] };
}

function reasonsOf(state: DemandState, job: KnownJob, nowMs: number): Reason[] {
  switch (job.state) {
    case "delayed": {
      const remainingMs = Math.max(0, job.delayedUntilMs - nowMs);
      const { kind = "", failed, isRetryDelay, isSleepDelay, delivery } = job;
      const wasReleased = delivery > 0 && !isRetryDelay;
      const isUnknown = wasReleased && state.store.kinds.isUnknown(kind, nowMs);
      return [
        ...(isUnknown ? [{ code: "KIND_UNKNOWN", kind } as const] : []),
        isSleepDelay ? { code: "SLEEPING", remainingMs } : { code: "DELAYED", remainingMs, failed },
        ...queueWideReasons(state, nowMs),
      ];
    }
    case "ready":
      return readyReasons(state, job, nowMs);
    case "running":
      return runningReasons(job, nowMs);
    default:
      return [endedReason(job)];
  }
}

function readyReasons(state: DemandState, job: Job, nowMs: number): Reason[] {
  const queueWide = queueWideReasons(state, nowMs);
  const head = state.store.ready.blockedBy(job);
  if (head !== undefined) {
    const jobId = head.id;
    return [{ code: "ORDERING_KEY_BLOCKED", jobId, state: head.state }, ...queueWide];
  }
  // A removed demand dismisses its workers itself, so their absence is not a reason.
  return state.removed ? queueWide : [...queueWide, ...workerReasons(state, job, nowMs)];
}

/** The reasons that apply to every job of the queue. */
function queueWideReasons(state: DemandState, nowMs: number): Reason[] {
  const remainingMs = Math.max(0, state.removedUntilMs - nowMs);
  return [
    ...(state.removed ? [{ code: "DEMAND_REMOVED", remainingMs } as const] : []),
    ...(state.options.paused ? [{ code: "PAUSED", by: "manifest" } as const] : []),
    ...(state.pauses.has("call") ? [{ code: "PAUSED", by: "call" } as const] : []),
    ...(state.draining ? [{ code: "DRAINING" } as const] : []),
  ];
}

/** Empty if a worker has credit for the job, because then workers are not what blocks it. */
function workerReasons(state: DemandState, job: Job, nowMs: number): Reason[] {
  const admitted = [...state.channels.all()].filter(({ phase }) => phase === "admitted");
  const free = admitted.filter((channel) => creditOf(channel) > 0);
  const isRetry = job.lane?.retries?.has(job) === true;
  if (free.some(({ isRestricted }) => !isRetry || !isRestricted)) return [];
  const failing = free.slice(0, maxReasonsPerKind).map(
    (channel): Reason => ({
      code: "WORKER_FAILING",
      worker: channel.peer.nodeId,
      failedInARow: state.failing.outlier(channel)?.failed ?? 0,
    }),
  );
  const mismatches = state.mismatches
    .recent(nowMs)
    .slice(-maxReasonsPerKind)
    .map(
      ({ nodeId, capability, reason }): Reason => ({
        code: "TYPE_MISMATCH",
        peer: nodeId,
        capability,
        detail: reason,
      }),
    );
  if (admitted.length === 0) return [{ code: "NO_WORKER" }, ...mismatches];
  const notReadyReasons = admitted.flatMap(({ worker }) => notReadyReason(worker));
  const ready = admitted.filter((it) => it.worker?.notReady === undefined && creditOf(it) === 0);
  return [
    ...failing,
    ...(ready.length === 0 ? [] : [noCredit(ready)]),
    ...notReadyReasons.slice(0, maxReasonsPerKind),
    ...mismatches,
  ];
}

function noCredit(channels: readonly DemandChannel[]): Reason {
  const sum = (of: (worker: DemandWorker) => number): number =>
    channels.reduce((total, { worker }) => total + (worker === undefined ? 0 : of(worker)), 0);
  return {
    code: "NO_CREDIT",
    connected: channels.length,
    slots: sum(({ slots }) => slots),
    running: sum(({ leased }) => leased.size),
  };
}

function notReadyReason(worker: DemandWorker | undefined): Reason[] {
  if (worker?.notReady === undefined) return [];
  const { kind, port, detail } = worker.notReady;
  const code = kind === "notListening" ? "APPLICATION_NOT_LISTENING" : "APPLICATION_NOT_READY";
  return [{ code, worker: worker.nodeId, capability: worker.capability, port, detail }];
}

function runningReasons(job: Job, nowMs: number): Reason[] {
  const { lease } = job;
  if (lease === undefined) return [];
  const worker = lease.worker.nodeId;
  if (lease.worker.channelId !== undefined) {
    const { startedAtMs, progress } = lease;
    const runningMs = startedAtMs === undefined ? undefined : nowMs - startedAtMs;
    return [
      { code: "RUNNING", worker, runningMs, progress: progress && progressAge(progress, nowMs) },
    ];
  }
  const remainingMs = Math.max(0, lease.untilMs - nowMs);
  return [{ code: "WORKER_LOST", worker, remainingMs }];
}

function endedReason({ state, failed, acquired, outcome }: KnownJob): Reason {
  switch (outcome?.kind) {
    case "error": {
      const { code: word, message: detail } = outcome.error;
      return { code: "ENDED", state, word, attempts: failed, detail };
    }
    case "system": {
      const { code: word, message: detail } = outcome.system;
      return { code: "ENDED", state, word, attempts: failed, detail };
    }
    default: {
      // A late result comes from an attempt that was counted as failed.
      const attempts = Math.min(failed + 1, acquired);
      return { code: "ENDED", state, word: "result", attempts, detail: "" };
    }
  }
}
