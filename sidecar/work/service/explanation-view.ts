/** Turns the engine's reasons why a job is not moving into the messages of the API. */
import type { ExplanationView } from "./work-service.ts";
import { formatSeconds } from "../../../runtime/pure/duration-format.ts";
import { assertNever } from "../../../runtime/pure/ports.ts";
import type { Explanation, Reason } from "../queue/views/explanation.ts";
import { limitNameOf } from "../jobs/tenants/limiter.ts";
import { maxEpochMs } from "../core/limits.ts";
import { oneLine } from "../core/one-line.ts";

/** An application's text is truncated to this length in the message. The facts have all of it. */
const maxDetailLength = 300;

const scopeNames = { demand: "the Demand", perTenant: "its tenant", tenant: "its tenant" } as const;

type ReasonView = ExplanationView["reasons"][number];

/** @param nowEpochMs the wall-clock time at which the explanation was made. */
export function explanationViewOf(
  { state, reasons }: Explanation,
  nowEpochMs: number,
): Omit<ExplanationView, "nodeId"> {
  return { state, reasons: reasons.map((reason) => reasonViewOf(reason, nowEpochMs)) };
}

/** An explanation without the ids of other jobs, the text of an error and the reason of a pause. */
export function redactedExplanation(view: ExplanationView): ExplanationView {
  const redacted = ({ code, message, facts }: ReasonView): ReasonView => {
    const { jobId, ...others } = facts;
    if (code === "ENDED") {
      return { code, message: message.split(": ", 2).join(": "), facts: { ...facts, detail: "" } };
    }
    if (code === "TENANT_PAUSED" || code === "PAUSED_BY_WORKER") {
      return { code, message: message.split(": ", 1).join(), facts: { ...facts, reason: "" } };
    }
    const text = typeof jobId === "string" ? message.replace(jobId, "another job") : message;
    return { code, message: text, facts: others };
  };
  return { ...view, reasons: view.reasons.map(redacted) };
}

/** Remaining durations are converted into dates. */
function reasonViewOf(reason: Reason, nowEpochMs: number): ReasonView {
  switch (reason.code) {
    case "DELAYED": {
      const until = dateAfter(reason.remainingMs, nowEpochMs);
      const { code, failed } = reason;
      const after = failed === 0 ? "" : ` after ${formatCount(failed, "failed attempt")}`;
      return { code, message: `it waits until ${until}${after}`, facts: { until, failed } };
    }
    case "SLEEPING": {
      const until = dateAfter(reason.remainingMs, nowEpochMs);
      // Only the checkpoint says whether the sleep ends then.
      const message = `it sleeps, and a worker looks at it again at ${until}`;
      return { code: reason.code, message, facts: { until } };
    }
    case "DEMAND_REMOVED": {
      const until = dateAfter(reason.remainingMs, nowEpochMs);
      const message = `the Demand was removed: the job will be deleted at ${until}, unless the manifest is back before`;
      return { code: reason.code, message, facts: { until } };
    }
    case "WORKER_LOST": {
      const { code, worker, remainingMs } = reason;
      const until = dateAfter(remainingMs, nowEpochMs);
      const message = `worker ${worker} has it, but is not connected. Its lease ends at ${until}`;
      return { code, message, facts: { worker, until } };
    }
    case "TENANT_PAUSED":
    case "PAUSED_BY_WORKER":
      return pausedView(reason, nowEpochMs);
    case "RATE_LIMITED": {
      const { code, scope, remainingMs, cost } = reason;
      const allows = `${limitNameOf(reason)} allows the next job of ${scopeNames[scope]}`;
      const takes = cost === undefined ? "" : `. It counts costs, and this job's is ${cost}`;
      const facts = { scope, ...(cost !== undefined && { cost }) };
      if (remainingMs === Infinity) {
        const message = `${allows} after the backup has confirmed the last ones${takes}`;
        return { code, message, facts };
      }
      const until = dateAfter(remainingMs, nowEpochMs);
      return { code, message: `${allows} at ${until}${takes}`, facts: { ...facts, until } };
    }
    case "RUNNING":
      return runningView(reason);
    default: {
      const { code, ...facts } = reason;
      return { code, message: messageOf(reason), facts };
    }
  }
}

function pausedView(
  { code, reason, remainingMs }: Extract<Reason, { readonly reason: string }>,
  nowEpochMs: number,
): ReasonView {
  const until = remainingMs === Infinity ? undefined : dateAfter(remainingMs, nowEpochMs);
  const why = reason === "" ? "" : `: ${oneLine(reason, maxDetailLength)}`;
  const what =
    code === "TENANT_PAUSED"
      ? "its tenant is paused"
      : "a worker has paused all jobs whose cost is above 0";
  const message = `${what} until ${until ?? "it is resumed"}${why}`;
  return { code, message, facts: { reason, ...(until !== undefined && { until }) } };
}

