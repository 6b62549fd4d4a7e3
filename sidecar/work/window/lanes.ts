/** Decides which lanes are scanned and loaded next. window.ts explains it. */
import type { Paging } from "../queue/paging.ts";
import {
  type Lane,
  type LaneName,
  pageLanes,
  type Row,
  type Statement,
  type ScannedLane,
} from "./statements.ts";

/** The lanes of one priority share this many jobs, or fewer if they are large. */
const levelJobs = 1_000;

const priorities = [9, 8, 7, 6, 5, 4, 3, 2, 1, 0];

type View = Pick<Paging, "isBlocked" | "jobsOf" | "lanesOf">;
type Wanted = Statement<"load">["lanes"];

interface KnownLane extends Lane {
  /** No row that is not loaded is known to be earlier. */
  fromUs: number;
  /** It is loaded when it is down to half its share. */
  isWanted: boolean;
  /** Its last load has not reached its end. */
  hasMore: boolean;
  /** The number of the last load that has brought a row of it. */
  servedIn: number;
}

class Level {
  readonly priority: number;
  lanes = new Map<string, KnownLane>();
  /** The last key of the last page. Undefined if that page had all lanes. */
  cursor: string | undefined;
  /** When its round began, and how many lanes of the round have become ready since. */
  round = { fromUs: Infinity, newLanes: 0 };
  /** No load has been planned since its last page came. */
  isNew = false;
  /** Its last page has brought rows, so the next one need not wait for a poll. */
  hasProgress = false;

  constructor(priority: number) {
    this.priority = priority;
  }
}

/** The lanes that the scans have found. */
export class Lanes {
  readonly #view: View;
  readonly #maxJobs: () => number;
  readonly #levels = new Map(priorities.map((it) => [it, new Level(it)]));
  /** The mean size of a request in the last load. */
  #jobBytes = 0;
  #loads = 0;

  /** @param maxJobs the number of jobs for which the window has room. */
  constructor(view: View, maxJobs = () => Infinity) {
    this.#view = view;
    this.#maxJobs = maxJobs;
  }

