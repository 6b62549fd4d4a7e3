/**
 * Dead jobs are the only copies of their requests, so none is deleted before its age. They count in
 * the room of their queue and tenant like open jobs (queue-full.ts), and so a redrive needs no
 * room. If the manifest sets `deadLetter.maxJobs`, they are evicted beyond that, and count only in
 * the pod's memory.
 *
 * Some adds need no free room: one that waits for it, the run after a dead one, and the page of an
 * empty level. These still stop where dead jobs alone leave none, because no worker will make any.
 */
import { TenantUsage, usedShareOf } from "../../../runtime/pure/tenant-room.ts";
import type { DemandReport } from "../../reports/demand-report.ts";
import { chargeOf, exemptLimits, type Growth } from "../core/memory-charge.ts";
import { leastOutcomeShare } from "../jobs/memory-pressure.ts";
import { fullRetryMs, type WorkRefusal } from "../core/refusal.ts";
import type { DemandState } from "./demand-state.ts";

const noUsage = new TenantUsage();

export const oneJob: Growth = { jobs: 1, bytes: 0 };

/** The advice for status after a `deadRefusal`. */
export const fullOfDeadAdvice = "Dead jobs fill the room. Redrive or discard them";

/** The dead jobs that count against `queue.maxJobs` and `queue.maxBytes`. */
export function deadInRoom({ store, options }: DemandState): TenantUsage {
  return options.deadLetter.maxJobs === undefined ? store.dead.usage : noUsage;
}

/** The sentence with which a refusal for lack of room begins its advice, if dead jobs take some. */
export function deadAdvice(count: number): string {
  if (count === 0) return "";
  return `Dead jobs take room too, and there are ${String(count)}: redrive or discard them. `;
}

/**
 * @param ownGrowth the tenant's part of the growth.
 * @returns why a tenant's jobs would not even fit if all open jobs had ended, if so.
 */
export function deadRefusal(
  state: DemandState,
  tenant: string | undefined,
  growth: Growth,
  ownGrowth = growth,
): WorkRefusal | undefined {
  const { usage } = state.store.dead;
  if (usage.jobs === 0 || (growth.jobs === 0 && growth.bytes <= 0)) return undefined;
  if (shareAfter(state, tenant, growth, ownGrowth) <= 1) return undefined;
  const { maxJobs, maxBytes } = state.options.queue;
  const own = usage.partOf(tenant);
  const detail =
    `The queue has ${String(usage.jobs)} dead jobs of ${String(usage.bytes)} bytes` +
    (own === undefined ? ". " : `, and ${String(own.jobs)} of them are this tenant's. `) +
    `They leave too little of queue.maxJobs (${String(maxJobs)}), queue.maxBytes ` +
    `(${String(maxBytes)}) or the memory, and none is deleted before deadLetter.maxAge. ` +
    "Redrive or discard them.";
  return { code: "QUEUE_FULL", detail, value: usage.jobs, retryAfterMs: fullRetryMs };
}

/** A schedule is charged for its run too. */
export function withRuns({ jobs, bytes }: Growth): Growth {
  return { jobs: 2 * jobs, bytes: 2 * bytes };
}

/**
 * The same for the run after a dead one. No worker frees the room of schedules either, so they
 * count, unless they alone exceed it. They were then stored under other limits, and must go on.
 */
export function deadRefusalOfRun(
  state: DemandState,
  tenant: string | undefined,
): WorkRefusal | undefined {
  const { schedules } = state.store.ready.uniqueKeys;
  const { maxJobs, maxBytes } = state.options.queue;
  const all = withRuns(schedules);
  const own = withRuns(schedules.partOf(tenant) ?? { jobs: 0, bytes: 0 });
  const share = Math.max(
    usedShareOf(all.jobs, own.jobs, maxJobs),
    usedShareOf(all.bytes, own.bytes, maxBytes),
  );
  return share > 1 ? deadRefusal(state, tenant, oneJob) : deadRefusal(state, tenant, all, own);
}

export function deadRoomOf(state: DemandState): DemandReport["deadRoom"] {
  const { usage, largestTenants } = state.store.dead;
  if (usage.jobs === 0) return undefined;
  const usedShare = Math.max(...largestTenants.map((it) => shareAfter(state, it, oneJob)));
  return { count: usage.jobs, usedShare };
}

/** The part of a tenant's room that the dead jobs and this growth would take. */
function shareAfter(
  state: DemandState,
  tenant: string | undefined,
  growth: Growth,
  ownGrowth = growth,
): number {
  const { queue } = state.options;
  const inRoom = deadInRoom(state);
  const own = inRoom.partOf(tenant);
  const shareOf = (part: keyof Growth, limit: number): number =>
    usedShareOf(inRoom[part] + growth[part], own ? own[part] + ownGrowth[part] : 0, limit);
  const ofLimits = Math.max(shareOf("jobs", queue.maxJobs), shareOf("bytes", queue.maxBytes));
  return Math.max(inRoom.jobs === 0 ? 0 : ofLimits, memoryShareOf(state, tenant));
}

function memoryShareOf({ store, memories }: DemandState, tenant: string | undefined): number {
  const { usage, heapBytes, payloadBytes } = store.dead;
  if (usage.jobs < exemptLimits.maxJobs && usage.bytes < exemptLimits.maxBytes) return 0;
  const own = tenant === undefined ? undefined : store.dead.chargeOf(tenant);
  const charge = chargeOf(heapBytes, payloadBytes);
  const keys = chargeOf(store.retainedKeys.heapBytes, store.retainedKeys.payloadBytes);
  const shares = memories.flatMap(({ limit }) =>
    (["heapBytes", "totalBytes"] as const).map((part) => {
      const roomBytes = (1 - leastOutcomeShare) * limit[part] - keys[part];
      return usedShareOf(charge[part], own?.[part] ?? 0, roomBytes);
    }),
  );
  return Math.max(0, ...shares);
}
