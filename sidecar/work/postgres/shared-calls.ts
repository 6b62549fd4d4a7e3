/**
 * The Demands of a pod share statements, because a connection runs only one in each round trip.
 * Calls of one function are batched until the connection is free for them, as in a group commit. So
 * a call waits for no timer, and a hundred Demands need about as many round trips as one. Adds and
 * writes even share their `insert` and `update`, because preparing one for all indexes takes the
 * server longer than changing a row.
 *
 * **Size.** Each call declares its share of a statement. Calls that do not fit wait for the next.
 *
 * **Errors.** A shared statement is one transaction. If the server has refused it, and so has
 * rolled it back, each call is repeated alone. Only the Demand that has caused the error then gets
 * it. Any other failure leaves the outcome unknown, so all calls fail.
 *
 * **Locks.** Calls run in the order of their Demands' ids. Those that lock rows give up quickly,
 * and are repeated alone after a pause, in which the connection serves the others. They cannot wait
 * on another connection, because a write locks its term, which its own renewal would then take for
 * lost.
 */
import type { QueryResultRow } from "pg";
import type { Connection, Query } from "./connection.ts";
import { DatabaseError } from "./problems.ts";

/** A call's wait for a lock grows, or a row that others lock in turn would starve it. */
const lockTimeoutMs = { first: 50, factor: 4, last: 800 } as const;

export interface CallOptions {
  /** The part of a statement that it fills. With 1 or more, it has one of its own. */
  readonly share?: number;
  /** It is repeated for this long while it meets a lock. */
  readonly lockWaitMs?: number;
}

/** How the calls of one function become a statement. */
export interface Form<Input, Result, Row> {
  idOf(input: Input): number;
  queryOf(inputs: readonly Input[], lockMs: number): Query;
  resultOf(rows: readonly Row[], index: number, inputs: readonly Input[]): Result;
}

interface Waiting<Input, Result> extends PromiseWithResolvers<Result> {
  readonly input: Input;
  readonly share: number;
  readonly lockMs: number;
}

export class SharedCalls<Input, Result> {
  readonly #connection: Connection;
  readonly #form: Form<Input, Result, QueryResultRow>;
  readonly #maxCalls: number;
  readonly #waiting: Waiting<Input, Result>[] = [];
  #isRunning = false;
  #wasRepeat = false;

  constructor(connection: Connection, form: Form<Input, Result, QueryResultRow>, maxCalls = 32) {
    this.#connection = connection;
    this.#form = form;
    this.#maxCalls = maxCalls;
  }

  /** @throws {DatabaseError} */
  async call(input: Input, { share = 0, lockWaitMs = 0 }: CallOptions = {}): Promise<Result> {
    const { clock, timers } = this.#connection.time;
    const untilMs = clock.nowMs() + lockWaitMs;
    const { first, factor, last } = lockTimeoutMs;
    for (let lockMs: number = first; ; lockMs = Math.min(last, factor * lockMs)) {
      const { promise, resolve, reject } = Promise.withResolvers<Result>();
      this.#waiting.push({
        promise,
        resolve,
        reject,
        input,
        lockMs,
        share: lockMs > first ? 1 : share,
      });
      if (!this.#isRunning) void this.#runAll();
      try {
        return await promise;
      } catch (error) {
        const isLocked = error instanceof DatabaseError && error.code === "BUSY";
        if (!isLocked || clock.nowMs() >= untilMs) throw error;
      }
      await new Promise<void>((wake) => void timers.after(2 * lockMs, wake));
    }
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true;
    await new Promise(setImmediate);
    while (this.#waiting.length > 0) await this.#runNext();
    this.#isRunning = false;
  }

  async #runNext(): Promise<void> {
    let calls: Waiting<Input, Result>[] = [];
    let inputs: Input[] = [];
    try {
      const rows = await this.#connection.queryLate(() => {
        calls = this.#take();
        inputs = calls.map(({ input }) => input);
        return this.#form.queryOf(inputs, calls[0]?.lockMs ?? lockTimeoutMs.first);
      });
      for (const [at, { resolve }] of calls.entries())
        resolve(this.#form.resultOf(rows, at, inputs));
    } catch (error) {
      this.#fail(calls, error);
    }
  }

  #take(): Waiting<Input, Result>[] {
    const form = this.#form;
    const isRepeat = ({ lockMs }: Waiting<Input, Result>): boolean => lockMs > lockTimeoutMs.first;
    // Repeats may wait long, so the other calls have a turn after each.
    if (this.#wasRepeat) this.#waiting.sort((one, other) => +isRepeat(one) - +isRepeat(other));
    let count = 0;
    let filled = 0;
    for (const { share } of this.#waiting) {
      if (count > 0 && (count === this.#maxCalls || filled + share >= 1)) break;
      count += 1;
      filled += share;
    }
    const calls = this.#waiting.splice(0, count);
    this.#wasRepeat = calls.some(isRepeat);
    return calls.sort((one, other) => form.idOf(one.input) - form.idOf(other.input));
  }

  #fail(calls: readonly Waiting<Input, Result>[], error: unknown): void {
    if (!(error instanceof DatabaseError && error.isRefusal)) {
      // Those that have waited behind a timeout do not each wait for one of their own.
      for (const { reject } of [...calls, ...this.#waiting.splice(0)]) reject(error);
    } else if (calls.length === 1) calls[0]?.reject(error);
    else this.#waiting.unshift(...calls.map((it) => ({ ...it, share: 1 })));
  }
}

/** The arguments of a function of the schema, by their names. */
export type Arguments = Readonly<Record<string, unknown>>;

export type DemandArguments = Arguments & { readonly demand_id: number };

/** The call of a function of the schema, with one parameter for each argument. */
function callOf(name: string, named: Arguments, earlierValues = 0): string {
  const parameters = Object.keys(named).map((it, at) => `${it} => $${earlierValues + at + 1}`);
  return `spillway.${name}(${parameters.join(", ")})`;
}

/**
 * An array argument without its last nulls. `unnest` fills an array that is too short with nulls.
 */
export function sparseOf<Item, Value>(
  items: readonly Item[],
  of: (item: Item) => Value | undefined,
): (Value | undefined)[] {
  const values = items.map(of);
  return values.slice(0, values.findLastIndex((it) => it !== undefined) + 1);
}

/** A statement that selects from the result of a function. A single value is the column `value`. */
export function selectOf(name: string, named: Arguments, columns = "value"): Query {
  return {
    text: `select ${columns} from ${callOf(name, named)} value`,
    values: Object.values(named),
  };
}

/** Calls a function once for each input, which gets its rows. All have the same arguments. */
export function unionOf<Row extends QueryResultRow>(
  name: string,
  columns = "value",
): Form<DemandArguments, Row[], Row & { at: number }> {
  return {
    idOf: (it) => it.demand_id,
    queryOf(calls) {
      const selects = calls.map((it, at) => {
        const call = callOf(name, it, at * Object.keys(it).length);
        return `select ${at} as at, ${columns} from ${call} value`;
      });
      return { text: selects.join(" union all "), values: calls.flatMap(Object.values) };
    },
    resultOf: (rows, index) => rows.filter(({ at }) => at === index),
  };
}

/** @param queryOf makes a statement whose column `results` has one element for each input. */
export function listOf<Input extends { readonly id: number }, Result>(
  queryOf: (inputs: readonly Input[], lockMs: number) => Query,
): Form<Input, Result | undefined, { results: Result[] | null }> {
  return { idOf: ({ id }) => id, queryOf, resultOf: ([row], index) => row?.results?.[index] };
}
