import type { SetWays } from "./set-ways.ts";
import type { Slots } from "./slots.ts";
import { stampMs } from "../../../runtime/pure/stamp.ts";
import { ways } from "./table-limits.ts";

/** The upper bounds of the age buckets, in ms. */
const ages = { minute: 60_000, tenMinutes: 600_000, hour: 3_600_000, day: 86_400_000 } as const;

/**
 * Statistics for people. They are collected without locks, so concurrent writes may be miscounted.
 */
export interface TableStats {
  /** Live entries. */
  readonly entries: number;
  /** Entries that have expired or were revoked by tag, but have not been freed yet. */
  readonly over: number;
  /** Deleted and revoked ids. */
  readonly tombstones: number;
  /** A histogram of the time since each live entry was written. It is not cumulative. */
  readonly byAge: Readonly<Record<keyof typeof ages | "older", number>>;
}

interface StatsParts {
  readonly slots: Slots;
  readonly setWays: SetWays;
  /** Whether a slot has a cache entry that has neither expired nor been dropped. */
  readonly isCurrent: (at: number) => boolean;
}

/** Scans every slot in use. */
export function collectStats(
  { slots, setWays, isCurrent }: StatsParts,
  sets: number,
  nowMs: number,
): TableStats {
  const found = { entries: 0, over: 0, tombstones: 0 };
  const byAge = { minute: 0, tenMinutes: 0, hour: 0, day: 0, older: 0 };
  for (let set = 0; set < sets; set += 1) {
    for (let way = 0; way < ways; way += 1) {
      if (!setWays.isFilled(set, way)) continue;
      const at = slots.at(set, way);
      if (!slots.isAlive(at, nowMs) && !isCurrent(at)) {
        found[slots.isTombstone(at) ? "tombstones" : "over"] += 1;
        continue;
      }
      found.entries += 1;
      byAge[ageBucketOf(nowMs - stampMs(slots.versionOf(at)))] += 1;
    }
  }
  return { ...found, byAge };
}

function ageBucketOf(ageMs: number): keyof TableStats["byAge"] {
  if (ageMs < ages.minute) return "minute";
  if (ageMs < ages.tenMinutes) return "tenMinutes";
  if (ageMs < ages.hour) return "hour";
  return ageMs < ages.day ? "day" : "older";
}
