/**
 * The Demands of a pod share statements, because a connection runs only one in each round trip. Calls
 * of one function join until the connection is free for them, as in a group commit. So a call waits
 * for no timer, and a hundred Demands need about as many round trips as one.
 *
 * **Size.** Each call says which share of a statement it fills, and the others wait for the next.
 *
 * **Errors.** A shared statement is one transaction. If the server has refused it, and so has rolled
 * it back, each call is repeated alone. Only the Demand that has caused the error then gets it. Any
 * other failure leaves the outcome unknown, so all calls fail.
 *
 * **Locks.** Calls run in the order of their Demands' ids. Those that lock rows give up quickly, and
 * are repeated after a pause, in which the connection serves the others.
 */
import type { QueryResultRow } from "pg";
import type { Connection, Query, Time } from "./connection.ts";
import { DatabaseError } from "./problems.ts";

const lockedPauseMs = 200;

export interface CallOptions {
  /** The part of a statement that it fills. With 1 or more, it has one of its own. */
  readonly share?: number;
  /** It is repeated for this long while it meets a lock. */
  readonly lockWaitMs?: number;
}

/** How the calls of one function become a statement. */
interface Form<Input, Result> {
  readonly maxCalls: number;
  idOf(input: Input): number;
  /** @param inputs is called when the connection is free. @returns the results by their indexes. */
  run(inputs: () => readonly Input[]): Promise<(index: number) => Result>;
}

interface Waiting<Input, Result> extends PromiseWithResolvers<Result> {
  readonly input: Input;
  readonly share: number;
}

export class SharedCalls<Input, Result> {
  readonly #form: Form<Input, Result>;
  readonly #time: Time;
  readonly #waiting: Waiting<Input, Result>[] = [];
  #isRunning = false;

  constructor(form: Form<Input, Result>, time: Time) {
    this.#form = form;
    this.#time = time;
  }

  /** @throws {DatabaseError} */
  async call(input: Input, { share = 0, lockWaitMs = 0 }: CallOptions = {}): Promise<Result> {
    const { clock, timers } = this.#time;
    const untilMs = clock.nowMs() + lockWaitMs;
    for (let isRepeat = false; ; isRepeat = true) {
      const { promise, resolve, reject } = Promise.withResolvers<Result>();
      this.#waiting.push({ promise, resolve, reject, input, share: isRepeat ? 1 : share });
      if (!this.#isRunning) void this.#runAll();
      try {
        return await promise;
      } catch (error) {
        const isLocked = error instanceof DatabaseError && error.code === "BUSY";
        if (!isLocked || clock.nowMs() >= untilMs) throw error;
      }
      await new Promise<void>((wake) => void timers.after(lockedPauseMs, wake));
    }
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true;
    await new Promise(setImmediate);
    while (this.#waiting.length > 0) {
      let calls: Waiting<Input, Result>[] = [];
      try {
        const resultOf = await this.#form.run(() => (calls = this.#take()).map((it) => it.input));
        for (const [index, { resolve }] of calls.entries()) resolve(resultOf(index));
      } catch (error) {
        this.#fail(calls, error);
      }
    }
    this.#isRunning = false;
  }

  #take(): Waiting<Input, Result>[] {
    const form = this.#form;
    let [count, filled] = [0, 0];
    for (const { share } of this.#waiting) {
      if (count > 0 && (count === form.maxCalls || filled + share >= 1)) break;
      count += 1;
      filled += share;
    }
    const calls = this.#waiting.splice(0, count);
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

/** The arguments of a function, of which the first is the id of a Demand. */
export type Arguments = readonly [id: number, ...rest: unknown[]];

/** The call of a function of the schema, with one parameter for each value. */
export function callOf(name: string, values: readonly unknown[], earlierValues = 0): string {
  const parameters = values.map((_, index) => `$${String(earlierValues + index + 1)}`);
  return `spillway.${name}(${parameters.join(", ")})`;
}

/** Shares a function whose calls each get their rows. A single value is in the column `value`. */
export function shareFunction<Row extends QueryResultRow>(
  connection: Connection,
  name: string,
  { columns = "value", maxCalls = 32 } = {},
): SharedCalls<Arguments, Row[]> {
  const queryOf = (calls: readonly Arguments[]): Query => {
    const selects = calls.map(
      (it, at) => `select ${at} as at, ${columns} from ${callOf(name, it, at * it.length)} value`,
    );
    return { text: selects.join(" union all "), values: calls.flat() };
  };
  const run = async (inputs: () => readonly Arguments[]) => {
    const rows = await connection.queryLate<Row & { at: number }>(() => queryOf(inputs()));
    const byCall = Map.groupBy(rows, ({ at }) => at);
    return (index: number): Row[] => byCall.get(index) ?? [];
  };
  return new SharedCalls({ maxCalls, idOf: ([id]) => id, run }, connection.time);
}

export type JsonCall = { readonly id: number } & Record<string, unknown>;

/** @param text takes small calls as JSON, and returns `results`, with one for each. */
export function shareStatement<Result>(
  connection: Connection,
  text: string,
): SharedCalls<JsonCall, Result | undefined> {
  const run = async (inputs: () => readonly JsonCall[]) => {
    const query = () => ({ text, values: [JSON.stringify(inputs())] });
    const [row] = await connection.queryLate<{ results: Result[] }>(query);
    return (index: number) => row?.results[index];
  };
  return new SharedCalls({ maxCalls: Infinity, idOf: ({ id }) => id, run }, connection.time);
}
