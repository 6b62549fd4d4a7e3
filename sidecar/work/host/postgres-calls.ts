/**
 * Lists, bulk changes and tenants for a queue in PostgreSQL. The database selects the jobs, and the
 * engine acts on them. The engine rechecks the filter, because a job may have changed. Cursors are
 * row ids.
 */
import type { ReadTenants, TenantPage } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { apiLimits } from "../../http/limits.ts";
import type { Result } from "../../refusals/refusal.ts";
import { type JobInfo, jobStates } from "../core/job.ts";
import { invalidCursor, refused } from "../core/refusal.ts";
import { droppedChildren, listedBatch } from "../jobs/batch-lists.ts";
import { noJobs, totalOf } from "../jobs/kinds.ts";
import type { RowCounts, RowFilter, Search } from "../postgres/index.ts";
import { batchToSeal, maxChangedJobs, parseBulkCursor } from "../queue/job-changes.ts";
import { effectiveFilter, keyOfTenantRefusal, unconfirmedKeys } from "../jobs/job-filter.ts";
import { listedBytes } from "../service/job-pages.ts";
import type { Bulk, BulkSlice, JobFilter, JobPage } from "../service/work-service.ts";
import { rowIdOf, type Pinned } from "../window/index.ts";
import type { StoreHost } from "./store.ts";

/** It gets the sequences of some rows, in their order. A row that does not exist has none. */
export type PinnedAction<T> = (
  sequences: NonNullable<Pinned["sequences"]>,
) => Result<T> | Promise<Result<T>>;

/** The access of one call at a primary to rows that may be outside its window. */
export interface Rows {
  find<T>(ask: (search: Search) => Promise<T>): Promise<Result<T>>;
  /** Takes an erased tenant out of the last counts. */
  forget(tenant: string): void;
  /**
   * Runs `act` while the queue has these rows. Large ones come in several parts, and it runs for
   * each, until it is refused.
   * @returns its last result.
   */
  withPinned<T>(rowIds: readonly number[], act: PinnedAction<T>): Promise<Result<T>>;
  /** Runs `act` while the queue has the first of these rows, and as many more as fit. */
  withFirstPinned<T>(rowIds: readonly number[], act: PinnedAction<T>): Promise<Result<T>>;
}

/** The sequences of earlier terms may be anywhere. A cursor also keeps the engine from sealing. */
const allSequences = "0.999999999999999";

/** No statement tests as many rows. */
const maxCountedRows = 2 ** 30;

interface PageRange {
  readonly limit: number;
  readonly after: number;
  readonly nowMs: () => number;
}

/** One page of jobs. Its `sequence` is the id of a job's row. */
export async function listRows(
  host: StoreHost,
  store: Rows,
  filter: JobFilter,
  page: PageRange,
): Promise<Result<JobPage>> {
  const listed = await pageOfRows(host, store, filter, page);
  const batch = listedBatch(filter);
  if (!listed.ok || batch === undefined) return listed;
  // The sweep marks a record before it deletes a child, so this must follow the page.
  const isWhole = await store.find((search) => search.hasAllChildren(batch));
  if (!isWhole.ok) return isWhole;
  return isWhole.value ? listed : refused(droppedChildren);
}

async function pageOfRows(
  host: StoreHost,
  store: Rows,
  filter: JobFilter,
  page: PageRange,
): Promise<Result<JobPage>> {
  const jobs: JobInfo[] = [];
  const { limit } = page;
  let after = page.after;
  let bytes = 0;
  for (;;) {
    const range = { after };
    const found = await store.find((search) => search.list(filter, range, limit + 1));
    if (!found.ok) return found;
    const rowIds = found.value.slice(0, limit);
    let pinned = 0;
    // The payloads of a whole page could exceed the memory.
    while (pinned < rowIds.length && bytes <= apiLimits.pageResultBytes) {
      const result = await store.withFirstPinned(rowIds.slice(pinned), (sequences) => {
        pinned += sequences.length;
        const own = narrowed(host, filter, sequences);
        const listed = host.queue().list(own, { limit, after: 0 }, page.nowMs());
        return { ok: true, value: listed.jobs };
      });
      if (!result.ok) return result;
      jobs.push(...result.value.map((it) => ({ ...it, sequence: rowIdOf(it.id) ?? 0 })));
      bytes += result.value.reduce((sum, it) => sum + listedBytes(it), 0);
    }
    const more = pinned < found.value.length;
    jobs.sort((one, other) => one.sequence - other.sequence);
    // An empty page has no cursor, and so would end the list.
    if (jobs.length > 0 || !more) return { ok: true, value: { jobs, more } };
    after = rowIds.at(-1) ?? after;
  }
}

