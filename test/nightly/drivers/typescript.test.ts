/** The TypeScript examples of docs/jobs/postgres-libraries.md, with the real libraries. */
import { beforeAll, test } from "vitest";
import { schemaSql } from "../../../sidecar/work/postgres/index.ts";
import { top } from "../../tidy/tree.ts";
import { application, commandOfPage, fileOf } from "../stacks/application.ts";
import { librariesPage, shopDatabases } from "./shop-database.ts";

const packages = [
  "@prisma/adapter-pg@7.10.1",
  "@prisma/client@7.10.1",
  "@prisma/orm-postgres@8.0.1",
  "@types/pg@8.23.1",
  "drizzle-orm@0.45.4",
  "knex@3.3.0",
  "kysely@0.29.10",
  "pg@8.23.1",
  "postgres@4.4.0",
  "prisma@7.10.1",
  "typeorm@1.1.4",
];

const drizzleOn = (driver: string) => `
  import { drizzle } from "drizzle-orm/${driver}";
  import { pgTable, text } from "drizzle-orm/pg-core";
  export const orders = pgTable("orders", { email: text() });
  export const db = drizzle(url), outside = [db];
  export const within: Within = (run) => db.transaction((tx) => run(tx, (it) => tx.execute(it)));`;

const postgresJs = `
  import postgres from "postgres";
  export const sql = postgres(url, { transform: postgres.toPascal }), outside = [sql];
  export const within: Within = (run) => sql.begin((tx) => run(tx, (it) => tx.unsafe(it)));`;

/**
 * Each is the module `shop` of the example that its first word names. `outside` has the objects
 * that are no transaction, and `within` gives its callback a transaction and a way to run raw SQL.
 */
const shops = {
  "drizzle-on-pg": drizzleOn("node-postgres"),
  "drizzle-on-postgres": drizzleOn("postgres-js"),
  postgres: postgresJs,
  raw: postgresJs,
  prisma7: `
    import { PrismaPg } from "@prisma/adapter-pg";
    import { PrismaClient } from "../generated/client.ts";
    export const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }),
      transactionOptions: { maxWait: 60_000, timeout: 60_000 } });
    const extended = prisma.$extends({});
    export const outside = [prisma, extended];
    export const within: Within = (run) =>
      extended.$transaction((tx) => run(tx, (it) => tx.$executeRawUnsafe(it)));`,
  prisma8: `
    import { defineContract, postgres15, postgresDriver } from "@prisma/orm-postgres/contract-builder";
    import postgres from "@prisma/orm-postgres/runtime";
    const contract = defineContract(
      { requiredCapabilities: [...postgres15, ...postgresDriver] },
      ({ field, model, type }) => ({ models: { Order: model("Order",
        { fields: { email: field.column(type.String()).id() } }).sql({ table: "orders" }) } }));
    export const db = postgres({ contract, url }), outside = [db];
    export const within: Within = (run) => db.transaction((tx) => run(tx, (it) =>
      tx.execute(tx.raw.sql(Object.assign([it], { raw: [it] })).affectedCount().build())));`,
  kysely: `
    import { CamelCasePlugin, Kysely, PostgresDialect, sql } from "kysely";
    import pg from "pg";
    const dialect = new PostgresDialect({ pool: new pg.Pool({ connectionString: url }) });
    const plugins = [new CamelCasePlugin()];
    export const db = new Kysely<{ orders: { email: string } }>({ dialect, plugins }), outside = [db];
    export const within: Within = (run) =>
      db.transaction().execute((tx) => run(tx, (it) => sql.raw(it).execute(tx)));`,
  knex: `
    import connect from "knex";
    export const knex = connect({ client: "pg", connection: url }), outside = [knex];
    export const within: Within = (run) => knex.transaction((tx) => run(tx, (it) => tx.raw(it)));`,
  typeorm: `
    import { DataSource, EntitySchema } from "typeorm";
    export const Order = new EntitySchema<{ email: string }>(
      { name: "orders", columns: { email: { type: "text", primary: true } } });
    const db = await new DataSource({ type: "postgres", url, entities: [Order] }).initialize();
    export const dataSource = db;
    export const outside = [db, db.manager, db.createQueryRunner(), db.getRepository(Order)];
    export const within: Within = (run) =>
      db.transaction((tx) => run(tx.queryRunner!, (it) => tx.query(it)));`,
};

