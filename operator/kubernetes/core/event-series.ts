/**
 * Deduplicates and rate-limits events. An event that repeats within six minutes becomes a series
 * with a count, and each object has a rate limit for new events.
 *
 * Source: k8s.io/client-go `tools/events` (series) and `tools/record` (rate per object).
 */
import { TokenBucket } from "../../../runtime/pure/token-bucket.ts";

/** One occurrence of an event. Equal occurrences form a series. */
export interface Occurrence {
  /** The uid of the object, or its key if it has none. */
  readonly regarding: string;
  readonly type: "Normal" | "Warning";
  readonly reason: string;
  readonly action: string;
  readonly note: string;
}

/** The write that an occurrence requires, if any. */
export type EventWrite =
  /** Create an event for a new series. */
  | { readonly type: "create"; readonly series: number }
  /** Update the count and the last time of a series. */
  | { readonly type: "count"; readonly series: number; readonly count: number }
  /** The occurrence was counted, and its series is written later. */
  | { readonly type: "nothing" }
  /** The object has exceeded its rate limit. */
  | { readonly type: "dropped"; readonly why: "rate" };

interface Series {
  readonly id: number;
  readonly key: string;
  count: number;
  writtenCount: number;
  lastMs: number;
  writtenAtMs: number;
}

/** A series ends after this long without an occurrence. */
export const seriesIdleMs = 6 * 60_000;

/** The minimum time between two updates of a series. */
export const seriesWriteMs = 60_000;

/** The limit of remembered series, and of objects. The oldest is evicted first. */
export const maxSeries = 4_096;

/** client-go's rate limit for one object: a burst of 25, then one in five minutes. */
const objectRate = { burst: 25, perSecond: 1 / 300 };

/** Decides which events are written. */
export class EventSeries {
  readonly #series = new Map<string, Series>();
  readonly #objects = new Map<string, TokenBucket>();
  #lastId = 0;

  record(occurrence: Occurrence, nowMs: number): EventWrite {
    const { regarding, type, reason, action, note } = occurrence;
    const key = [regarding, type, reason, action, note].join("\n");
    const known = this.#series.get(key);
    if (known !== undefined && nowMs - known.lastMs < seriesIdleMs) {
      return this.#repeat(known, nowMs);
    }
    if (!this.#bucketOf(regarding).take(nowMs).ok) return { type: "dropped", why: "rate" };
    this.#lastId += 1;
    const id = this.#lastId;
    this.#series.delete(key);
    this.#series.set(key, {
      id,
      key,
      count: 1,
      writtenCount: 1,
      lastMs: nowMs,
      writtenAtMs: nowMs,
    });
    evictOldest(this.#series);
    return { type: "create", series: id };
  }

  /** When the next unwritten count is due. Infinity if there is none. */
  nextDeadlineMs(): number {
    let nextMs = Infinity;
    for (const { count, writtenCount, writtenAtMs } of this.#series.values()) {
      if (count > writtenCount) nextMs = Math.min(nextMs, writtenAtMs + seriesWriteMs);
    }
    return nextMs;
  }

  /** Returns the counts that are due, and forgets the series that have ended. */
  advance(nowMs: number): EventWrite[] {
    const writes: EventWrite[] = [];
    for (const [key, series] of this.#series) {
      if (series.count > series.writtenCount) {
        if (nowMs >= series.writtenAtMs + seriesWriteMs) writes.push(this.#write(series, nowMs));
      } else if (nowMs - series.lastMs >= seriesIdleMs) {
        this.#series.delete(key);
      }
    }
    return writes;
  }

  #repeat(series: Series, nowMs: number): EventWrite {
    series.count += 1;
    series.lastMs = nowMs;
    // The second occurrence is written at once, because it turns the event into a series.
    const second = series.count === 2;
    if (!second && nowMs < series.writtenAtMs + seriesWriteMs) return { type: "nothing" };
    return this.#write(series, nowMs);
  }

  #write(series: Series, nowMs: number): EventWrite {
    series.writtenCount = series.count;
    series.writtenAtMs = nowMs;
    return { type: "count", series: series.id, count: series.count };
  }

  #bucketOf(regarding: string): TokenBucket {
    const known = this.#objects.get(regarding);
    const bucket = known ?? new TokenBucket(objectRate);
    // Reinsert it, so that the Map's first entry is the least recently used.
    this.#objects.delete(regarding);
    this.#objects.set(regarding, bucket);
    evictOldest(this.#objects);
    return bucket;
  }
}

function evictOldest(map: Map<string, unknown>): void {
  if (map.size <= maxSeries) return;
  const oldest = map.keys().next();
  if (oldest.done !== true) map.delete(oldest.value);
}
