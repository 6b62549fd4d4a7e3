/** The refusals that a `DemandHost` returns for a missing job, a missing reply or a wrong rule. */
import type { Refusal } from "../../refusals/refusal.ts";
import type { JobIdParts } from "../core/job-id.ts";
import type { DemandQueue } from "../queue/demand-queue.ts";
import { validateCronRule } from "../../../runtime/calendar.ts";
import { ambiguityOf, formatCronRefusal } from "../../../runtime/pure/cron-rule.ts";
import { validateScheduleOptions } from "../../../runtime/pure/job-key.ts";
import type { WallClock } from "../../../runtime/index.ts";
import type { AddOptions } from "../core/add-options.ts";
import { invalid } from "../core/field-validation.ts";
import type { WorkRefusal } from "../core/refusal.ts";
import type { WorkService } from "../service/work-service.ts";
import { listCall } from "../wire/call-messages.ts";

/** Why the primary of a replicated queue does not have a job that it has not lost. */
export function whyNotInQueue(queue: DemandQueue, queueId: number, id: JobIdParts): Refusal {
  if (id.incarnation < queueId) return endedWithQueue;
  const { waiting, running, delayed } = queue.tally();
  const hasAllOutcomes = queue.lastOutcome() + waiting + running + delayed === queue.jobCount;
  return hasAllOutcomes ? neverAdded : notInQueue;
}

/** Parses the expression and the time zone of an add. The queue has only a calendar, and cannot. */
export function validateRule(options: AddOptions, wallClock: WallClock): WorkRefusal | undefined {
  const { cron, timeZone = "UTC" } = options;
  if (cron === undefined) return undefined;
  const problem = validateScheduleOptions(options);
  if (problem !== undefined) return invalid(problem);
  const wrong = validateCronRule({ cron, timeZone }, wallClock.nowEpochMs());
  return wrong && invalid(formatCronRefusal(wrong));
}

/** Its key may also have the dead schedules of invalid adds, which come later in a list. */
const listLimit = 100;

/**
 * An add may have an ambiguous rule only if its schedule has it. See ../queue/scheduling.ts.
 * @returns undefined if the add has no such rule, and so need not wait for the queue. Otherwise it
 *   resolves to the refusal, if there is one.
 */
export function checkRepeatedRule(
  demand: string,
  { cron, timeZone = "UTC", uniqueKey, tenant = "", kind = "" }: AddOptions,
  call: WorkService["call"],
): Promise<Refusal | undefined> | undefined {
  const wrong = cron === undefined ? undefined : ambiguityOf({ cron, timeZone });
  if (wrong === undefined) return undefined;
  const filter = { uniqueKey, tenant, kind, isSchedule: true };
  return call(listCall(demand, { filter, limit: listLimit })).then((page) => {
    if (!page.ok) return page.refusal;
    const stored = page.value.jobs.find(({ outcome }) => outcome === undefined)?.schedule;
    const isRepeat = stored !== undefined && stored.cron === cron && stored.timeZone === timeZone;
    return isRepeat ? undefined : { code: "INVALID_ARGUMENT", detail: formatCronRefusal(wrong) };
  });
}

const notInQueue: Refusal = {
  code: "OUTCOME_DROPPED",
  detail:
    "The queue does not have the job. If its add was acknowledged, it has ended, and its " +
    "outcome is no longer kept. Unless it was discarded or erased, raise `retention` of the " +
    "Demand to keep outcomes longer.",
};

/** The refusal for a missing job of a queue that has lately forced outcomes out. */
export const droppedEarly: Refusal = {
  code: "OUTCOME_DROPPED",
  detail:
    "The job has ended, and the queue no longer has its outcome. It has had to drop outcomes " +
    "before `retention.maxAge`. Raise `retention.maxBytes`, `retention.maxJobs` if it is set, " +
    "and the annotation spillway.dev/memory-limit, or use `store: Postgres`.",
  isEarly: true,
};

const endedWithQueue: Refusal = {
  code: "OUTCOME_DROPPED",
  detail:
    "The job has ended, and its outcome is no longer kept, or went with the last pod of its " +
    "queue. With `store: Postgres`, outcomes outlive all pods.",
};

const neverAdded: Refusal = {
  code: "UNKNOWN_JOB",
  detail: "The queue has never had a job with this id.",
};

/** The refusal of a call that got no reply. */
export const noReply: Refusal = {
  code: "DRAINING",
  detail: "The caller disconnected, or the queue ended, before the answer.",
};

/** The same for an add whose job may outlive this host. `DRAINING` would deny that. */
export const uncommitted: Refusal = {
  code: "QUEUE_AWAY",
  detail: "The queue ended before it had answered the add. The job may exist. Repeat the add.",
  retryAfterMs: 1_000,
};
