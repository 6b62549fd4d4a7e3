/**
 * The lanes of one priority, as far as the scans have found them. window.ts explains pages and
 * rounds.
 *
 * **Held lanes.** Pages would have to cross the lanes of all tenants that are paused or at a limit,
 * again and again. So a level with several pages remembers those lanes, and asks for *news*: the
 * lanes of rows that were added or woken, of jobs that have left the window, and of tenants that
 * are free again. After a whole round in which it has had a place for every free lane, it *knows
 * all* its lanes. It then turns only a page a second, or more while many rows are added, because
 * the news may miss a row that commits very late. If a lane finds no place, the rounds go on.
 */
import { rankOf } from "../core/add-options.ts";
import type { Paging } from "../queue/paging.ts";
import { optionsOfLevel } from "./level-numbers.ts";
import { type Cursor, type Lane, pageLanes, type ScannedLane } from "./statements.ts";

/** A level that knows all turns a page after `idleMs`, or after `busyMs` and as many new rows. */
const pagePause = { idleMs: 1_000, busyMs: 250, rows: 50 } as const;

/** How often it looks whether the tenants of held lanes are free. */
const heldCheckMs = 100;

export type LevelView = Pick<Paging, "isBlocked" | "lanesOf">;

export interface KnownLane extends Lane {
  /** No row that is not loaded is known to be earlier. */
  fromUs: number;
  /** It is loaded when it is down to half its share. */
  isWanted: boolean;
  /** Its last load has not reached its end. */
  hasMore: boolean;
  /** The number of the last load that has brought a row of it. */
  servedIn: number;
}

export class Level {
  /** Its number in statements, and its rank in the engine. See level-numbers.ts. */
  readonly priority: number;
  readonly rank: number;
  lanes = new Map<string, KnownLane>();
  /** The last key of the last page. Undefined if that page had all lanes. */
  cursor: string | undefined;
  /** It has every lane that had a ready row at the last scan. */
  isComplete = false;
  /** No load has been planned since its last page came. */
  isNew = false;
  /** Its last page has brought rows, or had no free lane, so the next need not wait for a poll. */
  hasProgress = false;
  readonly #view: LevelView;
  /** When its round began, and how many lanes of the round have become ready since. */
  #round = { fromUs: Infinity, newLanes: 0 };
  /** The keys of the held lanes, and of those that the next scan must look up. */
  readonly #held = new Set<string>();
  readonly #named = new Set<string>();
  /** The rounds that have begun since it may last have missed a lane. */
  #rounds = 0;
  #maxLanes = pageLanes;
  #paged = { atMs: -Infinity, rowId: 0 };
  #heldCheckedAtMs = -Infinity;

  constructor(priority: number, view: LevelView) {
    this.priority = priority;
    this.rank = rankOf(optionsOfLevel(priority));
    this.#view = view;
  }

  get wantsNews(): boolean {
    return this.#held.size > 0 || this.#rounds > 0;
  }

  get knowsAll(): boolean {
    return this.cursor === undefined || this.#rounds >= 2;
  }

  get wantsPage(): boolean {
    return !this.knowsAll && this.hasProgress && this.#hasRoom;
  }

