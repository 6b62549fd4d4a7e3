/** Decides which lanes are scanned and loaded next. window.ts explains it. */
import type { Paging } from "../queue/paging.ts";
import { levelNumbers } from "./level-numbers.ts";
import { type KnownLane, Level, type LevelView } from "./level.ts";
import type { LeftLane } from "./loaded-rows.ts";
import {
  type Lane,
  type LaneName,
  type Mark,
  maxFreedLanes,
  type ResultOf,
  type Row,
  type Statement,
} from "./statements.ts";

/** The lanes of one priority share this many jobs, or fewer if they are large. */
const levelJobs = 1_000;

type View = LevelView & Pick<Paging, "jobsOf" | "lacksBytes">;
type Wanted = Statement<"load">["lanes"];
type ScanPlan = Pick<Statement<"scan">, "cursors" | "news">;

/** The lanes that the scans have found. */
export class Lanes {
  readonly #view: View;
  readonly #maxJobs: () => number;
  readonly #levels: ReadonlyMap<number, Level>;
  #mark: Mark | undefined;
  /** The mean size of a request in the last load. */
  #jobBytes = 0;
  #loads = 0;
  /** The lanes as they were when the last load was planned. A scan replaces those that it finds. */
  #planned = new Set<KnownLane>();

  /** @param maxJobs the number of jobs for which the window has room. */
  constructor(view: View, maxJobs = () => Infinity) {
    this.#view = view;
    this.#maxJobs = maxJobs;
    this.#levels = new Map(levelNumbers.map((it) => [it, new Level(it, view)]));
  }

  /** Whether a priority with many lanes has room for their next page. */
  get wantsPage(): boolean {
    for (const level of this.#levels.values()) if (level.wantsPage) return true;
    return false;
  }

  planScan(nowMs: number): ScanPlan {
    const levels = [...this.#levels.values()];
    const cursors = levels.flatMap((it) => it.nextCursor(this.#mark?.rowId ?? 0, nowMs) ?? []);
    if (!levels.some(({ wantsNews }) => wantsNews)) return { cursors };
    const lanes = levels.flatMap((it) =>
      it.takeNamed(nowMs).map((key) => ({ priority: it.priority, key })),
    );
    return { cursors, news: { since: this.#mark, lanes } };
  }

  /** @param result is undefined if the scan has failed. */
  scanned(
    { cursors, maxLanes, news }: ScanPlan & Pick<Statement<"scan">, "maxLanes">,
    result: Pick<ResultOf<"scan">, "lanes" | "news"> | undefined,
  ): void {
    this.#mark = result?.news?.mark;
    if (result === undefined) return this.#doubt();
    const pages = Map.groupBy(result.lanes, ({ priority }) => priority);
    const hasNews = news?.since !== undefined;
    for (const { priority } of cursors) {
      this.#levels.get(priority)?.turnPage(pages.get(priority) ?? [], maxLanes, hasNews);
    }
    for (const lane of result.news?.lanes ?? []) this.#levels.get(lane.priority)?.found(lane);
  }

  /** Notes rows that have become ready, so that they need not wait for a scan. */
  freed(lanes: readonly Lane[]): void {
    for (const lane of lanes) this.#levels.get(lane.priority)?.found(lane);
    if (lanes.length >= maxFreedLanes) this.#doubt();
  }

  /** A ready job has left the window. With `fromUs`, it can be loaded without a scan. */
  left({ priority, key, fromUs }: LeftLane): void {
    const level = this.#levels.get(priority);
    level?.name(key);
    // A lane that the scans may have missed could have earlier rows, which this one would pass.
    const isKnown = level?.isComplete === true || level?.lanes.has(key) === true;
    if (fromUs !== undefined && isKnown) level.found({ priority, key, fromUs });
  }

  /** Forgets where the lanes begin, because jobs before those times were dropped. */
  clear(): void {
    for (const level of this.#levels.values()) {
      for (const key of level.lanes.keys()) level.name(key);
      level.lanes.clear();
      level.isComplete = false;
    }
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
    this.#planned = new Set();
    for (const level of this.#levels.values()) {
      const { priority, rank, lanes, cursor } = level;
      level.isNew = false;
      // A full window still takes a job of a priority that has none, or an urgent one would wait.
      if (lanes.size === 0 || (bytes.used >= bytes.max && view.lanesOf(rank) > 0)) continue;
      const share = this.shareOf(priority, bytes.max);
      // A key with a rate limit is blocked at most moments, and must have jobs when it is not.
      const hasSpare = cursor === undefined && bytes.used < bytes.max / 2;
      const blockedShare = hasSpare ? this.#share(lanes.size, bytes.max) : 0;
      for (const lane of lanes.values()) {
        if (!lane.isWanted || view.lacksBytes(lane.key)) continue;
        const own = view.isBlocked(lane.key) ? blockedShare : share;
        const jobs = view.jobsOf(rank, lane.key);
        if (own === 0 || jobs > own / 2) continue;
        wanted.push({ ...lane, count: own - jobs });
        this.#planned.add(lane);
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
      lane.isWanted = lane.hasMore && (level.knowsAll || !isServed);
      // A scan or a write may have found an earlier row meanwhile. The news name a row only once.
      const isNews = level.wantsNews && !this.#planned.has(lane);
      if (isNews || lane.fromUs < asked.fromUs) lane.isWanted = lane.hasMore = true;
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

  #doubt(): void {
    for (const level of this.#levels.values()) level.doubt();
  }
}

function nameOf({ priority, key }: LaneName): string {
  return `${String(priority)} ${key}`;
}
