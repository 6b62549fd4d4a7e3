/** The metadata of an HTTP delivery, as JSON fields and as headers. */
import { formatDurationMs } from "../../../runtime/pure/duration-format.ts";
import type { PulledJob } from "./work-service.ts";

/** The fields of a pull in JSON. Those that are undefined are left out of it. */
export function deliveryFields(job: PulledJob) {
  const { id, lease, attempt, isLastAttempt, pauses, deadlineMs, traceparent } = job;
  const { kind, tenant, batch, generation } = job;
  const deadline = deadlineMs === undefined ? undefined : formatDurationMs(deadlineMs);
  return {
    id,
    lease,
    attempt,
    isLastAttempt,
    pauses,
    deadline,
    createdAt: dateOf(job.createdEpochMs),
    scheduledAt: dateOf(job.scheduledEpochMs),
    traceparent,
    kind,
    tenant,
    batch,
    generation,
  };
}

/**
 * The same as headers, for a push and for a pull whose body is the request. A checkpoint is too
 * large for a header, so the worker gets its size, and reads it by its lease.
 */
export function deliveryHeaders(job: PulledJob): Record<string, string> {
  const { deadline, createdAt, scheduledAt } = deliveryFields(job);
  const { id, lease, attempt, isLastAttempt, pauses, traceparent } = job;
  const { kind, tenant, batch, generation, checkpoint } = job;
  return {
    "spillway-job-id": id,
    "spillway-lease": lease,
    "spillway-attempt": String(attempt),
    ...(isLastAttempt && { "spillway-is-last-attempt": "true" }),
    ...(pauses !== undefined && { "spillway-pauses": String(pauses) }),
    ...(deadline !== undefined && { "spillway-deadline": deadline }),
    ...(createdAt !== undefined && { "spillway-created-at": createdAt }),
    ...(scheduledAt !== undefined && { "spillway-scheduled-at": scheduledAt }),
    ...(traceparent !== undefined && { traceparent }),
    ...(kind !== undefined && { "spillway-kind": kind }),
    ...(tenant !== undefined && { "spillway-tenant": utf8Header(tenant) }),
    ...(batch !== undefined && { "spillway-batch": batch }),
    ...(generation !== undefined && { "spillway-generation": String(generation) }),
    ...(checkpoint !== undefined && { "spillway-checkpoint-bytes": String(checkpoint.length) }),
  };
}

/** Node sends each character of a header as one byte, and refuses those beyond Latin-1. */
function utf8Header(text: string): string {
  return Buffer.from(text).toString("latin1");
}

function dateOf(epochMs: number | undefined): string | undefined {
  return epochMs === undefined ? undefined : new Date(epochMs).toISOString();
}
