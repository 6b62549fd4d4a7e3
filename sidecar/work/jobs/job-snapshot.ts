import { type KnownJob, Job, type JobInfo } from "../core/job.ts";
import type { Tickets } from "../core/ticket.ts";

export function ticketOf(job: KnownJob, tickets: Tickets): string {
  if (job instanceof Job) return job.ticket;
  return job.foreignTicket ?? tickets.write(job.sequence);
}

export function jobInfoOf(job: KnownJob, tickets: Tickets): JobInfo {
  const pending = job instanceof Job;
  const worker = pending ? job.lease?.worker : job.worker;
  return {
    sequence: job.sequence,
    ticket: ticketOf(job, tickets),
    demand: tickets.demand,
    state: job.state,
    kind: job.kind,
    batch: job.batch,
    acquired: job.acquired,
    failed: job.failed,
    priority: job.priority,
    createdAtMs: job.createdAtMs,
    createdEpochMs: job.createdEpochMs,
    delayedUntilMs: job.state === "delayed" ? job.delayedUntilMs : undefined,
    worker: worker?.nodeId,
    progress: pending && job.state === "running" ? job.lease?.progress : undefined,
    outcome: job.outcome,
  };
}
