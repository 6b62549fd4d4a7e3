/**
 * Handles the calls about batches, and decides when a page fits. ../jobs/batches.ts explains
 * batches.
 *
 * **Shares.** The jobs of batches may fill half of a queue, by each of its limits. Each level of
 * nesting may fill half of what the levels above it must leave: a half, a quarter, an eighth and a
 * sixteenth. So a fan-out keeps no other add out, and parents never take the room of their
 * children. A page that does not fit is refused, and never waits. Its parent sleeps meanwhile.
 *
 * **No deadlock.** Ordinary jobs may fill the whole queue, and all may be parents. So a page whose
 * level is empty needs only its share, and may exceed the limits of the queue. It may use the
 * reserve of the memory, and up to 1 MiB may overdraw that, because checkpoints can fill it.
 */
import type { Add, Batch, BatchCall } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { batchLimits, parseBatchId } from "../core/batch-id.ts";
import { chargeOf, exemptLimits, type Growth, recordBytes } from "../core/memory-charge.ts";
import { refused, type WorkRefusal, type WorkResult } from "../core/refusal.ts";
import type { DemandInput } from "./demand-events.ts";
import type { DemandState } from "./demand-state.ts";
import { validateBatchCall, validatePageSize } from "./job-validation.ts";
import { fitsReserve, fullRetryMs, hasMemory, isWithin } from "./queue-full.ts";

type BatchInput = Extract<DemandInput, { readonly type: "batch" }>;

/** The jobs that want to join a batch. */
export interface BatchGrowth extends Growth {
  /** Their numbers by tenant. */
  readonly byKey: ReadonlyMap<string | undefined, number>;
}

/** @param accept adds one job of the page to the queue. */
export function handleBatch(
  state: DemandState,
  input: BatchInput,
  accept: (add: Add, batch: string) => void,
  nowMs: number,
): WorkResult<Batch> {
  const { batches } = state.store;
  const { id, page, isSaved, unpins } = input.batch;
  const nowEpochMs = state.components.calendar?.nowEpochMs() ?? 0;
  const { pages, added, isSealed } = batches.look(id);
  const isNext = page?.number === pages && !isSealed && !batches.isFenced(id, page.fence);
  // A repeat gets the record, whatever has become of its jobs or of the limits.
  const call = isNext ? input.batch : { ...input.batch, page: undefined };
  const invalid = validateBatchCall(call, state.options.queue, nowEpochMs);
  if (invalid !== undefined) return refused(invalid);
  if (isNext) {
    if (Math.max(added + page.jobs.length, pages + 1) > batchLimits.size)
      return refused(batchTooLarge);
    const unrecorded = recordRefusal(state, id);
    const refusal = pageRefusal(state, call) ?? state.closedRefusal ?? unrecorded;
    if (refusal?.code === "QUEUE_FULL" && unrecorded === undefined) batches.refusePage(id, nowMs);
    if (refusal !== undefined) return refused(refusal);
    const shared = batches.addPage(id, { jobs: page.jobs.length, next: page.next }, nowMs);
    for (const add of page.jobs) accept(add, shared);
  }
  if (unpins === true) batches.unpin(id);
  if (isSaved) batches.markSaved(id, nowMs);
  return { ok: true, value: batches.look(id) };
}

/** @returns why a batch that has no record cannot get one now. Records outlive their jobs. */
export function recordRefusal(state: DemandState, id: string): WorkRefusal | undefined {
  const { batches } = state.store;
  if (batches.size < exemptLimits.maxJobs || batches.look(id).isKnown) return undefined;
  if (fitsReserve(state, { jobs: 1, bytes: 0 }, 1)) return undefined;
  const detail =
    `The queue remembers ${String(batches.size)} batches, and has no memory for another. Try ` +
    "again later, or raise the annotation spillway.dev/memory-limit.";
  return { code: "QUEUE_FULL", detail, value: batches.size, retryAfterMs: fullRetryMs };
}

/** Whether the level of a batch has room for more jobs. */
export function fitsShare(state: DemandState, id: string, growth: BatchGrowth): boolean {
  const usage = state.store.batches.usageOf(id);
  const share = shareOf(id);
  const { maxJobs, maxBytes, maxJobsPerKey = Infinity } = state.options.queue;
  const jobs = usage.jobs + growth.jobs;
  const bytes = usage.bytes + growth.bytes;
  if (jobs > partOf(maxJobs, share) || bytes > partOf(maxBytes, share)) return false;
  for (const [key, count] of growth.byKey) {
    if ((usage.byKey.get(key) ?? 0) + count > partOf(maxJobsPerKey, share)) return false;
  }
  const { heapBytes, totalBytes } = chargeOf(jobs * recordBytes.job, bytes);
  const fits = ({ limit }: DemandState["memories"][number]): boolean =>
    heapBytes <= share * limit.heapBytes && totalBytes <= share * limit.totalBytes;
  return usage.jobs === 0 || state.memories.every(fits);
}

