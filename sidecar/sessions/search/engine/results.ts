/**
 * Sorts and reduces the matches of a search. Rows are added and taken one at a time, so that the
 * caller can let other work run between them.
 */
import { IndexedHeap } from "../../../../runtime/pure/collections/indexed-heap.ts";
import { numberOf } from "./arguments.ts";
import type { Cell } from "./matching.ts";
import type { AggregateRequest, Reducer, SortKey } from "./request.ts";

/** A match or a group. */
export interface Row {
  /** Decides between rows that are equal in the order, so that pages do not overlap. */
  readonly key: string;
  readonly cells: readonly Cell[];
}

/** Takes rows in any order, and gives them back in the wanted one. */
export class SortedRows {
  readonly #heap: IndexedHeap<Row>;

  /** @param nulls Where a row without a value belongs: last in both directions, or lowest. */
  constructor(order: readonly SortKey[], nulls: "last" | "lowest") {
    const before = (one: Row, other: Row): boolean => {
      for (const { at, isDescending } of order) {
        const left = one.cells[at] ?? null;
        const right = other.cells[at] ?? null;
        if (left === right) continue;
        if (nulls === "last" && (left === null || right === null)) return right === null;
        return isLess(left, right) !== isDescending;
      }
      return one.key < other.key;
    };
    // Only the first row is ever removed, so no row needs to store its index.
    const indexOf = (row: Row): number => (row === this.#heap.peek() ? 0 : -1);
    this.#heap = new IndexedHeap<Row>({ before, indexOf, setIndex: () => undefined });
  }

  get size(): number {
    return this.#heap.size;
  }

  add(row: Row): void {
    this.#heap.put(row);
  }

  /** Removes and yields the first rows, one for each step of the iteration. */
  *take(count: number): Iterable<Row> {
    for (let taken = 0; taken < count; taken += 1) {
      const row = this.#heap.pop();
      if (row === undefined) return;
      yield row;
    }
  }
}

/** Null comes before numbers, and those before strings. */
function isLess(left: Cell, right: Cell): boolean {
  if (left === null || right === null) return left === null;
  return typeof left === typeof right ? left < right : typeof left === "number";
}

interface Group {
  readonly values: readonly Cell[];
  count: number;
  /** For each reducer. Null until it has seen a number. */
  readonly totals: (number | null)[];
}

/** The groups of FT.AGGREGATE. */
export class Groups {
  readonly #request: AggregateRequest;
  readonly #groups = new Map<string, Group>();

  constructor(request: AggregateRequest) {
    this.#request = request;
  }

  get size(): number {
    return this.#groups.size;
  }

  add({ cells }: Row): void {
    const { groupBy, reducers } = this.#request;
    const values = groupBy.map((at) => cells[at] ?? null);
    const key = JSON.stringify(values.map((it) => (typeof it === "number" ? [String(it)] : it)));
    const group = this.#groups.get(key) ?? { values, count: 0, totals: reducers.map(() => null) };
    this.#groups.set(key, group);
    group.count += 1;
    for (const [index, { type, at }] of reducers.entries()) {
      const cell = cells[at] ?? Number.NaN;
      const value = typeof cell === "string" ? numberOf(cell) : cell;
      const total = group.totals[index] ?? null;
      if (!Number.isNaN(value))
        group.totals[index] = total === null ? value : reduce(type, total, value);
    }
  }

  /** As in RediSearch, AVG is SUM divided by COUNT, and a group without a number has 0. */
  *[Symbol.iterator](): Iterator<Row> {
    for (const [key, { values, count, totals }] of this.#groups) {
      const reduced = this.#request.reducers.map(({ type }, index) =>
        type === "COUNT" ? count : (totals[index] ?? 0) / (type === "AVG" ? count : 1),
      );
      yield { key, cells: [...values, ...reduced] };
    }
  }
}

function reduce(type: Reducer["type"], total: number, value: number): number {
  if (type === "MIN") return Math.min(total, value);
  return type === "MAX" ? Math.max(total, value) : total + value;
}

/** A number as RediSearch writes it: a fraction has 12 significant digits. */
export function formatNumber(value: number): string {
  if (Number.isNaN(value)) return "nan";
  if (!Number.isFinite(value)) return value > 0 ? "inf" : "-inf";
  return String(Number.isInteger(value) ? value : Number(value.toPrecision(12)));
}
