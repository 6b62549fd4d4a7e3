/** The database of the examples in docs/jobs/postgres-libraries.md. No sidecar ever sees it. */
import { afterAll, beforeAll, expect } from "vitest";
import { PostgresServer } from "../../support/postgres-server.ts";

export const librariesPage = "docs/jobs/postgres-libraries.md";

/** Bob's order fails at the commit, after its job has been added. */
const orders = `create table customers (email text primary key);
  insert into customers values ('ann');
  create table orders (
    email text primary key constraint orders_email_check references customers initially deferred)`;

interface ShopDatabase {
  readonly variables: NodeJS.ProcessEnv;
  /** Expects that only Ann's order and its job have been committed. */
  readonly expectOnlyAnn: () => Promise<void>;
}

/** Starts a server for the tests of a file. @returns a maker of databases that lack our schema. */
export function shopDatabases(): () => Promise<ShopDatabase> {
  let server: PostgresServer;
  let count = 0;
  beforeAll(async () => {
    server = await PostgresServer.start();
  });
  afterAll(() => server.remove());
  return async () => {
    const name = `shop${++count}`;
    await server.run("postgres", `create database ${name}`);
    await server.run(name, orders);
    const expectOnlyAnn = async () => {
      const all =
        "select email, convert_from(request, 'UTF8')::json job from orders, spillway.jobs";
      const { rows } = await server.poolOf(name).query(all);
      expect(rows).toEqual([{ email: "ann", job: { to: "ann" } }]);
    };
    return { variables: { DATABASE_URL: server.uriOf(name) }, expectOnlyAnn };
  };
}
