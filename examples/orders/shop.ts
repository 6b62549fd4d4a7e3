/**
 * `POST /?email=…&apples=…` stores an order and its mail in one transaction, and `DELETE /?email=…`
 * deletes a customer. A real shop takes the customer from the session, and not from the request.
 */
import { createServer } from "node:http";
import pg from "pg";
import { Demand } from "spillway";
import type { Mail } from "./mailer.ts";

const mails = new Demand<Mail>("order-mails");
const pool = new pg.Pool({ connectionString: process.env["DATABASE_URL"] });
pool.on("error", (error) => console.error(`An idle connection has ended: ${error.message}`));

// These statements are one transaction. Its lock keeps two replicas from creating a table at once.
await pool.query(`
  select pg_advisory_xact_lock(1);
  create table if not exists orders (
    id int generated always as identity primary key,
    email text not null,
    apples int not null
  );
  create table if not exists stock as select 10 as apples`);

/** @returns the number of the order, or undefined if there are too few apples. */
async function placeOrder(email: string, apples: number): Promise<number | undefined> {
  const client = await pool.connect();
  try {
    await client.query("begin");
    const insert = "insert into orders (email, apples) values ($1, $2) returning id";
    const { rows } = await client.query<{ id: number }>(insert, [email, apples]);
    const order = rows[0]?.id ?? 0;
    // Each customer is a tenant, so one who orders a lot does not delay the mails of the others.
    await mails.addInTransaction(client, { to: email, order }, { tenant: email });
    const take = "update stock set apples = apples - $1 where apples >= $1";
    const isInStock = (await client.query(take, [apples])).rowCount === 1;
    // A rollback takes back the mail together with the order.
    await client.query(isInStock ? "commit" : "rollback");
    client.release();
    return isInStock ? order : undefined;
  } catch (error) {
    // Closing the connection rolls its transaction back.
    client.release(true);
    throw error;
  }
}

/** @returns how many jobs of the customer the queue still had. */
async function deleteCustomer(email: string): Promise<number> {
  await pool.query("delete from orders where email = $1", [email]);
  const { changed } = await mails.tenant(email).erase();
  return changed;
}

async function respondTo(method = "", url = ""): Promise<[status: number, text: string]> {
  const query = new URLSearchParams(url.split("?")[1]);
  const email = query.get("email");
  const apples = Number(query.get("apples"));
  if (method === "DELETE" && email) return [200, `Erased jobs: ${await deleteCustomer(email)}`];
  if (method !== "POST" || !email || !Number.isInteger(apples) || apples < 1) {
    return [method === "GET" ? 200 : 400, "Send POST /?email=ann@example.com&apples=3"];
  }
  const order = await placeOrder(email, apples);
  return order === undefined ? [409, "There are too few apples."] : [201, `Order ${order}`];
}

const server = createServer(({ method, url }, response) => {
  respondTo(method, url).then(
    ([status, text]) => response.writeHead(status).end(`${text}\n`),
    (error: unknown) => {
      console.error(String(error));
      response.writeHead(503).end("Please try again later.\n");
    },
  );
});
server.listen(Number(process.env["PORT"]), "127.0.0.1");
process.once("SIGTERM", () => server.close(() => void pool.end()));