const shopHead = `
  import { Demand, type SqlClient } from "spillway";
  type Run = (tx: SqlClient, raw: (sql: string) => PromiseLike<unknown>) => Promise<unknown>;
  type Within = (run: Run) => Promise<unknown>;
  const url = process.env.DATABASE_URL!;
  export const mails = new Demand<{ to: string }>("mails");`;

const program = `
  import { rejects } from "node:assert/strict";
  import { readFileSync } from "node:fs";
  import { inspect } from "node:util";
  import { order } from "./order.ts";
  import { mails, outside, within } from "./shop.ts";

  const schema = readFileSync("schema.sql", "utf8"), mail = { to: "é ? $1 ' - NO: x" };
  const options = { priority: 0, runAt: new Date(4e3 + Date.now()), idempotencyKey: "i", kind: "k" };
  await rejects(within(async (tx, raw) => {
    await raw(schema);
    const { id } = await mails.addInTransaction(tx, mail, options);
    await raw(\`select 1 / count(*) from spillway.jobs where priority = 0 and kind = 'k' and
      spillway.job_id('mails', row_id, secret) = '\${id}' and spillway.to_us(run_at) = \${+options.runAt}000\`);
    await mails.addInTransaction(tx, { to: "another" }, options);
  }), { code: "IDEMPOTENCY_CONFLICT" });
  await rejects(within((tx) => mails.addInTransaction(tx, mail)), { code: "NOT_CONFIGURED" });

  await within(async (_, raw) => raw(schema));
  for (const it of outside) {
    await rejects(mails.addInTransaction(it as never, mail), /has no transaction/);
  }
  await order("ann");
  await rejects(order("bob"), (error) => inspect(error).includes("orders_email_check"));
  process.exit();`;

const prismaSchema = `generator client {
  provider = "prisma-client"
  output = "generated"
  importFileExtension = "ts"
}
datasource db {
  provider = "postgresql"
}
model Order {
  email String @id
  @@map("orders")
}`;

const files = Object.entries(shops).flatMap(([name, shop]) => [
  [`${name}/shop.ts`, shopHead + shop],
  [`${name}/order.ts`, fileOf(librariesPage, `${name.split("-")[0]}-order.ts`)],
  [`${name}/main.ts`, program],
]);

const newDatabase = shopDatabases();
// Prisma's engine for migrations is not in the registry, and `generate` does not run it.
const { run } = application(["--ignore-scripts", ...packages], {
  ...Object.fromEntries(files),
  "package.json": '{ "type": "module" }',
  "schema.prisma": prismaSchema,
  "schema.sql": schemaSql({ demands: ["mails"] }),
});

beforeAll(async () => {
  await run("CHECKPOINT_DISABLE=1 PRISMA_SCHEMA_ENGINE_BINARY=/bin/true prisma generate");
});

test.for(Object.keys(shops))(
  "%s commits and rolls back the schema and a job, and is refused without a transaction",
  async (name) => {
    const { variables, expectOnlyAnn } = await newDatabase();
    await run(`node ${name}/main.ts`, variables);
    await expectOnlyAnn();
  },
);

test("the page's command prepares a database for an application's tests", async () => {
  const { variables, expectOnlyAnn } = await newDatabase();
  const command = commandOfPage("spillway postgres", librariesPage);
  await run(`spillway() { node ${top}/dist/cli/main.js "$@"; }; ${command}`, variables);
  const order = `await (await import("./knex/order.ts")).order("ann"); process.exit()`;
  await run(`node -e '${order}'`, variables);
  await expectOnlyAnn();
});

test("the compiler accepts the transaction of each library", async () => {
  const flags = "--strict --skipLibCheck --module nodenext --allowImportingTsExtensions";
  const tsc = `node ${top}/node_modules/@typescript/native/bin/tsc`;
  await run(`${tsc} --noEmit ${flags} --types node */main.ts`);
});
