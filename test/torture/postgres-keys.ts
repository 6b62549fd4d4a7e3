/** The adds with unique keys of the torture. Their jobs run at the workers of postgres-load.ts. */
import { setTimeout as delay } from "node:timers/promises";
import type pg from "pg";
import type { PostgresNodes } from "../integration/postgres/postgres-nodes.ts";
import type { SeededRandom } from "../support/seeded-random.ts";
import { brokenKeyPromises, type KeyedAdd, type KeyedRun } from "./unique-key-history.ts";

/**
 * Each kind of damage breaks one promise: a merge leaves the old request, a `keep` finds a job that
 * is done, and the kind `other` has no unique keys.
 */
export const brokenKeys = `
  create function damage() returns trigger language plpgsql as $$
  begin
    if tg_op = 'UPDATE' then
      if new.request is not null then new.request := old.request; end if;
    elsif new.kind = 'other' then
      new.unique_key := new.row_id;
    elsif new.keeps_existing then
      new.merged_into := (select min(row_id) from spillway.jobs where kind = 'one' and state = 'done');
      if new.merged_into is not null then new.state := 'merged'; end if;
    end if;
    return new;
  end $$;
  create trigger damage before insert or update on spillway.jobs
    for each row execute function damage()`;

/** A key is left after this many adds, so that no later add hides a request that was lost. */
const addsOfKey = 12;

export class KeyedLoad {
  readonly adds: KeyedAdd[] = [];
  readonly runs: KeyedRun[] = [];
  readonly #rolledBack = new Set<KeyedAdd>();
  readonly #demand: string;
  readonly #random: SeededRandom;

  constructor(demand: string, random: SeededRandom) {
    this.#demand = demand;
    this.#random = random;
  }

  /** One transaction, which may commit late or roll back. */
  async addInSql(client: pg.PoolClient): Promise<void> {
    const { add, request, tenant, kind, uniqueKey, ifExists, wait } = this.#next();
    await client.query("begin");
    const { rows } = await client.query(
      `select spillway.add($1, $2, kind => $3, unique_key => $4, if_exists => $5, delay => $6,
        tenant => $7)`,
      [this.#demand, request, kind, uniqueKey, ifExists, wait, tenant],
    );
    await delay(this.#random.pick([0, 0, 600]));
    if (this.#random.chance(0.2)) {
      this.#rolledBack.add(add);
      await client.query("rollback");
      return;
    }
    add.commitFromMs = Date.now();
    await client.query("commit");
    Object.assign(add, { id: rows[0].add, commitByMs: Date.now() });
  }

  async addAt(nodes: PostgresNodes, node: string): Promise<void> {
    const { add, request, tenant, kind, uniqueKey, ifExists, wait } = this.#next();
    const { id } = await nodes.call(node, `POST /v1/demands/${this.#demand}/jobs`, request, {
      "spillway-tenant": tenant,
      "spillway-kind": kind,
      "spillway-unique-key": uniqueKey,
      "spillway-if-exists": ifExists,
      "spillway-delay": wait,
    });
    if (id !== undefined) Object.assign(add, { id, commitByMs: Date.now() });
  }

  /** Call it when every row has ended. The database has the clock of this process. */
  async violations(pool: pg.Pool): Promise<string[]> {
    const { rows } = await pool.query(
      `select spillway.job_id($1, own.row_id, own.secret) as id, job.state_at
        from spillway.jobs own join spillway.jobs job on job.row_id = coalesce(own.merged_into, own.row_id)
        where own.kind is not null and job.state in ('done', 'cancelled')`,
      [this.#demand],
    );
    const ends = new Map(rows.map(({ id, state_at }) => [id, state_at.getTime()]));
    const jobOf = (id: string) => ({ endedByMs: ends.get(id) ?? 0, isCancelled: false });
    const { runs } = this;
    const lost = this.adds.filter(({ id }) => id !== undefined && !ends.has(id));
    const phantoms = runs.filter(({ add }) => this.#rolledBack.has(add));
    const broken = brokenKeyPromises({ adds: this.adds, runs, jobOf });
    return [
      ...[...Map.groupBy(broken, ([checker]) => checker)].map(
        ([checker, all]) => `${checker}, ${all.length} times: ${all[0]?.[1]}`,
      ),
      ...lost.map(({ id }) => `${id} leads to no job that has ended`),
      ...phantoms.map(({ id }) => `${id} ran with a request that was rolled back`),
    ];
  }

  #next() {
    const random = this.#random;
    const number = this.adds.length;
    const beganAtMs = Date.now();
    const kind = random.pick(["one", "one", "other"]);
    const tenant = random.pick(["x", "x", "y"]);
    const keeps = random.chance(0.3);
    const uniqueKey = `key-${Math.floor(number / addsOfKey)}`;
    const times = { beganAtMs, commitFromMs: beganAtMs, commitByMs: Infinity };
    const add: KeyedAdd = { key: `${tenant} ${kind} ${uniqueKey}`, keeps, ...times };
    this.adds.push(add);
    const ifExists = keeps ? "keep" : "replace";
    const wait = random.pick(["0s", "0s", "200ms", "2s"]);
    return { add, request: { keyed: number }, tenant, kind, uniqueKey, ifExists, wait };
  }
}