  get #hasRoom(): boolean {
    return !this.isNew && this.#view.lanesOf(this.rank) < pageLanes;
  }

  /**
   * @param rowId the last one that the news have read.
   * @returns undefined if the scan at this time turns no page.
   */
  nextCursor(rowId: number, nowMs: number): Cursor | undefined {
    const { priority, cursor: key } = this;
    if (key === undefined) return { priority };
    const isBusy = rowId - this.#paged.rowId >= pagePause.rows;
    const pauseMs = !this.knowsAll ? 0 : isBusy ? pagePause.busyMs : pagePause.idleMs;
    if (!this.#hasRoom || nowMs < this.#paged.atMs + pauseMs) return undefined;
    this.#paged = { atMs: nowMs, rowId };
    const { newLanes, fromUs } = this.#round;
    return { priority, key, ...(newLanes >= pageLanes && { untilUs: fromUs }) };
  }

  /** The keys that the scan at this time must look up. */
  takeNamed(nowMs: number): string[] {
    if (this.knowsAll && nowMs >= this.#heldCheckedAtMs + heldCheckMs) {
      this.#heldCheckedAtMs = nowMs;
      for (const key of this.#held) {
        if (this.#view.isBlocked(key)) continue;
        this.name(key);
        this.#held.delete(key);
      }
    }
    const keys = [...this.#named];
    this.#named.clear();
    return keys;
  }

  /** The lane may have a ready row that is not loaded. */
  name(key: string): void {
    if (!this.wantsNews) return;
    if (this.#view.isBlocked(key)) this.#held.add(key);
    else if (this.#named.size < pageLanes) this.#named.add(key);
    else this.doubt();
  }

  /** It may have missed a lane. */
  doubt(): void {
    this.#rounds = 0;
  }

  /** Notes a ready row that no page has brought. */
  found(lane: Lane): void {
    const { key } = lane;
    const known = this.lanes.get(key);
    if (known === undefined && this.cursor !== undefined) {
      if (this.wantsNews && this.#view.isBlocked(key)) return void this.#held.add(key);
      if (!this.#makePlace()) return this.doubt();
    }
    const fromUs = Math.min(lane.fromUs, known?.fromUs ?? Infinity);
    this.lanes.set(key, wantedLane({ ...lane, fromUs }, known));
  }

  /** @param hasNews whether the scan has brought the news since the one before. */
  turnPage(page: readonly ScannedLane[], maxLanes: number, hasNews: boolean): void {
    for (const { fromUs, roundUs } of page) {
      if (roundUs !== undefined) this.#round = { fromUs: roundUs, newLanes: 0 };
      else if (fromUs > this.#round.fromUs) this.#round.newLanes += 1;
    }
    const earlier = this.lanes;
    this.lanes = new Map();
    this.cursor = page.length < maxLanes ? undefined : page.at(-1)?.key;
    this.isComplete = this.cursor === undefined;
    this.#maxLanes = maxLanes;
    this.isNew = true;
    if (this.cursor === undefined) this.#held.clear();
    if (!hasNews || this.#held.size === 0) this.doubt();
    else if (page.some(({ roundUs }) => roundUs !== undefined)) this.#rounds += 1;
    for (const lane of page) this.#keep(lane, earlier.get(lane.key));
    this.hasProgress = this.lanes.size === 0;
    if (this.cursor === undefined) return;
    // Free lanes of earlier pages take the places of held ones, or they would get only one share in
    // each round.
    for (const lane of earlier.values()) {
      if (lane.hasMore && !this.lanes.has(lane.key)) this.#keep(lane, lane);
    }
  }

  #keep(lane: Lane, known: KnownLane | undefined): void {
    if (this.cursor !== undefined && this.#view.isBlocked(lane.key)) this.#held.add(lane.key);
    else if (this.lanes.size >= this.#maxLanes) this.doubt();
    else this.lanes.set(lane.key, wantedLane(lane, known));
  }

  /** Among many free lanes, each waits for its page, or new ones would keep the others out. */
  #makePlace(): boolean {
    const isCrowded = !this.wantsNews || this.#view.lanesOf(this.rank) >= pageLanes / 2;
    if (!this.knowsAll && isCrowded) return false;
    if (this.lanes.size < this.#maxLanes) return true;
    for (const { key, hasMore } of this.lanes.values()) if (!hasMore) this.lanes.delete(key);
    return this.lanes.size < this.#maxLanes;
  }
}

function wantedLane({ priority, key, fromUs }: Lane, known: KnownLane | undefined): KnownLane {
  return { priority, key, fromUs, isWanted: true, hasMore: true, servedIn: known?.servedIn ?? 0 };
}
