/** Converts the filters and bulk calls of work.proto, which programs and other pods send. */
import type {
  Bulk as BulkMessage,
  BulkSlice as SliceMessage,
  JobFilter as FilterMessage,
  ListJobs,
} from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { apiLimits } from "../../http/limits.ts";
import { jobStates } from "../core/job.ts";
import { refusalIf, refused, type WorkResult } from "../core/refusal.ts";
import { noJobs } from "../jobs/kinds.ts";
import { type Bulk, bulkActions, type BulkSlice } from "../queue/demand-events.ts";
import { validateBulk } from "../queue/job-changes.ts";
import { type JobFilter, validateFilter } from "../jobs/job-filter.ts";
import type { JobsQuery } from "../service/work-service.ts";

export function bulkCall(demand: string, { filter, all = false, restart = false, ...rest }: Bulk) {
  const $typeName = "spillway.app.v1.Bulk";
  const value = { $typeName, ...rest, all, restart, filter: filterMessage(filter) } as const;
  return { demand, case: "bulk", value } as const;
}

export function listCall(demand: string, { filter, ...page }: JobsQuery) {
  const $typeName = "spillway.app.v1.ListJobs";
  const value = { $typeName, ...page, filter: filterMessage(filter) } as const;
  return { demand, case: "list", value } as const;
}

function filterMessage({ ids = [], ...fields }: JobFilter): FilterMessage {
  return { $typeName: "spillway.app.v1.JobFilter", ...fields, ids: [...ids] };
}

export function sliceMessage({ counts, skipped, isFull, next }: BulkSlice): SliceMessage {
  const $typeName = "spillway.app.v1.BulkSlice";
  const message = { $typeName: "spillway.app.v1.JobCounts", ...counts } as const;
  return { $typeName, counts: message, skipped, isFull, next };
}

export function sliceOf(message: SliceMessage): BulkSlice {
  const counts = noJobs();
  for (const state of jobStates) counts[state] = message.counts?.[state] ?? 0;
  return { counts, skipped: message.skipped, isFull: message.isFull, next: message.next };
}

export function readQuery({ filter: message, limit, cursor }: ListJobs): WorkResult<JobsQuery> {
  const filter = readFilter(message);
  if (!filter.ok) return filter;
  if (limit >= 1 && limit <= apiLimits.maxPageSize) {
    return { ok: true, value: { filter: filter.value, limit, cursor } };
  }
  const detail = `limit is ${limit}. It must be from 1 to ${apiLimits.maxPageSize}.`;
  return refused({ code: "INVALID_ARGUMENT", detail });
}

export function readBulk(message: BulkMessage): WorkResult<Bulk> {
  const action = bulkActions.find((it) => it === message.action);
  if (action === undefined) return notOneOf("action", message.action, bulkActions);
  const filter = readFilter(message.filter);
  if (!filter.ok) return filter;
  const { all, limit, cursor, restart } = message;
  const bulk = { action, filter: filter.value, all, limit, cursor, restart };
  return refusalIf(validateBulk(bulk)) ?? { ok: true, value: bulk };
}

function readFilter(message: FilterMessage | undefined): WorkResult<JobFilter> {
  if (message === undefined) return { ok: true, value: {} };
  const { $typeName: _type, $unknown: _unknown, state: name, ids, ...fields } = message;
  const state = jobStates.find((it) => it === name);
  if (name !== undefined && state === undefined) return notOneOf("state", name, jobStates);
  const filter = { ...fields, state, ids: ids.length > 0 ? ids : undefined };
  return refusalIf(validateFilter(filter)) ?? { ok: true, value: filter };
}

function notOneOf(field: string, value: string, allowed: readonly string[]): WorkResult<never> {
  const shown = JSON.stringify(value.slice(0, 80).toWellFormed());
  const detail = `${field} is ${shown}. It must be one of these: ${allowed.join(", ")}.`;
  return refused({ code: "INVALID_ARGUMENT", detail });
}
