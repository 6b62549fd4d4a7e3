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
  readonly demand: string;
  readonly tenant: string;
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
    const waiting = { demand, tenant, run, reject };
    this.#join(waiting);
    const drop = (): void => {
      if (this.#leave(waiting)) reject(gone());
    };
    signal?.addEventListener("abort", drop);
    if (!this.#isRunning) void this.#runAll();
    return promise.finally(() => signal?.removeEventListener("abort", drop));
  }

  #join(waiting: Waiting): void {
    const { demand, tenant } = waiting;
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
  #leave(waiting: Waiting): boolean {
    const { demand, tenant } = waiting;
    const line = this.#demands.get(demand);
    const own = line?.tenants.get(tenant);
    if (line === undefined || own?.delete(waiting) !== true) return false;
    if (own.size === 0) line.tenants.delete(tenant);
    if (--line.count === 0) this.#demands.delete(demand);
    return true;
  }

  #takeNext(): Waiting | undefined {
    const line = endTurn(this.#demands);
    const [waiting] = (line && endTurn(line.tenants)) ?? [];
    if (waiting !== undefined) this.#leave(waiting);
    return waiting;
  }

  async #runAll(): Promise<void> {
    this.#isRunning = true;
    let hasFailed = false;
    for (let next = this.#takeNext(); next !== undefined; next = this.#takeNext()) {
      try {
        await next.run();
        hasFailed = false;
      } catch (error) {
        next.reject(error);
        if (error instanceof DatabaseError && error.isRefusal) continue;
        this.#failWaiting(hasFailed ? undefined : next, error);
        hasFailed = true;
      }
    }
    this.#isRunning = false;
  }

  /**
   * Statements behind a timeout do not each wait for one of their own. The first timeout may be due
   * to one tenant's backlog, so it fails only those `like` it. A second in a row fails all.
   */
  #failWaiting(like: Waiting | undefined, error: unknown): void {
    const lines = like
      ? [this.#demands.get(like.demand)?.tenants.get(like.tenant) ?? []]
      : [...this.#demands.values()].flatMap(({ tenants }) => [...tenants.values()]);
    for (const waiting of lines.flatMap((it) => [...it])) {
      this.#leave(waiting);
      waiting.reject(error);
    }
  }
}

/** Moves the first entry to the end. @returns its value. */
function endTurn<Value>(turns: Map<string, Value>): Value | undefined {
  const [first] = turns;
  if (first !== undefined && turns.delete(first[0])) turns.set(...first);
  return first?.[1];
}
