/** PostgreSQL has more schedules than a primary could hold. */
import { expect, onTestFinished, test } from "vitest";
import { Capability } from "../../../clients/typescript/index.ts";
import { Program } from "../../../clients/typescript/program.ts";
import { jobCodec } from "../../../proto/gen/codecs/queues-queues.ts";
import { optionsMessage } from "../../../sidecar/work/core/add-options.ts";
import { PostgresNodes } from "../../integration/postgres/postgres-nodes.ts";
import { eventually } from "../../support/eventually.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";

const timeout = 900_000;

/** Starts a node, and adds one yearly schedule, of which the tests make copies. */
async function start() {
  const server = await PostgresServer.start({ fsync: "off" });
  onTestFinished(() => server.remove());
  const web = server.uriOf(await server.createDatabase("shop"));
  const plan = { demands: { mails: {} }, concurrency: 64, nodes: { web } };
  const nodes = await PostgresNodes.start({ ...plan, producersWork: true });
  onTestFinished(() => nodes.remove());
  await nodes.primaryOf("mails");
  const pool = server.poolOf("shop");
  await pool.query("select spillway.add('mails', '0', unique_key => 'first', cron => '@yearly')");
  const merged = "select row_id, record from spillway.jobs where state = 'delayed'";
  const first = await eventually(async () => (await pool.query(merged)).rows[0]);

  /** Each copy has a tenant of its own, whose name is its request. */
  const copy = async (count: number, nextEpochMs: number): Promise<void> => {
    const model = jobCodec.decode(first.record);
    const times = { $typeName: "spillway.queues.v1.ScheduleTimes", nextEpochMs } as const;
    for (let from = 0; from < count; from += 20_000) {
      const tenants = Array.from({ length: 20_000 }, (_, index) => String(from + index));
      const records = tenants.map((tenant) =>
        jobCodec.encode({ ...model, times, options: optionsMessage({ ...model.options, tenant }) }),
      );
      await pool.query(
        `insert into spillway.jobs (row_id, position, demand, secret, state, priority, tenant,
          ready_at, state_at, recorded_at, added_at, unique_key, options, request, record)
        select id, id, demand, secret, state, priority, name, at, at, now(), now(), unique_key,
          options, convert_to(name, 'UTF8'), bytes
        from (select *, nextval('spillway.row_ids') as id, to_timestamp($3::float8 / 1000) as at
          from unnest($1::text[], $2::bytea[]) given (name, bytes)) copies, spillway.jobs
        where row_id = $4`,
        [tenants, records, nextEpochMs, first.row_id],
      );
    }
    await pool.query("analyze");
  };
  return { nodes, pool, copy };
}

skipUnless(hasPostgres(), needsPostgres)("schedules in PostgreSQL", () => {
  test("a million that are not due cost a primary nothing", { timeout }, async ({ annotate }) => {
    const { nodes, copy } = await start();
    const restart = async (name: string): Promise<number> => {
      await nodes.stop("web", "SIGTERM");
      const startMs = performance.now();
      await nodes.run("web");
      await nodes.call("web", "POST /v1/demands/mails/jobs", 0);
      const { jobs } = await nodes.call("web", "POST /v1/capabilities/mails/pull", { wait: "30s" });
      const tookMs = Math.round(performance.now() - startMs);
      await nodes.call("web", `POST /v1/leases/${jobs[0].lease}/complete`, 0);
      const mebibytes = Math.round(nodes.peakBytesOf("web") / 2 ** 20);
      await annotate(`With ${name}, a job starts after ${tookMs} ms, in ${mebibytes} MiB.`);
      return mebibytes;
    };
    const alone = Math.max(await restart("one"), await restart("one"), await restart("one"));
    await copy(1_000_000, Date.now() + 86_400_000);
    for (let tries = 1; tries <= 3; tries += 1) {
      expect(await restart("a million")).toBeLessThan(1.2 * alone);
    }
  });

  test("100,000 that are due at once run once each", { timeout }, async ({ annotate }) => {
    const count = 100_000;
    const { nodes, pool, copy } = await start();
    await nodes.stop("web", "SIGTERM");
    const newYear = Date.UTC(new Date().getUTCFullYear());
    await copy(count, newYear);
    await nodes.run("web");
    const startMs = performance.now();
    const program = new Program();
    program.config.useSidecar(nodes.socketOf("web"));
    const runs: string[] = [];
    const worker = program.run(
      () =>
        new Capability<number>("mails", (request, { tenant, scheduledAt }) => {
          runs.push(`${request} ${tenant} ${scheduledAt?.getTime()}`);
        }),
    );
    onTestFinished(() => worker.close());
    await eventually(() => runs.length >= count, { timeoutMs: timeout, intervalMs: 500 });
    const seconds = Math.round((performance.now() - startMs) / 1_000);
    const mebibytes = Math.round(nodes.peakBytesOf("web") / 2 ** 20);
    await annotate(`They have run within ${seconds} s, and the primary had ${mebibytes} MiB.`);

    const states = "select state::text, count(*)::int from spillway.jobs group by 1 order by 1";
    await eventually(async () => {
      expect((await pool.query(states)).rows).toEqual([
        { state: "delayed", count: count + 1 },
        { state: "done", count },
      ]);
      return true;
    });
    const expected = Array.from({ length: count }, (_, it) => `${it} ${it} ${newYear}`);
    expect(runs.sort()).toEqual(expected.sort());
  });
});
