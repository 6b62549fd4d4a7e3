/**
 * Runs a call at every own queue of a Demand, the oldest first, and merges the responses. It stops
 * at the first refusal. ../replication/own-queues.ts has the rule.
 *
 * The cursor of a list or a bulk call is `KEY~CURSOR`: the key of a queue, and that queue's cursor.
 * So it is valid at every node, and a queue that begins meanwhile comes last.
 */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import {
  type Bulk,
  type ChangeTenant,
  ChangeTenantSchema,
  type ListJobs,
  type ReadTenants,
  ReadTenantsSchema,
  type TenantPage,
  type TenantStatus,
} from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import {
  type KeyBlockRecord,
  TombstonesSchema,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import type { WallClock } from "../../../runtime/index.ts";
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { invalidCursor, refused } from "../core/refusal.ts";
import { noJobs } from "../jobs/kinds.ts";
import { mergeTenants } from "../queue/views/tenant-views.ts";
import { type AnnouncedQueue, type OwnQueues, queueKey } from "../replication/index.ts";
import type { Call, CallResult } from "../service/calls.ts";
import { cursorAfter, type PagedJob, truncatePage } from "../service/job-pages.ts";
import { sliceMessage } from "../wire/call-messages.ts";

/** Runs a call at the queue of one node, which may be this one. */
export type CallAt = <C extends Call>(nodeId: NodeId, call: C) => Promise<CallResult<C["case"]>>;

const separator = "~";

/** They take at most 256 KiB. */
const blocksPerCall = 64;

/** @returns undefined if the call concerns only one queue. */
export function callAll(
  queues: OwnQueues,
  call: Call,
  at: CallAt,
): CallResult | Promise<CallResult> | undefined {
  const cursor = call.case === "list" || call.case === "bulk" ? call.value.cursor : undefined;
  if (queues.all.length === 1 && cursor?.includes(separator) !== true) return undefined;
  const [key = "", inner] = cursor?.split(separator) ?? [];
  if (cursor !== undefined && inner === undefined) return refused(invalidCursor);
  const rest = queues.all.filter((it) => queueKey(it) >= key);
  const isContinued = rest[0] !== undefined && queueKey(rest[0]) === key;
  const continued = (isContinued && inner) || undefined;
  switch (call.case) {
    case "list":
      return list(rest, { ...call.value, cursor: continued }, at);
    case "bulk":
      return bulk(rest, { ...call.value, cursor: continued }, at);
    case "readTenants":
      return readTenants(rest, call.value, at);
    case "changeTenant": {
      const refusal = queues.tenantRefusal(call.value);
      return refusal === undefined ? change(rest, call, at) : refused(refusal);
    }
    case "setPaused":
      return change(rest, call, at);
    default:
      return undefined;
  }
}

/**
 * Gives a new queue the tombstones, pauses and settings that calls have left in an older one.
 * @param tombstones reads those of the older one.
 * @returns whether it has got all.
 */
export async function passOn(
  { from, to }: { readonly from: NodeId; readonly to: NodeId },
  tombstones: () => readonly KeyBlockRecord[],
  at: CallAt,
  wallClock: WallClock,
): Promise<boolean> {
  const send = (blocks: KeyBlockRecord[], isLast = false) =>
    at(to, { case: "adoptTombstones", value: create(TombstonesSchema, { blocks, isLast }) });
  const isWanted = await send([]);
  if (!isWanted.ok || !isWanted.value) return isWanted.ok;
  const blocks = tombstones();
  for (let first = 0; first < blocks.length; first += blocksPerCall) {
    const taken = await send(blocks.slice(first, first + blocksPerCall));
    if (!taken.ok || !taken.value) return taken.ok;
  }
  const report = await at(from, { case: "describe", value: true });
  const isPaused = report.ok && report.value.pauses?.some(({ by }) => by === "call");
  if (isPaused && !(await at(to, { case: "setPaused", value: true })).ok) return false;
  const isSent = await forManagedTenants(from, at, async (tenant) => {
    const changes = changesOf(tenant, wallClock.nowEpochMs());
    const sent = await Promise.all(changes.map((value) => at(to, { case: "changeTenant", value })));
    return sent.every(({ ok }) => ok);
  });
  return isSent && (await send([], true)).ok;
}

/**
 * Takes from a restored queue the pauses and settings that calls have removed at the other one.
 * @returns whether that one has answered every call.
 */
export async function repeatResumes(
  { from, to }: { readonly from: NodeId; readonly to: NodeId },
  at: CallAt,
): Promise<boolean> {
  const report = await at(from, { case: "describe", value: true });
  if (!report.ok) return false;
  if (!report.value.pauses?.some(({ by }) => by === "call")) {
    await at(to, { case: "setPaused", value: false });
  }
  return forManagedTenants(to, at, async ({ name, pause }) => {
    const page = await at(from, {
      case: "readTenants",
      value: create(ReadTenantsSchema, { name }),
    });
    if (!page.ok) return false;
    const [current] = page.value.tenants;
    const change = (kind: MessageInitShape<typeof ChangeTenantSchema>["kind"]) =>
      at(to, { case: "changeTenant", value: create(ChangeTenantSchema, { name, kind }) });
    await change({ case: "configure", value: current?.settings ?? {} });
    if (pause && !current?.pause) await change({ case: "resume", value: true });
    return true;
  });
}

/** Acts on a page of tenants at once. @returns whether all has succeeded. */
async function forManagedTenants(
  nodeId: NodeId,
  at: CallAt,
  act: (tenant: TenantStatus) => Promise<boolean>,
): Promise<boolean> {
  const query = create(ReadTenantsSchema, { managed: true });
  do {
    const page = await at(nodeId, { case: "readTenants", value: query });
    if (!page.ok || (await Promise.all(page.value.tenants.map(act))).includes(false)) return false;
    query.cursor = page.value.next;
  } while (query.cursor !== undefined);
  return true;
}

function changesOf({ name, settings, pause }: TenantStatus, nowEpochMs: number): ChangeTenant[] {
  const configure = { case: "configure", value: settings ?? {} } as const;
  const changes = [create(ChangeTenantSchema, { name, kind: configure })];
  if (pause === undefined) return changes;
  const { reason, untilEpochMs } = pause;
  const durationMs = untilEpochMs && Math.max(1, Math.floor(untilEpochMs - nowEpochMs));
  const kind = { case: "pause", value: { reason, durationMs } } as const;
  return [create(ChangeTenantSchema, { name, kind }), ...changes];
}

async function change(
  queues: readonly AnnouncedQueue[],
  call: Call & { readonly case: "setPaused" | "changeTenant" },
  at: CallAt,
): Promise<CallResult> {
  let hasChanged = false;
  for (const { nodeId } of queues) {
    const changed = await at(nodeId, call);
    if (!changed.ok) return changed;
    hasChanged ||= changed.value;
  }
  return { ok: true, case: "hasChanged", value: hasChanged };
}

async function list(
  queues: readonly AnnouncedQueue[],
  query: ListJobs,
  at: CallAt,
): Promise<CallResult> {
  const jobs: PagedJob[] = [];
  let more = false;
  for (const queue of queues) {
    const cursor = queue === queues[0] ? query.cursor : undefined;
    const page = await at(queue.nodeId, { case: "list", value: { ...query, cursor } });
    if (!page.ok) return page;
    jobs.push(
      ...page.value.jobs.map((it) => ({ ...it, cursor: cursorAt(queue, cursorAfter(it)) })),
    );
    more = page.value.more || jobs.length > query.limit;
    if (more) break;
  }
  return {
    ok: true,
    case: "page",
    value: truncatePage({ jobs: jobs.slice(0, query.limit), more }),
  };
}

async function bulk(
  [queue, following]: readonly AnnouncedQueue[],
  value: Bulk,
  at: CallAt,
): Promise<CallResult> {
  if (queue === undefined) {
    const empty = sliceMessage({ counts: noJobs(), skipped: 0, isFull: false });
    return { ok: true, case: "slice", value: empty };
  }
  const slice = await at(queue.nodeId, { case: "bulk", value });
  if (!slice.ok) return slice;
  const { next: inner } = slice.value;
  const next = inner === undefined ? following && cursorAt(following, "") : cursorAt(queue, inner);
  return { ...slice, value: { ...slice.value, next } };
}

function cursorAt(queue: AnnouncedQueue, cursor: string): string {
  return queueKey(queue) + separator + cursor;
}

async function readTenants(
  queues: readonly AnnouncedQueue[],
  query: ReadTenants,
  at: CallAt,
): Promise<CallResult> {
  const pages: TenantPage[] = [];
  for (const { nodeId } of queues) {
    const page = await at(nodeId, { case: "readTenants", value: query });
    if (!page.ok) return page;
    pages.push(page.value);
  }
  return { ok: true, case: "tenants", value: mergeTenants(pages, query) };
}
