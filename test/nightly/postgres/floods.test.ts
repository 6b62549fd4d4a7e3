/** A million rows of other tenants wait for the primary, and a small tenant's jobs pass them. */
import { expect, onTestFinished, test } from "vitest";
import { Capability, Demand } from "../../../clients/typescript/index.ts";
import { Program } from "../../../clients/typescript/program.ts";
import { PostgresNodes } from "../../integration/postgres/postgres-nodes.ts";
import { eventually } from "../../support/eventually.ts";
import { type FloodRows, floodSql } from "../../support/flood-rows.ts";
import { hasPostgres, needsPostgres, PostgresServer } from "../../support/postgres-server.ts";
import { skipUnless } from "../../support/skip-unless.ts";

const count = 1_000_000;

const oneTenant = { tenant: "'large'", priority: 9, dueAt: "now() - n * interval '1 s'" };

/** The small tenant's name is in the middle of these, so it is late in either order. */
const tenants = (many: number) => `(array['a', 'z'])[1 + n % 2] || n % ${many}`;

const floods: Readonly<Record<string, Omit<FloodRows, "count">>> = {
  "urgent rows that were due within 12 days": { ...oneTenant, state: "delayed" },
  "due rows of 1,000 tenants": { state: "delayed", tenant: tenants(1_000) },
  "due rows of 5,000 tenants": { state: "delayed", tenant: tenants(5_000) },
  "rows that are past their deadline": { ...oneTenant, state: "delayed", deadlineAt: "now()" },
  "urgent adds with unique keys": { ...oneTenant, state: "unmerged" },
  "adds with unique keys of 1,000 tenants": { state: "unmerged", tenant: tenants(1_000) },
};

async function start() {
  const server = await PostgresServer.start({ fsync: "off" });
  onTestFinished(() => server.remove());
  const web = server.uriOf(await server.createDatabase("shop"));
  const plan = { demands: { mails: {} }, concurrency: 8, nodes: { web } };
  const nodes = await PostgresNodes.start({ ...plan, producersWork: true });
  onTestFinished(() => nodes.remove());
  await nodes.primaryOf("mails");
  const program = new Program();
  program.config.useSidecar(nodes.socketOf("web"));
  const smallStarts: number[] = [];
  const work = (request: unknown) => void (request === "small" && smallStarts.push(Date.now()));
  const worker = program.run(() => new Capability("mails", work));
  onTestFinished(() => worker.close());
  const mails = program.run(() => new Demand("mails"));
  onTestFinished(() => mails.close());
  return { pool: server.poolOf("shop"), mails, smallStarts };
}

skipUnless(hasPostgres(), needsPostgres)("a small tenant's job starts behind a million", () => {
  test.for(Object.entries(floods))("%s", { timeout: 300_000 }, async ([, flood], { annotate }) => {
    const { pool, smallStarts } = await start();
    const { state } = flood;
    const small = floodSql("mails", { count: 1, state, tenant: "'small'", request: '"small"' });
    await pool.query(floodSql("mails", { ...flood, count }));
    // The primary is at any point of its round, so there are several tries.
    for (let tries = 1; tries <= 3; tries += 1) {
      await pool.query(small);
      const addedAtMs = Date.now();
      const startedAtMs = await eventually(() => smallStarts[tries - 1]);
      await annotate(`It has started after ${startedAtMs - addedAtMs} ms.`);
    }
    const { rows } = await pool.query(
      `select count(*)::int as left from spillway.jobs where state = '${state}'`,
    );
    // Unlike a time, this holds on a busy machine. In order of time, no row would be left.
    expect(rows[0].left).toBeGreaterThan(0.8 * count);
  });
});

skipUnless(hasPostgres(), needsPostgres)("beside a million rows of another tenant", () => {
  test("a small tenant is read and erased", { timeout: 300_000 }, async ({ annotate }) => {
    const { pool, mails } = await start();
    await mails.pause();
    await pool.query(floodSql("mails", { count, state: "ready", tenant: "'large'" }));
    await mails.addMany(Array(10).fill("small"), { tenant: "small" });
    const timed = async <T>(name: string, call: () => Promise<T>): Promise<T> => {
      const startMs = performance.now();
      const result = await call();
      await annotate(`${name} has taken ${Math.round(performance.now() - startMs)} ms.`);
      return result;
    };
    const small = mails.tenant("small");
    for (let tries = 1; tries <= 5; tries += 1) {
      expect((await timed("status", () => small.status())).counts.ready).toBe(10);
    }
    expect(await timed("erase", () => small.erase())).toEqual({ changed: 10 });
    const large = await timed("The large one's status", () => mails.tenant("large").status());
    expect(large.counts.ready).toBe(count);
  });
});