  /** Whether a priority with many lanes has room for their next page. */
  get wantsPage(): boolean {
    for (const level of this.#levels.values()) {
      if (level.cursor !== undefined && level.hasProgress && this.#hasRoom(level)) return true;
    }
    return false;
  }

  /** The cursors of the next scan. */
  cursors(): Statement<"scan">["cursors"] {
    const levels = [...this.#levels.values()].filter((it) => this.#hasRoom(it));
    return levels.map(({ priority, cursor, round }) => ({
      priority,
      ...(cursor !== undefined && { key: cursor }),
      ...(cursor !== undefined && round.newLanes >= pageLanes && { untilUs: round.fromUs }),
    }));
  }

  scanned(
    { cursors, maxLanes }: Pick<Statement<"scan">, "cursors" | "maxLanes">,
    lanes: readonly ScannedLane[],
  ): void {
    const pages = Map.groupBy(lanes, ({ priority }) => priority);
    for (const { priority } of cursors) {
      const level = this.#levels.get(priority);
      if (level !== undefined) this.#turnPage(level, pages.get(priority) ?? [], maxLanes);
    }
  }

  /** Notes rows that have become ready, so that they need not wait for a scan. */
  freed(lanes: readonly Lane[]): void {
    for (const lane of lanes) {
      const level = this.#levels.get(lane.priority);
      const known = level?.lanes.get(lane.key);
      // Among many lanes, each waits for its page.
      if (level === undefined || (level.cursor !== undefined && known === undefined)) continue;
      const fromUs = Math.min(lane.fromUs, known?.fromUs ?? Infinity);
      level.lanes.set(lane.key, wantedLane({ ...lane, fromUs }, known));
    }
  }

  /** Forgets the lanes until the next scan, because jobs before their hints were dropped. */
  clear(): void {
    for (const level of this.#levels.values()) level.lanes.clear();
  }

  /** The share of each lane of a priority whose key is not blocked. */
  shareOf(priority: number, maxBytes: number): number {
    const lanes = [...(this.#levels.get(priority)?.lanes.keys() ?? [])];
    return this.#share(lanes.filter((key) => !this.#view.isBlocked(key)).length, maxBytes);
  }

  /** @returns the lanes to load. A load may be cut short, so the longest waiting are first. */
  plan(bytes: { readonly used: number; readonly max: number }): Wanted {
    const view = this.#view;
    const wanted: (KnownLane & { readonly count: number })[] = [];
    for (const level of this.#levels.values()) {
      const { priority, lanes, cursor } = level;
      level.isNew = false;
      // A full window still takes a job of a priority that has none, or an urgent one would wait.
      if (lanes.size === 0 || (bytes.used >= bytes.max && view.lanesOf(priority) > 0)) continue;
      const share = this.shareOf(priority, bytes.max);
      // A key with a rate limit is blocked at most moments, and must have jobs when it is not.
      const hasSpare = cursor === undefined && bytes.used < bytes.max / 2;
      const blockedShare = hasSpare ? this.#share(lanes.size, bytes.max) : 0;
      for (const lane of lanes.values()) {
        if (!lane.isWanted) continue;
        const own = view.isBlocked(lane.key) ? blockedShare : share;
        const jobs = view.jobsOf(priority, lane.key);
        if (own > 0 && jobs <= own / 2) wanted.push({ ...lane, count: own - jobs });
      }
    }
    return wanted.sort((one, other) => one.servedIn - other.servedIn);
  }

  loaded(wanted: Wanted, rows: readonly Row[]): void {
    this.#loads += 1;
    const byLane = Map.groupBy(rows, nameOf);
    for (const { count, ...asked } of wanted) {
      const level = this.#levels.get(asked.priority);
      const lane = level?.lanes.get(asked.key);
      if (level === undefined || lane === undefined) continue;
      const own = byLane.get(nameOf(asked)) ?? [];
      const cut = own.find(({ state, job }) => state === "ready" && job === undefined);
      const isServed = own.some((it) => it.job !== undefined);
      lane.hasMore = own.length === count || cut !== undefined;
      // Among many lanes, each gets one share in a round.
      lane.isWanted = lane.hasMore && (level.cursor === undefined || !isServed);
      // A scan or a write may have found an earlier row meanwhile.
      if (lane.fromUs < asked.fromUs) lane.isWanted = true;
      else lane.fromUs = (cut ?? own.at(-1) ?? lane).fromUs;
      if (isServed) lane.servedIn = this.#loads;
      level.hasProgress ||= own.length > 0;
    }
    const sizes = rows.flatMap(({ job }) => job?.record.request.length ?? []);
    if (sizes.length > 0) this.#jobBytes = sizes.reduce((sum, it) => sum + it) / sizes.length;
  }

  #share(lanes: number, maxBytes: number): number {
    const fitting = Math.min(this.#maxJobs(), maxBytes / Math.max(1, this.#jobBytes));
    const jobs = Math.min(levelJobs, fitting / 2);
    return Math.max(1, Math.floor(jobs / Math.max(1, lanes)));
  }

  #hasRoom({ priority, cursor, isNew }: Level): boolean {
    return cursor === undefined || (!isNew && this.#view.lanesOf(priority) < pageLanes);
  }

  #turnPage(level: Level, page: readonly ScannedLane[], maxLanes: number): void {
    for (const { fromUs, roundUs } of page) {
      if (roundUs !== undefined) level.round = { fromUs: roundUs, newLanes: 0 };
      else if (fromUs > level.round.fromUs) level.round.newLanes += 1;
    }
    const earlier = level.lanes;
    level.lanes = new Map(page.map((it) => [it.key, wantedLane(it, earlier.get(it.key))]));
    level.cursor = page.length < maxLanes ? undefined : page.at(-1)?.key;
    level.isNew = true;
    level.hasProgress = false;
    if (level.cursor === undefined) return;
    // Free lanes of earlier pages take the places of blocked keys, or a free key would get only one
    // share in each round.
    let places = page.filter(({ key }) => this.#view.isBlocked(key)).length;
    for (const lane of earlier.values()) {
      if (places === 0) break;
      if (!lane.hasMore || level.lanes.has(lane.key) || this.#view.isBlocked(lane.key)) continue;
      level.lanes.set(lane.key, wantedLane(lane, lane));
      places -= 1;
    }
  }
}

function wantedLane({ priority, key, fromUs }: Lane, known: KnownLane | undefined): KnownLane {
  return { priority, key, fromUs, isWanted: true, hasMore: true, servedIn: known?.servedIn ?? 0 };
}

function nameOf({ priority, key }: LaneName): string {
  return `${String(priority)}${key}`;
}
