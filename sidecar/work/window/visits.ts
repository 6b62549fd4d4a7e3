/** The calls and watches that need rows which the window does not have. window.ts explains it. */
import type { ForwardedAdds } from "../replication/index.ts";
import type { LoadedRows } from "./loaded-rows.ts";
import type { Merges } from "./merges.ts";
import type { StatementSize } from "./statement-size.ts";
import { type ResultOf, type Row, rowIdOf, type Statement } from "./table.ts";

/** The most rows that one statement fetches. */
const maxFetchedRows = 1_000;

/** The rows of a visit are in the queue until the input `leave`. */
export interface Visited {
  readonly type: "visited";
  readonly visit: number;
  /**
   * One for each of the first ids, and for at least one. It is undefined if there is no such row.
   * The whole list is undefined if this pod is not the primary.
   */
  readonly sequences: readonly (number | undefined)[] | undefined;
}

interface Components {
  readonly rows: LoadedRows;
  readonly merges: Pick<Merges, "jobIdOf">;
  readonly adds: () => Pick<ForwardedAdds, "lookedUp">;
  readonly emit: (visited: Visited) => void;
}

export class Visits {
  readonly #components: Components;
  /** The ids of the visits that have no reply yet, the oldest first. */
  readonly #waiting = new Map<number, readonly number[]>();
  /** The ids that each running visit keeps in the window. */
  readonly #running = new Map<number, readonly number[]>();
  /** The watched tickets whose rows have not been read, with their ids. */
  readonly #watched = new Map<string, number>();
  #overdueIds: readonly number[] = [];
  #addIds: readonly number[] = [];
  /** The visits and tickets of the running statement. */
  #fetching = { visits: new Array<number>(), tickets: new Array<string>() };

  constructor(components: Components) {
    this.#components = components;
  }

  /** The visits that have no reply yet. */
  get waiting(): Iterable<number> {
    return this.#waiting.keys();
  }

  visit(visit: number, ids: readonly number[]): void {
    const { rows } = this.#components;
    this.#waiting.set(visit, ids.slice(0, maxFetchedRows));
    if (ids.every((id) => rows.isCurrent(id))) this.#reply(visit, new Set());
  }

  leave(visit: number): void {
    for (const id of this.#running.get(visit) ?? []) this.#components.rows.countVisitor(id, -1);
    this.#running.delete(visit);
  }

  /** @returns false if the ticket cannot have a row. */
  watch(ticket: string): boolean {
    const id = rowIdOf(ticket);
    if (id !== undefined) this.#watched.set(ticket, id);
    return id !== undefined;
  }

  /** A row that is past its deadline expires when it is loaded, and an add is merged. */
  surveyed({ overdueIds, addIds }: ResultOf<"survey">): void {
    this.#overdueIds = overdueIds;
    this.#addIds = addIds;
  }

  /** @returns undefined if no row is needed. */
  plan(maxBytes: () => number, size: StatementSize): Statement<"fetch"> | undefined {
    const maxRows = size.of(maxFetchedRows);
    const addIds = this.#addIds.slice(0, maxRows);
    const surveyed = this.#overdueIds.length + addIds.length;
    if (this.#waiting.size + this.#watched.size + surveyed === 0) return undefined;
    const [visits, ids, tickets, watchedIds]: [number[], number[], string[], number[]] = [
      [],
      [],
      [],
      [],
    ];
    for (const [visit, all] of this.#waiting) {
      const own = all.slice(0, maxRows);
      if (ids.length + own.length > maxRows) break;
      this.#waiting.set(visit, own);
      visits.push(visit);
      ids.push(...own);
    }
    ids.push(...this.#overdueIds.slice(0, maxRows));
    this.#overdueIds = [];
    this.#addIds = [];
    for (const [ticket, id] of this.#watched) {
      if (tickets.length === maxRows) break;
      tickets.push(ticket);
      watchedIds.push(id);
    }
    this.#fetching = { visits, tickets };
    const isAbsent = (id: number): boolean => !this.#components.rows.isCurrent(id);
    const absent = {
      ids: [...new Set(ids)].filter(isAbsent),
      watchedIds: watchedIds.filter(isAbsent),
    };
    return { name: "fetch", ...absent, addIds, maxBytes: size.of(maxBytes()) };
  }

  /** Call it when the rows of the result have been loaded. */
  fetched(result: readonly Row[]): void {
    const { rows, merges, adds } = this.#components;
    const leftIds = new Set<number>();
    for (const { id, uniqueKey, job } of result) {
      if (rows.sequenceOf(merges.jobIdOf(id)) === undefined || (uniqueKey && !job)) leftIds.add(id);
    }
    for (const { id } of result) if (leftIds.has(merges.jobIdOf(id))) leftIds.add(id);
    const left = result.filter(({ id }) => leftIds.has(id));
    for (const visit of this.#fetching.visits) this.#reply(visit, leftIds);
    const states = new Map(left.map(({ ticket, state }) => [ticket, state]));
    for (const ticket of this.#fetching.tickets) {
      const state = states.get(ticket);
      const isOpen = state === "ready" || state === "delayed" || state === "blocked";
      // The statement had no room for its outcome, or for the job of a merged add.
      if (state !== undefined && !isOpen) continue;
      this.#watched.delete(ticket);
      if (!isOpen) adds().lookedUp(ticket);
    }
  }

  /** @param leftIds the rows for which the statement had no room. */
  #reply(visit: number, leftIds: ReadonlySet<number>): void {
    const { rows, merges, emit } = this.#components;
    const all = this.#waiting.get(visit) ?? [];
    const end = all.findIndex((id) => leftIds.has(id));
    if (end === 0) return;
    const ids = (end < 0 ? all : all.slice(0, end)).map((id) => merges.jobIdOf(id));
    const loaded = ids.filter((id) => rows.sequenceOf(id) !== undefined);
    for (const id of loaded) rows.countVisitor(id, 1);
    this.#waiting.delete(visit);
    this.#running.set(visit, loaded);
    emit({ type: "visited", visit, sequences: ids.map((id) => rows.sequenceOf(id)) });
  }
}
