/** The part of an item's explanation that comes from fairness, limits, keys and schedules. */
import type { DemandState } from "./demand-state.ts";
import { type Item, laneOf } from "../core/item.ts";
import type { ReachedLimit } from "../items/limiter.ts";

export type LimitReason =
  | ReachedLimit
  /** A schedule has added the item, and skips its times until the item has ended or failed. */
  | { readonly code: "SCHEDULED"; readonly schedule: string; readonly skipped: number }
  /** An earlier item with the same unique key has not ended. */
  | { readonly code: "UNIQUE_KEY_BLOCKED"; readonly ticket: string }
  /** Items of a higher priority wait too, so the item's priority gets one of `oneIn` grants. */
  | { readonly code: "LOWER_PRIORITY"; readonly priority: number; readonly oneIn: number }
  /** Other fairness keys have items of the same priority, and each gets one grant in a round. */
  | { readonly code: "TAKING_TURNS"; readonly otherKeys: number };

/** @param item must be open. */
export function limitReasons(state: DemandState, item: Item, nowMs: number): LimitReason[] {
  const { store, schedules } = state;
  const { key, level } = laneOf(item);
  const reasons: LimitReason[] = item.state === "ready" ? store.limiter.reached(key, nowMs) : [];
  const first = store.ready.uniqueKeys.first(item) ?? item;
  if (first !== item) reasons.unshift({ code: "UNIQUE_KEY_BLOCKED", ticket: first.ticket });
  if (item.readyIndex >= 0 && !key.isBlocked) {
    const { priority } = item;
    const oneIn = store.ready.shareOf(priority);
    if (oneIn !== undefined) reasons.push({ code: "LOWER_PRIORITY", priority, oneIn });
    if (level.size > 1) reasons.push({ code: "TAKING_TURNS", otherKeys: level.size - 1 });
  }
  for (const { name: schedule, skipped, ticket } of schedules.statuses()) {
    if (ticket === item.ticket) reasons.push({ code: "SCHEDULED", schedule, skipped });
  }
  return reasons;
}
