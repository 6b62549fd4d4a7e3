/**
 * Decides whether a queue has room for another idempotency key (../jobs/keys/retained-keys.ts).
 *
 * The keys of all Demands of a pod may take five twelfths of its memory for queues. The Demands
 * share that as tenants share a queue (runtime/pure/tenant-room.ts), and the tenants of a Demand
 * share its part in the same way. So a lone tenant of a default sidecar holds just over a million.
 */
import { formatDurationMs } from "../../../runtime/pure/duration-format.ts";
import {
  exceedsRoom,
  loneTenantShare,
  tenantRoomRule,
  usedShareOf,
} from "../../../runtime/pure/tenant-room.ts";
import type { DemandReport } from "../../reports/demand-report.ts";
import type { WorkRefusal } from "../core/refusal.ts";
import { bytesPerKey } from "../jobs/keys/retained-keys.ts";
import type { DemandState } from "./demand-state.ts";

const memoryShare = 5 / 12;

/** A Demand may always have `least` keys. Where the memory is unknown, it may have `otherwise`. */
const roomLimits = { least: 1_000, otherwise: 1_150_000 } as const;

/** Room comes only as fast as keys expire, so a quick retry would be in vain. */
const retryAfterMs = 60_000;

/** @returns why a new key of this tenant finds no room, if it does not. */
export function keyRefusal(
  state: DemandState,
  tenant: string | undefined,
): WorkRefusal | undefined {
  const { retainedKeys } = state.store;
  const { size } = retainedKeys;
  const room = roomOf(state);
  const own = tenant === undefined ? 0 : retainedKeys.countOf(tenant);
  const isFull = size >= room;
  if (!isFull && (own === 0 || !exceedsRoom(own + 1, room - size - 1))) return undefined;
  const maxAge = formatDurationMs(state.options.retention.keys.maxAgeMs);
  const detail =
    `The queue has ${String(size)} of ${String(room)} idempotency keys` +
    (isFull ? ". " : `, and this tenant has ${String(own)} of them. ${tenantRoomRule}. `) +
    `No key is deleted before its age of ${maxAge}, so a new one is refused. Lower ` +
    "retention.keys.maxAge of the Demand, raise the annotation spillway.dev/memory-limit, or use " +
    "`store: Postgres`.";
  return { code: "QUEUE_FULL", detail, bound: room, value: isFull ? size : own, retryAfterMs };
}

export function keyRoomOf(state: DemandState): DemandReport["keyRoom"] {
  const { size: count, largestCount } = state.store.retainedKeys;
  if (count === 0) return undefined;
  return {
    count,
    usedShare: usedShareOf(count + 1, largestCount && largestCount + 1, roomOf(state)),
  };
}

/** The most keys that the Demand may have. */
function roomOf({ memories }: DemandState): number {
  let room = memories.length === 0 ? roomLimits.otherwise : Infinity;
  for (const { limit, others } of memories) {
    const bytes = loneTenantShare * (memoryShare * limit.totalBytes - others.keyBytes);
    room = Math.min(room, Math.floor(bytes / bytesPerKey));
  }
  return Math.max(room, roomLimits.least);
}
