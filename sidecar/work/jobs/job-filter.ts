/**
 * The filter shared by lists, counts and bulk calls. Payloads are never read.
 *
 * These calls scan a queue in sequence order. The next primary has the same sequences, so their
 * cursors outlive a failover, and no job is seen twice.
 */
import { validateKind } from "../../../runtime/pure/job-key.ts";
import {
  invalid,
  maxFilterIds,
  validateBatchId,
  validateNumber,
  validateString,
} from "../core/field-validation.ts";
import { maxEpochMs } from "../core/limits.ts";
import { invalidJobId, type WorkRefusal } from "../core/refusal.ts";
import { isJobId } from "../core/job-id.ts";
import { isSchedule, Job, type JobState, type KnownJob } from "../core/job.ts";
import { failedAtMs } from "./failure-counts.ts";
import { failureOf } from "./job-attempts.ts";
import type { JobStore } from "./job-store.ts";
import { hasCode } from "./message-groups.ts";

/** The most jobs that one search looks at, because the queues stand still meanwhile. */
export const maxScannedJobs = 10_000;

/** Each slice or page sorts the jobs of an index again. For more than these, a scan is cheaper. */
const maxSortedJobs = 1_000;

/** The most ended jobs that are tested for a key at once. */
const maxEndedJobs = 20_000;

/** Selects the jobs that match all given fields. work.proto of spillway.app.v1 describes them. */
export interface JobFilter {
  readonly state?: JobState | undefined;
  readonly kind?: string | undefined;
  readonly batch?: string | undefined;
  readonly tenant?: string | undefined;
  readonly idempotencyKey?: string | undefined;
  readonly uniqueKey?: string | undefined;
  readonly orderingKey?: string | undefined;
  readonly isSchedule?: boolean | undefined;
  readonly code?: string | undefined;
  readonly olderThanMs?: number | undefined;
  readonly ids?: readonly string[] | undefined;
}

type Keys = Pick<JobFilter, "idempotencyKey" | "uniqueKey" | "orderingKey">;

export function validateFilter(filter: JobFilter): WorkRefusal | undefined {
  const { kind, batch, tenant, code, olderThanMs = 0, ids } = filter;
  return (
    invalid(validateKind(kind || undefined)) ??
    (batch === undefined ? undefined : validateBatchId(batch)) ??
    validateString("tenant", tenant || undefined) ??
    validateString("idempotencyKey", filter.idempotencyKey) ??
    validateString("uniqueKey", filter.uniqueKey) ??
    validateString("orderingKey", filter.orderingKey) ??
    validateString("code", code) ??
    validateNumber("olderThan in ms", Math.ceil(olderThanMs), 0, maxEpochMs) ??
    // An empty list would be no filter at all in a message.
    validateNumber("The number of ids", ids?.length, 1, maxFilterIds) ??
    (ids?.every(isJobId) === false ? invalidJobId : undefined)
  );
}

/**
 * The jobs that a filter can match and whose sequences are above `after`, in their order.
 * @param onlyOpen the caller ignores the jobs that have ended.
 */
export function candidatesOf(
  store: JobStore,
  filter: JobFilter,
  after: number,
  onlyOpen = false,
): Iterable<KnownJob> {
  const jobs = indexedJobs(store, filter, onlyOpen);
  if (jobs === undefined) return store.after(after);
  const later = jobs.filter(({ sequence }) => sequence > after);
  return later.sort((one, other) => one.sequence - other.sequence);
}

/** @returns undefined if no index serves the filter. */
function indexedJobs(
  store: JobStore,
  filter: JobFilter,
  onlyOpen: boolean,
): readonly KnownJob[] | undefined {
  const { ids, idempotencyKey, uniqueKey, orderingKey, state } = filter;
  if (ids !== undefined) return [...new Set(ids.flatMap((it) => store.byId(it) ?? []))];
  if (idempotencyKey !== undefined) return store.selectByKey(filter, idempotencyKey);
  const keys = { uniqueKey, orderingKey };
  const open = openJobsOfKey(store, filter);
  if (open === undefined) return undefined;
  if (onlyOpen || state === "ready" || state === "delayed" || state === "running") return open;
  // A job leaves these indexes when it ends. A scan of the ended ones still skips the backlog.
  if (store.size - store.pendingJobs > maxEndedJobs) return undefined;
  return [...open, ...endedJobsOfKey(store, keys)];
}

function* endedJobsOfKey(
  store: JobStore,
  keys: Keys,
  states: readonly JobState[] = ["done", "dead", "cancelled", "expired"],
): Generator<KnownJob> {
  for (const state of states) {
    const jobs = store.olderThan(state, { createdAtMs: Infinity, sequence: 0 });
    for (let job = jobs.next().value; job !== undefined; job = jobs.next().value) {
      if (hasKeys(job, keys)) yield job;
    }
  }
}

