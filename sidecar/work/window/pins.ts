/**
 * Fetches and pins the rows outside the window that calls and watches need. window.ts explains it.
 */
import type { ForwardedAdds } from "../replication/index.ts";
import type { LoadedRows } from "./loaded-rows.ts";
import type { Merges } from "./merges.ts";
import type { StatementSize } from "./statement-size.ts";
import { type ResultOf, type Row, rowIdOf, type Statement } from "./statements.ts";

/** The most rows that one statement fetches. */
const maxFetchedRows = 1_000;

/** The rows of a pin stay in the queue until the input `unpin`. */
export interface Pinned {
  readonly type: "pinned";
  readonly pin: number;
  /**
   * One for each of the first row ids, and for at least one. It is undefined if there is no such
   * row. The whole list is undefined if this pod is not the primary.
   */
  readonly sequences: readonly (number | undefined)[] | undefined;
}

interface Components {
  readonly rows: LoadedRows;
  readonly merges: Pick<Merges, "jobRowIdOf" | "takeAdds">;
  readonly adds: () => Pick<ForwardedAdds, "lookedUp">;
  readonly emit: (pinned: Pinned) => void;
}

export class Pins {
  readonly #components: Components;
  /** The row ids of the pins that have no reply yet, the oldest first. */
  readonly #waiting = new Map<number, readonly number[]>();
  /** The row ids that each held pin keeps in the window. */
  readonly #held = new Map<number, readonly number[]>();
  /** The watched job ids whose rows have not been read, with their row ids. */
  readonly #watched = new Map<string, number>();
  #overdueRowIds: readonly number[] = [];
  /** The pins and job ids of the running statement. */
  #fetching = { pins: new Array<number>(), ids: new Array<string>() };

  constructor(components: Components) {
    this.#components = components;
  }

  /** The pins that have no reply yet. */
  get waiting(): Iterable<number> {
    return this.#waiting.keys();
  }

  pin(pin: number, rowIds: readonly number[]): void {
    const { rows } = this.#components;
    this.#waiting.set(pin, rowIds.slice(0, maxFetchedRows));
    if (rowIds.every((rowId) => rows.isCurrent(rowId))) this.#reply(pin, new Set());
  }

  unpin(pin: number): void {
    for (const rowId of this.#held.get(pin) ?? []) this.#components.rows.countPin(rowId, -1);
    this.#held.delete(pin);
  }

  /** @returns false if the job id cannot have a row. */
  watch(jobId: string): boolean {
    const rowId = rowIdOf(jobId);
    if (rowId !== undefined) this.#watched.set(jobId, rowId);
    return rowId !== undefined;
  }

  /** A row that is past its deadline expires when it is loaded. */
  scanned({ overdueRowIds }: ResultOf<"scan">): void {
    this.#overdueRowIds = overdueRowIds;
  }

  /** @returns undefined if no row is needed. */
  plan(maxBytes: () => number, size: StatementSize): Statement<"fetch"> | undefined {
    const maxRows = size.of(maxFetchedRows);
    const addRowIds = this.#components.merges.takeAdds(size);
    const scanned = this.#overdueRowIds.length + addRowIds.length;
    if (this.#waiting.size + this.#watched.size + scanned === 0) return undefined;
    const pins: number[] = [];
    const rowIds: number[] = [];
    const ids: string[] = [];
    const watchedRowIds: number[] = [];
    for (const [pin, all] of this.#waiting) {
      const own = all.slice(0, maxRows);
      if (rowIds.length + own.length > maxRows) break;
      this.#waiting.set(pin, own);
      pins.push(pin);
      rowIds.push(...own);
    }
    rowIds.push(...this.#overdueRowIds.slice(0, maxRows));
    this.#overdueRowIds = [];
    for (const [jobId, rowId] of this.#watched) {
      if (ids.length === maxRows) break;
      ids.push(jobId);
      watchedRowIds.push(rowId);
    }
    this.#fetching = { pins, ids };
    const isAbsent = (rowId: number): boolean => !this.#components.rows.isCurrent(rowId);
    const absent = {
      rowIds: [...new Set(rowIds)].filter(isAbsent),
      watchedRowIds: watchedRowIds.filter(isAbsent),
    };
    return { name: "fetch", ...absent, addRowIds, maxBytes: size.of(maxBytes()) };
  }

  /** Call it when the rows of the result have been loaded. */
  fetched(result: readonly Row[]): void {
    const { rows, merges, adds } = this.#components;
    const leftIds = new Set<number>();
    for (const { rowId, uniqueKey, job } of result) {
      if (rows.sequenceOf(merges.jobRowIdOf(rowId)) === undefined || (uniqueKey && !job))
        leftIds.add(rowId);
    }
    for (const { rowId } of result) if (leftIds.has(merges.jobRowIdOf(rowId))) leftIds.add(rowId);
    const left = result.filter(({ rowId }) => leftIds.has(rowId));
    for (const pin of this.#fetching.pins) this.#reply(pin, leftIds);
    const states = new Map(left.map(({ jobId, state }) => [jobId, state]));
    for (const jobId of this.#fetching.ids) {
      const state = states.get(jobId);
      const isOpen = state === "ready" || state === "delayed" || state === "blocked";
      // The statement had no room for its outcome, or for the job of a merged add.
      if (state !== undefined && !isOpen) continue;
      this.#watched.delete(jobId);
      if (!isOpen) adds().lookedUp(jobId);
    }
  }

  /** @param leftIds the rows for which the statement had no room. */
  #reply(pin: number, leftIds: ReadonlySet<number>): void {
    const { rows, merges, emit } = this.#components;
    const all = this.#waiting.get(pin) ?? [];
    const end = all.findIndex((rowId) => leftIds.has(rowId));
    if (end === 0) return;
    const rowIds = (end < 0 ? all : all.slice(0, end)).map((rowId) => merges.jobRowIdOf(rowId));
    const loaded = rowIds.filter((rowId) => rows.sequenceOf(rowId) !== undefined);
    for (const rowId of loaded) rows.countPin(rowId, 1);
    this.#waiting.delete(pin);
    this.#held.set(pin, loaded);
    emit({ type: "pinned", pin, sequences: rowIds.map((rowId) => rows.sequenceOf(rowId)) });
  }
}
