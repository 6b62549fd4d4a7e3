/** PostgreSQL in this process, on a test's clock. It has one session, so no lock ever waits. */
import { Duplex } from "node:stream";
import { PGlite } from "@electric-sql/pglite";
import pg from "pg";
import { schemaSql } from "../../../sidecar/work/postgres/index.ts";
import type { Json } from "../../support/manifests.ts";
import { VirtualTime } from "./virtual-time.ts";

export class LocalDatabase {
  readonly time = new VirtualTime();
  readonly #server: PGlite;
  readonly #client: pg.Client;
  #last: Promise<unknown> = Promise.resolve();

  private constructor(server: PGlite) {
    this.#server = server;
    this.#client = new pg.Client({ user: "postgres", ssl: false, stream: () => socketTo(server) });
    this.#client.setTypeParser(pg.types.builtins.INT8, Number);
  }

  /** Starts a database that has the schema. That takes seconds, so tests share one. */
  static async start(): Promise<LocalDatabase> {
    const database = new LocalDatabase(await PGlite.create());
    await database.#server.exec(schemaSql());
    await database.#client.connect();
    return database;
  }

  /** Runs a statement, which takes 1 ms. The server reads its time from `Date.now`. */
  readonly query = async (text: string, values: readonly unknown[] = []): Promise<Json[]> => {
    const { time } = this;
    time.advanceTo(time.nowMs() + 1);
    const result = this.#last.then(() => this.#client.query(text, [...values]));
    this.#last = result.catch(() => undefined);
    return (await time.holdFor(result)).rows;
  };

  close(): Promise<void> {
    return this.#server.close();
  }
}

/**
 * Lets the sidecar's driver talk to the server. It sends all messages of a statement at once, which
 * is faster than PGlite's own `query` with its exchange for each.
 */
function socketTo(server: PGlite): Duplex {
  const socket: Duplex = new Duplex({
    read() {},
    writev(chunks, done) {
      const messages = Buffer.concat(chunks.map(({ chunk }) => chunk));
      socket.push(Buffer.from(server.execProtocolRawSync(messages)));
      done();
    },
  });
  return Object.assign(socket, {
    setNoDelay() {},
    connect: () => queueMicrotask(() => socket.emit("connect")),
  });
}