/** Counts or changes one slice. */
export async function bulkOfRows(
  host: StoreHost,
  store: Rows,
  bulk: Bulk,
): Promise<Result<BulkSlice>> {
  const { action, filter, limit, cursor } = bulk;
  const unconfirmed = unconfirmedKeys(bulk);
  if (unconfirmed !== undefined) {
    const { keys, states, narrowedFilter } = unconfirmed;
    if (cursor === undefined) {
      const ofTenants = { ...keys, states, hasTenant: true } as const;
      const named = await store.find((search) => search.list(ofTenants, { after: 0 }, 1));
      if (!named.ok) return named;
      if (named.value.length > 0) return refused(keyOfTenantRefusal(bulk, keys));
    }
    return bulkOfRows(host, store, { ...bulk, filter: narrowedFilter });
  }
  const endsRuns = action === "cancel" && filter.uniqueKey !== undefined;
  if (!endsRuns || (filter.isSchedule ?? limit ?? cursor) !== undefined) {
    return sliceOfRows(host, store, bulk);
  }
  // A schedule that is overdue adds a run when it is loaded, so it ends before the runs are found.
  const first = await sliceOfRows(host, store, {
    ...bulk,
    filter: { ...filter, isSchedule: true },
  });
  const rest = first.ok ? await sliceOfRows(host, store, bulk) : first;
  if (!first.ok || !rest.ok) return rest;
  const counts = noJobs();
  for (const it of jobStates) counts[it] = first.value.counts[it] + rest.value.counts[it];
  return { ok: true, value: { ...rest.value, counts } };
}

async function sliceOfRows(host: StoreHost, store: Rows, bulk: Bulk): Promise<Result<BulkSlice>> {
  const { action, filter, all, restart, limit = Infinity, cursor } = bulk;
  const [after, through] = cursor === undefined ? [0] : (parseBulkCursor(cursor) ?? []);
  if (after === undefined) return refused(invalidCursor);
  const most = Math.min(limit, action === "count" ? maxCountedRows : maxChangedJobs);
  const found = await store.find(async (search) => {
    // The slices must cover every page that has come before the seal.
    const sealed = batchToSeal(bulk);
    if (sealed !== undefined) await search.cancelBatch(sealed);
    return search.find(rowFilterOf(bulk), { after, through }, most);
  });
  if (!found.ok) return found;
  const { rowIds, last, counts: rows } = found.value;
  const next = last === null ? undefined : `${String(last)}.${String(found.value.through)}`;
  const slice = { counts: noJobs(), skipped: 0, isFull: false, next };
  if (action === "count") {
    for (const state of jobStates) slice.counts[state] = rows[state] ?? 0;
    slice.counts.ready += rows.blocked ?? 0;
  }
  if (action === "erase") return eraseRows(host, store, { filter, rowIds }, slice);
  if (rowIds.length === 0) return { ok: true, value: slice };
  return store.withPinned(rowIds, async (sequences) => {
    const own = narrowed(host, filter, sequences);
    const result = await host.bulk({ action, filter: own, all, restart, cursor: allSequences });
    if (!result.ok) return result;
    for (const state of jobStates) slice.counts[state] += result.value.counts[state];
    slice.skipped += result.value.skipped;
    return { ok: true, value: slice };
  });
}

/**
 * Open children end in one write and are deleted in the next, so that their batches count them as
 * cancelled. The rows that are no jobs go last, because the sweep may make more of them meanwhile.
 */
async function eraseRows(
  host: StoreHost,
  store: Rows,
  { filter, rowIds }: { readonly filter: JobFilter; readonly rowIds: readonly number[] },
  slice: BulkSlice & { readonly counts: ReturnType<typeof noJobs> },
): Promise<Result<BulkSlice>> {
  const erase: PinnedAction<BulkSlice> = async (sequences) => {
    const own = { filter: narrowed(host, filter, sequences), cursor: allSequences };
    const batches = batchesOfOpenJobs(host, filter, sequences);
    const sealed = await store.find(async (search) => {
      for (const it of batches) await search.cancelBatch(it);
    });
    if (!sealed.ok) return sealed;
    const cancelled = needsOwnEnd(host, sequences)
      ? await host.bulk({ action: "cancel", ...own })
      : ({ ok: true, value: { counts: noJobs() } } as const);
    const deleted = cancelled.ok ? await host.bulk({ action: "erase", ...own }) : cancelled;
    if (!cancelled.ok || !deleted.ok) return deleted;
    for (const state of jobStates) {
      slice.counts[state] += cancelled.value.counts[state] + deleted.value.counts[state];
    }
    slice.counts.cancelled -= totalOf(cancelled.value.counts);
    return deleted;
  };
  const erased = rowIds.length === 0 ? undefined : await store.withPinned(rowIds, erase);
  if (erased?.ok === false) return erased;
  const { tenant = "" } = filter;
  const rest = await store.find(async (search) => {
    if (rowIds.length > 0) await search.eraseKeys(rowIds);
    store.forget(tenant);
    if (slice.next === undefined) await search.finishTombstone(tenant);
  });
  return rest.ok ? { ok: true, value: slice } : rest;
}

