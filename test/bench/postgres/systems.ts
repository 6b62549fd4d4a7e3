/** How each system gets its schema and a backlog, in a database of its own. */
import type pg from "pg";

export const slots = 64;

const request = { text: "x".repeat(116) };

interface Database {
  readonly uri: string;
  readonly pool: pg.Pool;
}

/** Adds this many items of 128 bytes. */
type Fill = (database: Database, count: number) => Promise<unknown>;

function inBatches(count: number): number[] {
  const size = 5_000;
  return Array.from({ length: Math.ceil(count / size) }, (_, at) =>
    Math.min(size, count - at * size),
  );
}

async function graphile({ uri, pool }: Database, count: number): Promise<void> {
  const { Logger, runMigrations } = await import("graphile-worker");
  await runMigrations({ connectionString: uri, logger: new Logger(() => () => undefined) });
  await pool.query(
    `select count(*) from graphile_worker.add_jobs(array(
      select json_populate_record(null::graphile_worker.job_spec, $1) from generate_series(1, $2)))`,
    [{ identifier: "work", payload: request }, count],
  );
}

export const fills: Readonly<Record<string, Fill>> = {
  // These are the rows that `spillway.add` writes. It would take minutes for ten million.
  spillway: ({ pool }, count) =>
    pool.query(
      `insert into spillway.items
        (id, demand, secret, state, priority, fairness_key, ready_at, recorded_at, request)
      select nextval('spillway.ids'), (select id from spillway.demands), int8send(n), 'ready', 4,
        'large', clock_timestamp(), clock_timestamp(), convert_to($1, 'UTF8')
      from generate_series(1, $2::bigint) n`,
      [JSON.stringify(request), count],
    ),
  "graphile-worker": graphile,
  "graphile-worker, batches": graphile,
  async "pg-boss, batches"({ uri }, count) {
    const { PgBoss } = await import("pg-boss");
    const boss = new PgBoss({ connectionString: uri, supervise: false, schedule: false });
    await boss.start();
    await boss.createQueue("work");
    for (const length of inBatches(count)) {
      await boss.insert(
        "work",
        Array.from({ length }, () => ({ data: request })),
      );
    }
    await boss.stop();
  },
  async bullmq({ uri }, count) {
    const { createPostgresBackend, Queue } = await import("bullmq");
    const connection = { connectionString: uri, migrate: true };
    const queue = new Queue("work", { connection }, createPostgresBackend);
    for (const length of inBatches(count)) {
      await queue.addBulk(Array.from({ length }, () => ({ name: "work", data: request })));
    }
    await queue.close();
  },
};