export const batchTooLarge: WorkRefusal = {
  code: "PAYLOAD_TOO_LARGE",
  detail:
    `With this page, the batch would have more than ${String(batchLimits.size)} jobs or pages. ` +
    "Divide the work into several batches.",
  bound: batchLimits.size,
};

/** The refusal of a job that would wait for the ancestor that waits for it. */
export function ancestorKeyRefusal(orderingKey: string): WorkRefusal {
  const detail =
    `A job of the page has the ordering key "${orderingKey}" of its parent, so each would wait ` +
    "for the other. Use another key.";
  return { code: "INVALID_ARGUMENT", detail, value: orderingKey };
}

function pageRefusal(state: DemandState, { id, page }: BatchCall): WorkRefusal | undefined {
  const { jobs = [] } = page ?? {};
  if (jobs.length === 0) return undefined;
  const byKey = new Map<string | undefined, number>();
  for (const { options } of jobs) {
    const key = options?.tenant;
    byKey.set(key, (byKey.get(key) ?? 0) + 1);
  }
  const bytes = jobs.reduce((sum, { request }) => sum + request.length, 0);
  const growth = { jobs: jobs.length, bytes, byKey };
  const never = validateAncestorKeys(state, id, jobs) ?? validateShare(state, id, growth);
  if (never !== undefined || hasRoom(state, id, growth)) return never;
  const detail =
    `The queue has no room for a page of ${String(jobs.length)} jobs, because batches of this ` +
    `level may fill only 1/${String(1 / shareOf(id))} of it. Try again when jobs have ended.`;
  return { code: "QUEUE_FULL", detail, retryAfterMs: fullRetryMs };
}

function hasRoom(state: DemandState, id: string, growth: BatchGrowth): boolean {
  if (!fitsShare(state, id, growth)) return false;
  const { store, options } = state;
  const usage = store.batches.usageOf(id);
  if (usage.jobs === 0) {
    const mayOverdraw = growth.bytes <= exemptLimits.maxBytes && !store.isShortOfMemory;
    return mayOverdraw || hasMemory(state, growth) || fitsReserve(state, growth, 1);
  }
  for (const [key, count] of growth.byKey) {
    const isKeyFull =
      (store.tenants.find(key)?.openJobs ?? 0) + count > (options.queue.maxJobsPerKey ?? Infinity);
    if (isKeyFull && usage.byKey.has(key)) return false;
  }
  return isWithin(state, growth, options.queue) && hasMemory(state, growth);
}

/** @returns why the page would not even fit into an empty queue. */
function validateShare(state: DemandState, id: string, growth: BatchGrowth) {
  const { maxJobs, maxBytes, maxJobsPerKey = Infinity } = state.options.queue;
  const share = shareOf(id);
  const validate = (unit: string, value: number, field: string, limit: number) => {
    const cause = `, which is 1/${String(1 / share)} of queue.${field}`;
    return validatePageSize(unit, value, partOf(limit, share), cause);
  };
  const mostOfKey = Math.max(...growth.byKey.values());
  return (
    validate("jobs", growth.jobs, "maxJobs", maxJobs) ??
    validate("bytes", growth.bytes, "maxBytes", maxBytes) ??
    validate("jobs of one tenant", mostOfKey, "maxJobsPerKey", maxJobsPerKey)
  );
}

/** Only ancestors in the same queue and of the same tenant share their keys with a job. */
function validateAncestorKeys({ store }: DemandState, id: string, jobs: readonly Add[]) {
  let parts = parseBatchId(id);
  for (let level = parts?.level ?? 0; parts !== undefined && level > 0; level--) {
    const { tenant, orderingKey: key, batch = "" } = store.byId(parts.parentId) ?? {};
    const sharesKey = ({ options }: Add) =>
      options?.orderingKey === key && options?.tenant === tenant;
    if (key !== undefined && jobs.some(sharesKey)) return ancestorKeyRefusal(key);
    parts = parseBatchId(batch);
  }
  return undefined;
}

function shareOf(id: string): number {
  return 2 ** -(parseBatchId(id)?.level ?? 1);
}

/** Even the smallest queue takes one job of each level. */
function partOf(limit: number, share: number): number {
  return Math.max(1, Math.floor(limit * share));
}
