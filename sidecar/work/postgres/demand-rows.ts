/** The rows of one Demand: its registration, and the statements of its window. */
import { recordCodec } from "../../../proto/gen/codecs/queues-queues.ts";
import type { Logger } from "../../../runtime/index.ts";
import type { Clock } from "../../../runtime/pure/ports.ts";
import type { Member } from "../../terms/queue-term.ts";
import type { EndedStatement, ResultOf, Row, Statement, StatementName } from "../window/index.ts";
import type { Database, Registration } from "./database.ts";
import { DatabaseError } from "./problems.ts";
import {
  columnNames,
  type Columns,
  type EncodedWrite,
  encodeWrite,
  type RequestReader,
  rowOf,
  RowJobIdIssuer,
} from "./rows.ts";
import { type Arguments, selectOf } from "./shared-calls.ts";

/** The unique keys of one statement share this many unmerged adds. */
const maxReadAdds = 2_000;

/** A statement that still fails does so again within this time. */
const problemShownMs = 15_000;

/** These take about 3 s. A rival that takes the term locks it for a much shorter time. */
const maxLockedClaims = 30;

/** A write that has met a lock for this long ends the term. */
const lockWaitMs = 10_000;

/** The loads of one statement read at most this much. */
const sharedLoadBytes = 16 * 1_048_576;

/**
 * This limits the writes of one statement. A key may add a lane to a response that must be small.
 */
const sharedWrite = { rows: 500, orderingKeys: 64, bytes: 1_048_576 } as const;

interface Started {
  readonly states: readonly { sequence: number; ageMs: number; record: string }[];
}

export interface DemandRowsComponents {
  readonly database: Database;
  readonly self: Member;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly readRequest: RequestReader;
  /** The Demand's current `queue.deadline`. */
  readonly deadlineMs: () => number | undefined;
}

export class DemandRows {
  readonly name: string;
  readonly database: Database;
  readonly idIssuer: RowJobIdIssuer;
  readonly #components: DemandRowsComponents;
  #registration:
    | { readonly deadlineMs: number | undefined; readonly row: Promise<Registration> }
    | undefined;
  /** The error of each kind of statement whose last run has failed. */
  readonly #errors = new Map<StatementName, { readonly message: string; readonly atMs: number }>();
  #loggedProblem: string | undefined;
  /** This many claims in a row could not take the term, although it had expired. */
  #lockedClaims = 0;

  constructor(name: string, components: DemandRowsComponents) {
    this.name = name;
    this.database = components.database;
    this.idIssuer = new RowJobIdIssuer(name);
    this.#components = components;
  }

