import { connect } from "node:net";
import type { Client, QueryResultRow } from "pg";
import type { Timers } from "../../../runtime/index.ts";
import type { Clock } from "../../../runtime/pure/ports.ts";
import { type AddressFiles, readAddress } from "./address.ts";
import { DatabaseError, databaseErrorOf } from "./problems.ts";

const cancelTimeoutMs = 3_000;
const idleTimeoutMs = 30_000;

/** Ids and times fit into a number. */
const bigintType = 20;

export interface Time {
  readonly clock: Clock;
  readonly timers: Timers;
}

export interface Query {
  readonly text: string;
  readonly values: unknown[] | undefined;
}

/**
 * One connection, which is opened when it is needed. Its statements run one after the other. Each
 * is unnamed and leaves no state behind, so PgBouncer's transaction mode works, and a frozen pod
 * leaves no transaction open. A statement must qualify every name, and schema.ts says why.
 */
export class Connection {
  readonly time: Time;
  readonly #files: AddressFiles;
  readonly #timeoutMs: number;
  readonly #onDial: (place: string) => void;
  #client: Client | undefined;
  #place = "";
  #last: Promise<unknown> = Promise.resolve();
  /** The error that has last ended the connection. */
  #failure: DatabaseError | undefined;
  #cancelTimer: () => void = () => undefined;
  #isClosed = false;

  constructor(files: AddressFiles, time: Time, timeoutMs: number, onDial: (place: string) => void) {
    this.#onDial = onDial;
    this.#files = files;
    this.time = time;
    this.#timeoutMs = timeoutMs;
  }

  /** Host, port and name of the database, once it has been dialled. */
  get place(): string {
    return this.#place;
  }

  /** @throws {DatabaseError}. The statement may still be committed. */
  query<Row extends QueryResultRow>(text: string, values?: readonly unknown[]): Promise<Row[]> {
    return this.queryLate(() => ({ text, values: values && [...values] }));
  }

  /** The same, but the statement is made only when those before it have ended. */
  queryLate<Row extends QueryResultRow>(make: () => Query): Promise<Row[]> {
    const earlier = this.#failure;
    const rows = this.#last.then(() => {
      // Those that have waited behind a timeout do not each wait for one of their own.
      if (this.#failure !== undefined && this.#failure !== earlier) throw this.#failure;
      return this.#run<Row>(make());
    });
    this.#last = rows.catch(() => undefined);
    return rows;
  }

  /** Disconnects unless it leads to this place. */
  moveTo(place: string): void {
    if (place !== this.#place) this.#disconnect();
  }

  /** Disconnects after the statements that wait, so that later ones get new default settings. */
  renew(): void {
    this.#last = this.#last.then(() => this.#disconnect());
  }

  close(): void {
    this.#isClosed = true;
    this.#disconnect();
  }

  async #run<Row extends QueryResultRow>({ text, values }: Query): Promise<Row[]> {
    this.#cancelTimer();
    try {
      const client = this.#client ?? (await this.#connect());
      return (await client.query<Row>(text, values)).rows;
    } catch (cause) {
      const error = databaseErrorOf(cause, this.#place);
      if (error.isRefusal) throw error;
      this.#disconnect(/read timeout/.test(String(cause)) ? cancelAndEnd : end);
      this.#failure = error;
      throw error;
    } finally {
      if (this.#client !== undefined) {
        this.#cancelTimer = this.time.timers.after(idleTimeoutMs, () => this.#disconnect());
      }
    }
  }

  async #connect(): Promise<Client> {
    const { config, place, requiresChannelBinding } = readAddress(this.#files);
    this.#place = place;
    this.#onDial(place);
    // A sidecar without such a Demand never loads the driver.
    const { default: pg } = await import("pg");
    if (this.#isClosed) throw new DatabaseError("AWAY", "The sidecar is shutting down.");
    const client = new pg.Client({ ...config, query_timeout: this.#timeoutMs });
    if (requiresChannelBinding) requireChannelBinding(client, place);
    client.setTypeParser(bigintType, Number);
    client.on("error", () => {
      if (this.#client === client) this.#disconnect();
    });
    this.#client = client;
    await client.connect();
    return client;
  }

  #disconnect(close: (client: Client) => void = end): void {
    this.#cancelTimer();
    const client = this.#client;
    this.#client = undefined;
    if (client !== undefined) close(client);
  }
}

function end(client: Client): void {
  client.end().catch(() => undefined);
  // A server that hangs would never confirm the end.
  client.connection.stream.destroy();
}

/**
 * Refuses a server that asks for the password in another way, or does not ask. These listeners run
 * before those of the driver, so no password is sent. The driver verifies the server's proof.
 */
function requireChannelBinding({ connection }: Client, place: string): void {
  const refuse = (): void => {
    const message =
      `The database ${place} does not offer the channel binding that its address requires. ` +
      "Let it use TLS and scram-sha-256, or remove channel_binding from the address.";
    connection.emit("error", new DatabaseError("SET_UP", message));
    connection.stream.destroy();
  };
  connection
    .on("authenticationCleartextPassword", refuse)
    .on("authenticationMD5Password", refuse)
    .on("authenticationSASL", ({ mechanisms }: { readonly mechanisms: readonly string[] }) => {
      if (!mechanisms.includes("SCRAM-SHA-256-PLUS")) refuse();
    })
    .on("readyForQuery", refuse)
    .on("authenticationSASLFinal", () => connection.off("readyForQuery", refuse));
}

/** A connected client has these fields, which the types of `pg` omit. */
interface BackendKey {
  readonly processID: number;
  readonly secretKey: number;
}

const cancelRequestCode = 80_877_102;

/**
 * A server that waits for a lock or a replica does not notice that its client has gone, so each
 * timeout would use up one of its connections. Source: "CancelRequest" in PostgreSQL's protocol.
 * PgBouncer cancels only for a client that is still connected, so the connection ends afterwards.
 */
function cancelAndEnd(client: Client): void {
  const { host, port, processID, secretKey } = client as Client & BackendKey;
  const message = Buffer.alloc(16);
  const fields = [message.length, cancelRequestCode, processID, secretKey];
  for (const [at, value] of fields.entries()) message.writeInt32BE(value, 4 * at);
  const socket = host.startsWith("/") ? connect(`${host}/.s.PGSQL.${port}`) : connect(port, host);
  socket.on("error", () => undefined).setTimeout(cancelTimeoutMs, () => socket.destroy());
  socket.on("close", () => end(client));
  socket.unref().resume().write(message);
}