/** Whether a job has a batch or a unique key, which only the write of its end updates. */
function needsOwnEnd(host: StoreHost, sequences: NonNullable<Pinned["sequences"]>): boolean {
  const { paging } = host.queue();
  return sequences.some((sequence = 0) => {
    const job = paging.get(sequence);
    return (job?.batch ?? job?.uniqueKey) !== undefined;
  });
}

/** The ids of the batches that a tenant's open jobs add to their own Demand. */
function batchesOfOpenJobs(
  host: StoreHost,
  { tenant }: JobFilter,
  sequences: NonNullable<Pinned["sequences"]>,
): string[] {
  const queue = host.queue();
  return sequences.flatMap((sequence = 0) => {
    const job = queue.paging.get(sequence);
    if (job?.outcome !== undefined || (job?.tenant ?? "") !== tenant) return [];
    return queue.batchesOf(sequence).flatMap((it) => (it.demand === queue.name ? it.id : []));
  });
}

/** Replaces the counts of the window in a page of tenants by those of the rows. */
export async function tenantsOfRows(
  store: Rows,
  { name, managed }: ReadTenants,
  page: TenantPage,
): Promise<Result<TenantPage>> {
  const rows = await store.find((search) => search.countTenants(page.tenants.map((it) => it.name)));
  if (!rows.ok) return rows;
  const tenants = page.tenants.map((tenant, index) => {
    const { oldestReadySeconds = 0, ...own } = rows.value[index] ?? {};
    const { ready = 0, running = 0, delayed = 0, dead = 0 }: RowCounts = own;
    const $typeName = "spillway.app.v1.TenantCounts";
    const counts = { $typeName, ready, running, delayed, dead } as const;
    return { ...tenant, counts, oldestReadySeconds };
  });
  if (name !== undefined || managed) return { ok: true, value: { ...page, tenants } };
  // They were chosen by older counts.
  const busy = tenants.filter(({ counts }) => counts.ready + counts.running + counts.delayed > 0);
  busy.sort(
    ({ counts: one }, { counts: other }) => other.ready - one.ready || other.running - one.running,
  );
  return { ok: true, value: { ...page, tenants: busy } };
}

/** See `Batch.pausedTenant`. Most batches need only the first statement. */
export async function pausedTenantOfRows(
  host: StoreHost,
  store: Rows,
  batch: string,
  nowMs: number,
): Promise<Result<string | undefined>> {
  const paused = host.queue().paging.pausedTenants(nowMs);
  if (paused.length === 0) return { ok: true, value: undefined };
  return store.find(async (search) => {
    const tenant = await search.tenantOfBatch(batch, []);
    if (tenant === undefined || !paused.includes(tenant)) return undefined;
    return (await search.tenantOfBatch(batch, paused)) === undefined ? tenant : undefined;
  });
}

/** Selects only the rows that the action can change. */
function rowFilterOf(bulk: Bulk): RowFilter {
  const { action } = bulk;
  const filter = effectiveFilter(bulk);
  if (action === "count") return { ...filter, isCount: true, isRead: true };
  if (action === "erase") return { ...filter, states: [...jobStates, "merged", "dropped"] };
  if (action === "cancel") return { ...filter, states: ["ready", "delayed", "running"] };
  if (filter.state !== "delayed") return { ...filter, states: ["dead"] };
  return filter.isSchedule === true ? filter : { ...filter, isRetry: true };
}

/**
 * Limits a filter to the rows of a pin. The database has checked the secrets of its own job ids.
 */
function narrowed(
  host: StoreHost,
  filter: JobFilter,
  sequences: NonNullable<Pinned["sequences"]>,
): JobFilter {
  const queue = host.queue();
  return { ...filter, ids: sequences.flatMap((it = 0) => queue.job(it)?.id ?? []) };
}
