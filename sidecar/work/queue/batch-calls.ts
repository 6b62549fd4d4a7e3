/**
 * Handles the calls about batches, and decides when a page fits. ../jobs/batches.ts explains
 * batches.
 *
 * **Shares.** The jobs of batches may fill half of a queue, by each of its limits. Each level of
 * nesting may fill half of what the levels above it must leave: a half, a quarter, an eighth and a
 * sixteenth. So a fan-out keeps no other add out, and parents never take the room of their
 * children. A page that does not fit is refused, and never waits. Its parent sleeps meanwhile.
 *
 * **Tenants** share each level as they share the queue (runtime/pure/tenant-room.ts). Neither rule
 * stops the page of a tenant that has no job in the level, because its parents may have its room.
 *
 * **No deadlock.** Ordinary jobs may fill the whole queue, and all may be parents. So a page whose
 * level is empty needs only its share, and may exceed the limits of the queue. It may use the
 * reserve of the memory, and up to 1 MiB may overdraw that, because checkpoints can fill it. Only
 * dead jobs can keep it out (dead-room.ts).
 */
import type { Add, Batch } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import {
  exceedsRoom,
  loneTenantShare,
  tenantRoomRule,
  TenantUsage,
} from "../../../runtime/pure/tenant-room.ts";
import { batchLimits, parseBatchId } from "../core/batch-id.ts";
import {
  addCharges,
  chargeOf,
  exemptLimits,
  noCharge,
  recordBytes,
} from "../core/memory-charge.ts";
import { fullRetryMs, refused, type WorkRefusal, type WorkResult } from "../core/refusal.ts";
import { exceedsMemoryRoom } from "../core/tenant-memory.ts";
import { deadRefusal, fullOfDeadAdvice, oneJob } from "./dead-room.ts";
import type { DemandInput } from "./demand-events.ts";
import type { DemandState } from "./demand-state.ts";
import { validateBatchCall, validatePageSize } from "./job-validation.ts";
import { exceededByTenant, fitsReserve, hasMemory, isWithin } from "./queue-full.ts";

type BatchInput = Extract<DemandInput, { readonly type: "batch" }>;

/** @param accept adds one job of the page to the queue. */
export function handleBatch(
  state: DemandState,
  input: BatchInput,
  accept: (add: Add, batch: string) => void,
  nowMs: number,
): WorkResult<Batch> {
  const { batches, retainedKeys, tenants } = state.store;
  const { id, page, isSaved, unpins, findsPause } = input.batch;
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
    const jobs = page.jobs.filter((it) => !retainedKeys.hasTombstone(it.options?.tenant, nowMs));
    const refusal = pageRefusal(state, id, jobs, nowMs) ?? state.closedRefusal ?? unrecorded;
    if (refusal?.code === "QUEUE_FULL" && unrecorded === undefined) batches.refusePage(id, nowMs);
    if (refusal !== undefined) return refused(refusal);
    const counts = { jobs: page.jobs.length, cancelled: page.jobs.length - jobs.length };
    const shared = batches.addPage(id, { ...counts, next: page.next }, nowMs);
    for (const add of jobs) accept(add, shared);
  }
  if (unpins === true) batches.unpin(id);
  if (isSaved) batches.markSaved(id, nowMs);
  const value = batches.look(id);
  if (findsPause)
    value.pausedTenant = batches.pausedTenantOf(id, (it) => tenants.isPaused(it, nowMs));
  return { ok: true, value };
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

/** Whether the level of a batch has room for more jobs, also for each of their tenants. */
function fitsShare(state: DemandState, id: string, growth: TenantUsage): boolean {
  const usage = state.store.batches.usageOf(id);
  const share = shareOf(id);
  const { maxJobs, maxBytes } = state.options.queue;
  const jobs = usage.jobs + growth.jobs;
  const bytes = usage.bytes + growth.bytes;
  const free = { jobs: partOf(maxJobs, share) - jobs, bytes: partOf(maxBytes, share) - bytes };
  if (free.jobs < 0 || free.bytes < 0) return false;
  if (usage.jobs === 0) return true;
  const used = chargeOf(jobs * recordBytes.job, bytes);
  const memories = state.memories.map(({ limit }) => addCharges(noCharge, limit, share));
  for (const part of growth.parts()) {
    const before = usage.partOf(part.tenant);
    if (before === undefined) continue;
    const own = { jobs: before.jobs + part.jobs, bytes: before.bytes + part.bytes };
    if (exceedsRoom(own.jobs, free.jobs) || exceedsRoom(own.bytes, free.bytes)) return false;
    if (memories.some((it) => exceedsMemoryRoom(own, used, it))) return false;
  }
  return memories.every((it) => used.heapBytes <= it.heapBytes && used.totalBytes <= it.totalBytes);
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

function pageRefusal(
  state: DemandState,
  id: string,
  jobs: readonly Add[],
  nowMs: number,
): WorkRefusal | undefined {
  if (jobs.length === 0) return undefined;
  const growth = new TenantUsage();
  for (const { options, request } of jobs) growth.count(options?.tenant, request.length, 1);
  const never = validateAncestorKeys(state, id, jobs) ?? validateShare(state, id, growth);
  if (never !== undefined) return never;
  // It asks for the room of one job only, so that a large page does not stall before an add would.
  for (const { tenant } of [{ tenant: undefined }, ...growth.parts()]) {
    const refusal = deadRefusal(state, tenant, oneJob);
    if (refusal === undefined) continue;
    state.refuseFull(refusal, nowMs, fullOfDeadAdvice);
    return refusal;
  }
  if (hasRoom(state, id, growth)) return undefined;
  const detail =
    `The queue has no room for a page of ${String(jobs.length)} jobs, because batches of this ` +
    `level may fill only 1/${String(1 / shareOf(id))} of it. ` +
    (growth.hasParts ? `${tenantRoomRule}, of that and of the queue. ` : "") +
    "Try again when jobs have ended.";
  return { code: "QUEUE_FULL", detail, retryAfterMs: fullRetryMs };
}

function hasRoom(state: DemandState, id: string, growth: TenantUsage): boolean {
  if (!fitsShare(state, id, growth)) return false;
  const { store } = state;
  const usage = store.batches.usageOf(id);
  if (usage.jobs === 0) {
    const mayOverdraw = growth.bytes <= exemptLimits.maxBytes && !store.isShortOfMemory;
    return mayOverdraw || hasMemory(state, growth) || fitsReserve(state, growth, 1);
  }
  for (const part of growth.parts()) {
    if (usage.partOf(part.tenant) === undefined) continue;
    if (exceededByTenant(state, part.tenant, growth, part) !== undefined) return false;
  }
  return isWithin(state, growth) && hasMemory(state, growth);
}

/** @returns why the page would not even fit into an empty queue. */
function validateShare(state: DemandState, id: string, growth: TenantUsage) {
  const { maxJobs, maxBytes } = state.options.queue;
  const share = shareOf(id);
  // Otherwise the first page of a tenant could take its whole level.
  const leavesRoom = growth.jobs > 1 && growth.hasParts;
  const validate = (unit: string, value: number, field: string, limit: number) => {
    const part = `1/${String(1 / share)} of queue.${field}`;
    const cause = `, which is ${leavesRoom ? `a tenant's 8/9 of ${part}` : part}`;
    const bound = partOf(partOf(limit, share), leavesRoom ? loneTenantShare : 1);
    return validatePageSize(unit, value, bound, cause);
  };
  return (
    validate("jobs", growth.jobs, "maxJobs", maxJobs) ??
    validate("bytes", growth.bytes, "maxBytes", maxBytes)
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
