/** The database of the torture: a server that can be replaced, behind proxies and PgBouncer. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import pg from "pg";
import { eventually } from "../support/eventually.ts";
import { reservePort } from "../support/ports.ts";
import { postgresPassword, PostgresServer, unprivileged } from "../support/postgres-server.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";

const name = "shop";

/** What is left of `spillway.fence` if the torture is to show that it needs it. */
const noFence = `create or replace function spillway.fence(demand_id int, held_term bigint,
  locks boolean) returns void language plpgsql as 'begin end'`;

/** The planner takes the table for empty after these, and no autovacuum corrects it. */
const quietHour = [
  "alter table spillway.jobs set (autovacuum_enabled = off)",
  "select spillway.register('earlier', 'torture', null)",
  "select count(spillway.add('earlier', '{}')) from generate_series(1, 5000)",
  "delete from spillway.jobs",
  "vacuum analyze spillway.jobs",
];

function uriAt(port: number): string {
  return `postgres://postgres:${postgresPassword}@127.0.0.1:${port}/${name}`;
}

export class TorturedDatabase {
  server: PostgresServer;
  /** The proxies read it for each connection, as if it were a Service. */
  readonly #target: { host: string; port: number };
  readonly #closers: (() => Promise<unknown>)[] = [];

  private constructor(server: PostgresServer) {
    this.server = server;
    this.#target = { host: "127.0.0.1", port: server.port };
  }

  static async start(hasFence: boolean): Promise<TorturedDatabase> {
    const server = await PostgresServer.start({ wal_keep_size: "256MB" });
    const pool = server.poolOf(await server.createDatabase(name));
    await pool.query("create table orders (key text primary key)");
    for (const it of quietHour) await pool.query(it);
    if (!hasFence) await pool.query(noFence);
    return new TorturedDatabase(server);
  }

  /** Opens one more way to the server. `proxy` is its part next to the client. */
  async open(way: "direct" | "PgBouncer"): Promise<{ uri: string; proxy: TcpProxy }> {
    let proxy = await this.#proxyTo(this.#target);
    if (way === "PgBouncer") {
      proxy = await this.#proxyTo({
        host: "127.0.0.1",
        port: await this.#startBouncer(proxy.port),
      });
    }
    return { uri: uriAt(proxy.port), proxy };
  }

  /** Crashes the server for good, and promotes a synchronous replica. */
  async failOver(afterSync: () => Promise<void>): Promise<void> {
    const old = this.server;
    const replica = await old.startSynchronousReplica();
    await afterSync();
    await old.remove();
    this.server = replica;
    await replica.promote();
    this.#target.port = replica.port;
  }

  /** Locks the term of a Demand, which stops it. @returns a function that unlocks it. */
  async lockTerm(demand: string): Promise<() => void> {
    const client = await this.server.poolOf(name).connect();
    await client.query("begin");
    await client.query(
      `select from spillway.terms
        where demand = (select id from spillway.demands where name = $1) for update`,
      [demand],
    );
    return () => client.release(true);
  }

  async remove(): Promise<void> {
    for (const close of this.#closers) await close();
    await this.server.remove();
  }

  async #proxyTo(target: { host: string; port: number }): Promise<TcpProxy> {
    const proxy = await TcpProxy.open(target);
    this.#closers.push(() => proxy.close());
    return proxy;
  }

  /** @returns its port. */
  async #startBouncer(serverPort: number): Promise<number> {
    const { server } = this;
    const port = await reservePort();
    const settings = [
      `[databases]\n${name} = host=127.0.0.1 port=${serverPort}\n[pgbouncer]`,
      `listen_addr = 127.0.0.1\nlisten_port = ${port}\nunix_socket_dir =`,
      "pool_mode = transaction\nserver_login_retry = 1\nauth_type = scram-sha-256",
      `auth_file = ${server.writeFile("users", `"postgres" "${postgresPassword}"\n`)}`,
    ];
    const file = server.writeFile(`pgbouncer-${port}.ini`, settings.join("\n"));
    const env = { PATH: `${process.env["PATH"] ?? ""}:/usr/sbin` };
    const child = spawn("pgbouncer", [file], { ...unprivileged(), env, stdio: "ignore" });
    const exited = once(child, "exit");
    this.#closers.push(async () => child.kill("SIGKILL") && exited);
    await eventually(async () => {
      const client = new pg.Client(uriAt(port));
      await client.connect();
      await client.end();
      return true;
    });
    return port;
  }
}
