/** The part of an item's explanation that comes from fairness, limits, keys and schedules. */
import type { DemandState } from "./demand-state.ts";
import { type Item, laneOf } from "./item.ts";

export type LimitReason =
  /** Other fairness keys have items of the same priority, and each gets one grant in a round. */
  { readonly code: "TAKING_TURNS"; readonly otherKeys: number };

/** @param item must be open. */
export function limitReasons(_state: DemandState, item: Item): LimitReason[] {
  const otherKeys = laneOf(item).level.size - 1;
  return item.readyIndex >= 0 && otherKeys > 0 ? [{ code: "TAKING_TURNS", otherKeys }] : [];
}