function runningView(reason: Extract<Reason, { readonly code: "RUNNING" }>): ReasonView {
  const { code, worker, runningMs, progress } = reason;
  if (runningMs === undefined) {
    const message = `worker ${worker} is about to start it`;
    return { code, message, facts: { worker, started: false } };
  }
  const working = `worker ${worker} has been working on it for ${formatSeconds(runningMs)}`;
  const facts = { worker, started: true, runningSeconds: runningMs / 1_000 };
  if (progress === undefined) return { code, message: working, facts };
  const { text, ageMs } = progress;
  return {
    code,
    message: `${working}; progress ${formatSeconds(ageMs)} ago: ${text}`,
    facts: { ...facts, progress: text, progressAgeSeconds: ageMs / 1_000 },
  };
}

function messageOf(
  reason: Exclude<
    Reason,
    {
      readonly code:
        | "DELAYED"
        | "SLEEPING"
        | "DEMAND_REMOVED"
        | "WORKER_LOST"
        | "RUNNING"
        | "TENANT_PAUSED"
        | "PAUSED_BY_WORKER"
        | "RATE_LIMITED";
    }
  >,
): string {
  switch (reason.code) {
    case "ORDERING_KEY_BLOCKED":
      return `it waits for ${reason.jobId}, which has the same ordering key and is ${reason.state}`;
    case "UNIQUE_KEY_BLOCKED":
      return `it waits for ${reason.jobId}, which has the same unique key`;
    case "MAX_RUNNING": {
      const { scope, limit, percentage } = reason;
      const origin = percentage === undefined ? "" : ` (${percentage} of the workers' slots)`;
      return `${limitNameOf(reason)} is reached: ${scopeNames[scope]} may run ${formatCount(limit, "job")} at once${origin}`;
    }
    case "LOWER_PRIORITY":
      return `a higher priority goes first: priority ${String(reason.priority)} gets 1 of every ${String(reason.oneIn)} jobs that its tenant starts`;
    case "URGENT_FIRST":
      return "urgent jobs go first, and leave the others a tenth of the cost and of the slots";
    case "TAKING_TURNS": {
      const rule = reason.isByCost
        ? "The Demand's rate goes to the one whose jobs have cost least"
        : "A free slot goes to the one that runs fewest, and then by priority";
      return `its tenant runs ${formatCount(reason.running, "job")}, and takes turns with ${formatCount(reason.otherTenants, "other tenant")}. ${rule}`;
    }
    case "PAUSED":
      return reason.by === "manifest"
        ? "the Demand is paused. Set spec.paused to false to continue"
        : "a call has paused the Demand. Run spillway resume to continue";
    case "KIND_UNKNOWN":
      return `workers give it back, because they have no code for ${reason.kind === "" ? "jobs without a kind" : `the kind ${reason.kind}`}`;
    case "DRAINING":
      return "the sidecar is shutting down and accepts no new workers";
    case "NO_WORKER":
      return "no worker is connected";
    case "NO_CREDIT": {
      const { connected, slots, running } = reason;
      const workers = `${String(connected)} connected with ${formatCount(slots, "slot")}`;
      return `all workers are busy, or do not ask for jobs: ${workers}, working on ${formatCount(running, "job")} of this Demand`;
    }
    case "WORKER_FAILING":
      return `it waits for another worker: ${reason.worker} is free, but has failed ${formatCount(reason.failedInARow, "attempt")} in a row`;
    case "APPLICATION_NOT_LISTENING":
      return `application not listening on port ${String(reason.port)} at worker ${reason.worker}`;
    case "APPLICATION_NOT_READY":
      return `application not ready at worker ${reason.worker}: ${reason.detail}`;
    case "TYPE_MISMATCH":
      return `the contract of ${reason.peer} is different: ${reason.detail}`;
    case "ENDED": {
      const { state, word, attempts } = reason;
      const after = attempts === 0 ? "" : ` after ${formatCount(attempts, "attempt")}`;
      if (state === "done") return `succeeded${after}`;
      const detail = oneLine(reason.detail, maxDetailLength);
      return `ended as ${state}: ${word}${after}${detail === "" ? "" : `: ${detail}`}`;
    }
    default:
      return assertNever(reason);
  }
}

function dateAfter(remainingMs: number, nowEpochMs: number): string {
  return new Date(Math.min(Math.round(nowEpochMs + remainingMs), maxEpochMs)).toISOString();
}

function formatCount(count: number, noun: string): string {
  return `${String(count)} ${noun}${count === 1 ? "" : "s"}`;
}