function openJobsOfKey({ ready }: JobStore, filter: JobFilter) {
  if (filter.uniqueKey !== undefined) return ready.uniqueKeys.select(filter, filter.uniqueKey);
  if (filter.orderingKey === undefined) return undefined;
  const heaps = ready.ofOrderingKey(filter, filter.orderingKey);
  const count = heaps.reduce((sum, { size }) => sum + size, 0);
  return count > maxSortedJobs ? undefined : heaps.flatMap((it) => it.values());
}

/** The part of a bulk call that says whose jobs it may change. */
interface FilteredCall {
  readonly action: string;
  readonly filter: JobFilter;
  readonly all?: boolean | undefined;
}

/** The filter by which a bulk call selects. Whoever clears a backlog means to end no schedule. */
export function effectiveFilter({ action, filter }: FilteredCall): JobFilter {
  const mayNameSchedules = (filter.isSchedule ?? filter.uniqueKey ?? filter.ids) !== undefined;
  return action === "cancel" && !mayNameSchedules ? { ...filter, isSchedule: false } : filter;
}

/**
 * A key without a tenant looks in all tenants, and a caller that has forgotten the tenant must not
 * change their jobs. So the first slice of such a bulk call is refused if a named tenant has the
 * keys on an open job, or on a dead one that the call could change. All slices leave named tenants
 * alone, because one may get such a job meanwhile.
 * @returns what the store must look for, or undefined if the call needs no such check.
 */
export function unconfirmedKeys({ action, filter, all }: FilteredCall) {
  if (action === "count" || all === true || filter.tenant !== undefined) return undefined;
  const { idempotencyKey, uniqueKey, orderingKey } = filter;
  if ((idempotencyKey ?? uniqueKey ?? orderingKey) === undefined) return undefined;
  const keys = { idempotencyKey, uniqueKey, orderingKey };
  const open = ["ready", "delayed", "running"] as const;
  const states: readonly JobState[] = action === "cancel" ? open : [...open, "dead"];
  return { keys, states, narrowedFilter: { ...filter, tenant: "" } };
}

export function keyOfTenantRefusal({ action }: FilteredCall, keys: Keys): WorkRefusal {
  const detail =
    "The filter has a key but no tenant, and a named tenant has that key. Name the tenant, or " +
    `confirm with all that you want to ${action} the jobs of all tenants with that key.`;
  const value = keys.idempotencyKey ?? keys.uniqueKey ?? keys.orderingKey ?? "";
  return { code: "INVALID_ARGUMENT", detail, value };
}

/**
 * Whether a named tenant has a job with these keys.
 * @param states all open states, and perhaps `dead`.
 */
export function isKeyOfNamedTenant(store: JobStore, keys: Keys, states: readonly JobState[]) {
  const { idempotencyKey, uniqueKey, orderingKey = "" } = keys;
  const isMatch = (job: KnownJob | undefined): boolean =>
    job?.tenant !== undefined && states.includes(job.state) && hasKeys(job, keys);
  if (idempotencyKey !== undefined) return store.selectByKey({}, idempotencyKey).some(isMatch);
  const open =
    uniqueKey === undefined
      ? store.ready.ofOrderingKey({}, orderingKey).map((it) => it.peek())
      : store.ready.uniqueKeys.select({}, uniqueKey);
  const dead = states.includes("dead") ? [...endedJobsOfKey(store, keys, ["dead"])] : [];
  return open.some(isMatch) || dead.some(isMatch);
}

/** Tests all fields of a filter but its ids. */
export function matchesFilter(job: KnownJob, filter: JobFilter, nowMs: number): boolean {
  const { state, kind, batch, tenant, code, olderThanMs } = filter;
  return (
    (state === undefined || job.state === state) &&
    (kind === undefined || (job.kind ?? "") === kind) &&
    (batch === undefined || job.batch === batch) &&
    (tenant === undefined || (job.tenant ?? "") === tenant) &&
    hasKeys(job, filter) &&
    (filter.isSchedule === undefined || isSchedule(job) === filter.isSchedule) &&
    (!olderThanMs || (job instanceof Job ? failedAtMs(job) : job.atMs) <= nowMs - olderThanMs) &&
    (code === undefined || hasCode(failureOf(job), code))
  );
}

function hasKeys(job: KnownJob, { idempotencyKey, uniqueKey, orderingKey }: Keys): boolean {
  return (
    (idempotencyKey === undefined || job.idempotencyKey === idempotencyKey) &&
    (uniqueKey === undefined || job.uniqueKey === uniqueKey) &&
    (orderingKey === undefined || job.orderingKey === orderingKey)
  );
}
