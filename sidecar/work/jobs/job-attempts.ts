/**
 * The last attempts of a job, and its failure. A job stores only attempts that have failed or
 * were restored. Its running or successful attempt is derived from its lease, so a job that
 * succeeds at once allocates nothing here.
 */
import type { Job as JobRecord } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { maxStackLength } from "../../../runtime/pure/stack-trace.ts";
import { type Attempt, type AttemptError, Job, type KnownJob, type Outcome } from "../core/job.ts";
import { maxStepLength } from "../core/progress.ts";

/** How many attempts a job retains, and the characters of each message (1,024 with the code). */
const normalLimits = { maxAttempts: 10, maxLength: 960 } as const;
/** The limits while memory for attempts is short. */
const briefLimits = { maxAttempts: 1, maxLength: 100 } as const;
/** The limit of an error code and of a node id. */
const maxNameLength = 64;

/** The memory of one attempt, without the characters of its strings. */
const attemptOverheadBytes = 160;

/** Returns the latest attempts, with their strings truncated, and only the latest stack trace. */
export function truncateAttempts(attempts: readonly Attempt[], isBrief = false): Attempt[] {
  const { maxAttempts, maxLength } = isBrief ? briefLimits : normalLimits;
  const latest = attempts.slice(-maxAttempts);
  const stackAt = latest.findLastIndex(({ stack }) => stack !== undefined);
  return latest.map(({ worker, code, message, stack = "", step: name = "", ...rest }, index) => {
    const step = isBrief ? "" : truncate(name, maxStepLength);
    return {
      ...rest,
      ...(index === stackAt && { stack: truncate(stack, maxStackLength) }),
      ...(step !== "" && { step }),
      worker: truncate(worker, maxNameLength),
      code: code === undefined ? undefined : truncate(code, maxNameLength),
      // The two share one limit, so that the largest record still fits into a message.
      message: truncate(message, maxLength - step.length),
    };
  });
}

/** Returns an outcome whose error takes no more memory than a brief attempt. */
export function briefOutcome(outcome: Outcome): Outcome {
  if (outcome.kind !== "error") return outcome;
  const message = truncate(outcome.error.message, briefLimits.maxLength).toWellFormed();
  return { ...outcome, error: { ...outcome.error, message, details: "" } };
}

/** Returns the attempts without their stack trace. */
export function withoutStack(attempts: readonly Attempt[]): Attempt[] {
  return attempts.map(({ stack: _stack, ...attempt }) => attempt);
}

/** An upper bound on the memory of a job's stored attempts. */
export function attemptBytes({ attempts }: KnownJob): number {
  let bytes = 0;
  for (const { worker, code = "", message, stack = "", step = "" } of attempts) {
    const length = worker.length + code.length + message.length + stack.length + step.length;
    bytes += attemptOverheadBytes + 2 * length;
  }
  return bytes;
}

/** The total number of characters in a record's failed attempts and in its error outcome. */
export function countErrorChars({
  errors,
  outcome,
}: Pick<JobRecord, "errors" | "outcome">): number {
  const kind = outcome?.kind;
  let length = kind?.case === "error" ? kind.value.details.length : 0;
  if (kind?.case === "error" || kind?.case === "system") {
    length += kind.value.code.length + kind.value.message.length;
  }
  for (const { worker, code = "", message, stack = "", step = "" } of errors) {
    length += worker.length + code.length + message.length + stack.length + step.length;
  }
  return length;
}

/** The last attempts that have ended, in any run, oldest first. */
export function endedAttempts(job: KnownJob): readonly Attempt[] {
  if (job instanceof Job || job.state !== "done" || job.worker === undefined) {
    return job.attempts;
  }
  const { worker, startedAtMs, atMs } = job;
  return withLast(job, "done", { worker: worker.nodeId, startedAtMs, untilMs: atMs });
}

/** The same, followed by the attempt that is running. */
export function lastAttempts(job: KnownJob, nowMs: number): readonly Attempt[] {
  const lease = job.state === "running" ? job.lease : undefined;
  if (lease?.startedAtMs === undefined) return endedAttempts(job);
  const { worker, startedAtMs, step } = lease;
  return withLast(job, "running", { worker: worker.nodeId, startedAtMs, untilMs: nowMs, step });
}

/**
 * Why a job has failed: the error in its outcome, or in its last attempt while it is open. A done
 * job has none. Jobs are grouped, listed, redriven and discarded by this code.
 */
export function failureOf({ outcome, attempts }: KnownJob): AttemptError | undefined {
  if (outcome?.kind === "result") return undefined;
  const last = attempts.at(-1);
  const error = outcome?.kind === "system" ? outcome.system : outcome?.error;
  // Only the attempt has the causes, but its message may have been shortened.
  const hasCauses = outcome?.kind === "error" && last?.message.startsWith(outcome.error.message);
  const failure = hasCauses === true ? last : (error ?? last);
  if (failure === undefined || failure.code) return failure;
  // A filter cannot name an empty code, nor the missing one of a lapsed lease.
  return { ...failure, code: failure.code === "" ? "UNKNOWN" : "LEASE_LOST" };
}

function withLast(
  { attempts }: KnownJob,
  end: Attempt["end"],
  last: Pick<Attempt, "worker" | "startedAtMs" | "step"> & { readonly untilMs: number },
): Attempt[] {
  const { worker, startedAtMs, untilMs, step } = last;
  const durationMs = untilMs - startedAtMs;
  const attempt = { worker, startedAtMs, durationMs, end, code: undefined, message: "", step };
  return attempts.length === 0
    ? [attempt]
    : [...attempts.slice(1 - normalLimits.maxAttempts), attempt];
}

/** Splitting and joining forces a copy. A plain slice would keep the whole string in memory. */
function truncate(text: string, maxLength: number): string {
  return text.length > maxLength ? text.slice(0, maxLength).split("").join("") : text;
}