  /** Why this pod cannot use the database, as a sentence. */
  get problem(): string | undefined {
    const sinceMs = this.#components.clock.nowMs() - problemShownMs;
    const error = [...this.#errors.values()].find(({ atMs }) => atMs > sinceMs);
    if (error !== undefined || this.#lockedClaims < maxLockedClaims) return error?.message;
    return (
      `The database ${this.database.rows.place} has a transaction that locks the Demand's row in ` +
      "spillway.terms. Find it in pg_stat_activity, and end it."
    );
  }

  /**
   * Registers the Demand, unless that is done. It is repeated after each failure, because the
   * database may be another one then.
   * @throws {DatabaseError}
   */
  async registration(): Promise<Registration> {
    const deadlineMs = this.#components.deadlineMs();
    if (this.#registration === undefined || this.#registration.deadlineMs !== deadlineMs) {
      const row = this.database.register(this.name, deadlineMs);
      this.#registration = { deadlineMs, row };
      row.catch(() => this.forgetRegistration());
    }
    return this.#registration.row;
  }

  forgetRegistration(): void {
    this.#registration = undefined;
  }

  /** Never rejects. */
  async run<Name extends StatementName>(statement: Statement<Name>): Promise<EndedStatement<Name>> {
    const { name } = statement;
    try {
      const result = await this.#statements[name](statement, await this.registration());
      this.#note(name, undefined);
      return { name, statement, result };
    } catch (error) {
      if (error instanceof DatabaseError) this.#note(name, error);
      else this.#components.logger.error({ err: error, demand: this.name }, "a statement failed");
      return { name, statement, result: undefined };
    }
  }

  readonly #statements: {
    [Name in StatementName]: (it: Statement<Name>, row: Registration) => Promise<ResultOf<Name>>;
  } = {
    claim: (statement, row) => this.#claim(statement, row),
    resign: ({ term }, { id }) => this.#select("resign", { demand_id: id, held_term: term }),
    start: async ({ term, outcomes }, { id }) => {
      const [row] = await this.#select<{ value: Started }>("start", {
        demand_id: id,
        held_term: term,
      });
      const limits = { max_outcomes: outcomes.maxJobs, max_bytes: outcomes.maxBytes };
      const rows = await this.#rows("start_rows", { demand_id: id, ...limits });
      const states = (row?.value.states ?? []).flatMap(({ record, ...state }) => {
        const { kind } = recordCodec.decode(Buffer.from(record, "base64"));
        return kind.case === undefined ? [] : { ...state, record: kind };
      });
      const read = await this.#withKeyRows(id, rows, { adds: 0, bytes: Number.MAX_SAFE_INTEGER });
      return { ...read, states };
    },
    load: async (load, { id }) => {
      const { term, maxBytes, followers } = load;
      const rows = await this.#load(id, load);
      const behind = rows.filter(({ state }) => state === "blocked").map((row) => row.rowId);
      if (behind.length > 0) {
        const named = { held_term: term, row_ids: behind, max_followers: followers };
        await this.database.shared.block.call({ id, named }, { lockWaitMs });
      }
      return this.#withKeyRows(id, rows, { adds: maxReadAdds, bytes: maxBytes });
    },
    fetch: async ({ rowIds, watchedRowIds, addRowIds, maxBytes }, { id }) => {
      const rows = await this.#rows("fetch", {
        demand_id: id,
        row_ids: rowIds,
        watched_row_ids: watchedRowIds,
        add_row_ids: addRowIds,
        max_bytes: maxBytes,
      });
      return this.#withKeyRows(id, rows, { adds: maxReadAdds, bytes: maxBytes });
    },
    write: async (write, { id }) => {
      const encoded = encodeWrite(id, write);
      const options = { share: shareOfWrite(write.rows.length, encoded), lockWaitMs };
      const written = await this.database.shared.write.call(encoded, options);
      return { freed: written?.freed ?? [] };
    },
    poll: ({ periodMs }, { id }) => this.database.polls.wait(id, periodMs).then(() => ({})),
    scan: async (scan, { id }) => {
      const found = await this.database.shared.scan.call({ id, ...scan });
      return found ?? { lanes: [], overdueRowIds: [], addRowIds: [], hasMoreDue: false };
    },
  };

  async #claim({ term, mayTake }: Statement<"claim">, { id, queueId }: Registration) {
    const { nodeId: node, incarnation } = this.#components.self;
    const row = await this.database.shared.claim.call({ id, node, incarnation, term, mayTake });
    const isLocked = mayTake && (row?.remainingMs ?? 0) < 0;
    this.#lockedClaims = isLocked ? this.#lockedClaims + 1 : 0;
    // The Demand was dropped. Registering it again begins another queue.
    if (!row) this.forgetRegistration();
    if (!row || row.term === 0) return { term: undefined, remainingMs: 0 };
    const primary = { nodeId: row.node, incarnation: row.incarnation };
    const number = row.term;
    const current = { number, queueId, primary, primarySince: number, backup: undefined };
    return { term: current, remainingMs: row.remainingMs };
  }

  /** A row that exceeds the limit all alone is read by a second statement, which is not shared. */
  async #load(id: number, { lanes, knownRowIds, maxBytes }: Statement<"load">): Promise<Row[]> {
    const named = {
      demand_id: id,
      priorities: lanes.map(({ priority }) => priority),
      tenants: lanes.map(({ key }) => key),
      from_us: lanes.map(({ fromUs }) => fromUs),
      counts: lanes.map(({ count }) => count),
      known_row_ids: `{${knownRowIds.join(",")}}`,
      max_bytes: maxBytes,
    };
    const read = (has_room_for_one: boolean, share: number) =>
      this.database.shared.load.call({ ...named, has_room_for_one }, { share });
    const rows = await read(false, maxBytes / sharedLoadBytes);
    const first = rows.find(({ state, is_of_key }) => state === "ready" && !is_of_key);
    return this.#rowsOf(first?.has_job === false ? await read(true, 1) : rows);
  }

  #select<Result extends object>(name: string, named: Arguments, columns?: string) {
    return this.database.rows.queryLate<Result>(() => selectOf(name, named, columns));
  }

  async #rows(name: string, named: Arguments): Promise<Row[]> {
    return this.#rowsOf(await this.#select<Columns>(name, named, columnNames));
  }

  #rowsOf(rows: readonly Columns[]): Row[] {
    return rows.map((it) => rowOf(it, this.idIssuer, this.#components.readRequest));
  }

  /** Only the primary changes the jobs of a key, so a second transaction finds the same ones. */
  async #withKeyRows(demand: number, rows: Row[], most: { adds: number; bytes: number }) {
    const rowIds = rows
      .filter(({ uniqueKey }) => uniqueKey !== undefined)
      .map(({ rowId }) => rowId);
    if (rowIds.length === 0) return { rows, keyRows: [] };
    const usedBytes = rows.reduce((sum, { job }) => sum + (job?.record.request.length ?? 0), 0);
    const limits = { max_adds: most.adds, max_bytes: most.bytes - usedBytes };
    const keyRows = await this.#rows("key_rows", { demand_id: demand, row_ids: rowIds, ...limits });
    return { rows, keyRows };
  }

  #note(name: StatementName, error: DatabaseError | undefined): void {
    // A scan follows each poll, and says more.
    if (name === "poll") return;
    const { logger, clock } = this.#components;
    // Whatever has failed in an outage, a claim was among it.
    if (error === undefined && name === "claim" && this.#errors.has(name)) this.#errors.clear();
    if (error === undefined || error.code === "FENCED") this.#errors.delete(name);
    else this.#errors.set(name, { message: error.message, atMs: clock.nowMs() });
    if (error !== undefined) this.forgetRegistration();
    const { problem: reason, name: demand } = this;
    if (reason === this.#loggedProblem) return;
    this.#loggedProblem = reason;
    if (reason === undefined) logger.info({ demand }, "the database can be used again");
    else logger.error({ demand, reason }, "the database cannot be used");
  }
}

function shareOfWrite(rows: number, { changes, others = "" }: EncodedWrite): number {
  const keyed = changes.filter(({ record }) => record.options?.orderingKey !== undefined);
  return Math.max(
    rows / sharedWrite.rows,
    keyed.length / sharedWrite.orderingKeys,
    changes.reduce((sum, { bytes }) => sum + bytes.length, others.length) / sharedWrite.bytes,
  );
}
