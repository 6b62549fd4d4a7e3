/**
 * The line for the statements of calls, such as lists, counts and the status of a tenant. They all
 * need the pod's one upkeep connection, and one may read a tenant's whole backlog.
 *
 * Only one of them at a time is given to the connection, so counts and sweeps pass the others. The
 * Demands take turns, and so do the tenants of each. A statement whose caller has gone is dropped.
 */
import type { QueryResultRow } from "pg";
import { CodedError } from "../../../runtime/pure/coded-error.ts";
import { exceedsRoom, tenantRoomRule } from "../../../runtime/pure/tenant-room.ts";
import type { Connection, Query } from "./connection.ts";
import { DatabaseError } from "./problems.ts";

/** The most statements of one Demand that wait. */
export const maxWaitingSearches = 1_000;

/** For whom a statement runs. */
export interface SearchCaller {
  /** The tenant that the call names, if it names one. */
  readonly tenant?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The statement was not sent. */
export class SearchRefused extends CodedError<"TOO_MANY_WAITERS" | "QUEUE_AWAY"> {}

interface Waiting {
  run(): Promise<void>;
  reject(error: unknown): void;
}

/** Both maps are in the order of the turns. Neither a map nor a set is empty. */
type Lines = Map<string, { count: number; readonly tenants: Map<string, Set<Waiting>> }>;

export class SearchLine {
  readonly #connection: Pick<Connection, "query">;
  readonly #demands: Lines = new Map();
  #isRunning = false;

  constructor(connection: Pick<Connection, "query">) {
    this.#connection = connection;
  }

  /** @throws {DatabaseError | SearchRefused} */
  async query<Row extends QueryResultRow>(
    demand: string,
    { tenant = "", signal }: SearchCaller,
    { text, values }: Query,
  ): Promise<Row[]> {
    const gone = () => new SearchRefused("QUEUE_AWAY", "The caller has gone.");
    if (signal?.aborted) throw gone();
    const { promise, resolve, reject } = Promise.withResolvers<Row[]>();
    const run = async () => resolve(await this.#connection.query<Row>(text, values));
    const waiting = { run, reject };
    this.#join(demand, tenant, waiting);
    const drop = (): void => {
      if (this.#leave(demand, tenant, waiting)) reject(gone());
    };
    signal?.addEventListener("abort", drop);
    if (!this.#isRunning) void this.#runAll();
    return promise.finally(() => signal?.removeEventListener("abort", drop));
  }

  #join(demand: string, tenant: string, waiting: Waiting): void {
    const line = this.#demands.get(demand) ?? {
      count: 0,
      tenants: new Map<string, Set<Waiting>>(),
    };
    const own = line.tenants.get(tenant) ?? new Set();
    const free = maxWaitingSearches - line.count - 1;
    if (free < 0 || (own.size > 0 && exceedsRoom(own.size + 1, free))) {
      const message =
        `${line.count} calls of the Demand wait for the database, ${own.size} of them about the ` +
        `same tenant, and at most ${maxWaitingSearches} may. ${tenantRoomRule}. Try again later.`;
      throw new SearchRefused("TOO_MANY_WAITERS", message);
    }
    line.count += 1;
    line.tenants.set(tenant, own.add(waiting));
    this.#demands.set(demand, line);
  }

  /** @returns false if it no longer waits. */
  #leave(demand: string, tenant: string, waiting: Waiting): boolean {
    const line = this.#demands.get(demand);
    const own = line?.tenants.get(tenant);
    if (line === undefined || own?.delete(waiting) !== true) return false;
    if (own.size === 0) line.tenants.delete(tenant);
    if (--line.count === 0) this.#demands.delete(demand);
    return true;
  }

  #takeNext(): Waiting | undefined {
    const [demand = "", line] = endTurn(this.#demands) ?? [];
    const [tenant = "", own] = (line && endTurn(line.tenants)) ?? [];
    const [waiting] = own ?? [];
    if (waiting !== undefined) this.#leave(demand, tenant, waiting);
    return waiting;
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true;
    for (let next = this.#takeNext(); next !== undefined; next = this.#takeNext()) {
      try {
        await next.run();
      } catch (error) {
        next.reject(error);
        if (error instanceof DatabaseError && error.isRefusal) continue;
        // Those that have waited behind a timeout do not each wait for one of their own.
        for (let it = this.#takeNext(); it !== undefined; it = this.#takeNext()) it.reject(error);
      }
    }
    this.#isRunning = false;
  }
}

/** Moves the first entry to the end. @returns it. */
function endTurn<Value>(turns: Map<string, Value>): [string, Value] | undefined {
  const [first] = turns;
  if (first !== undefined && turns.delete(first[0])) turns.set(...first);
  return first;
}
