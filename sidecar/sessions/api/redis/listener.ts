/**
 * The Redis listener of a front: the sessions of a shared tier over RESP2 and RESP3.
 *
 * **Access.** It listens on a unix socket and on loopback, and has no passwords. Outside a pod both
 * are only for the same user. A request that is not a bounded, flat array of strings closes its
 * connection (request-parser.ts).
 *
 * **Commands** become operations (key-commands.ts), which the key's primary applies
 * (protocol/operations.ts). So each is atomic across pods, and so is MULTI on one key. A plain read
 * is served synchronously from the table while its lease is valid. If the entry is missing or has
 * expired, the read goes to the primary. Every write does, so an acknowledged expiry holds.
 *
 * **Order.** The commands of a connection run concurrently, because many clients send all their
 * requests over one connection. Those of one key run one after the other, and replies leave in the
 * order of the requests. A deletion, even in a script (scripts.ts), may release a lock, so it waits
 * for all earlier commands. RENAME and searches run alone (dispatcher.ts).
 *
 * **Failures.** A change is sent again only if it surely had no effect. Otherwise it gets `-ERR`.
 * A read is tried for 10 s, and then its connection is closed (keyspace.ts). It never gets nil or
 * an error, which frameworks take for "no session" before they save an empty one over it.
 * All of these are counted by command, and so are dropped writes (refusals.ts).
 *
 * **Memory.** A running command reserves the size of its request, and for each key a slot, or more
 * if its connection's last reply was larger. A connection that has reserved too much, or whose
 * client does not read, is not read either (connection.ts). If the unfinished requests and unread
 * replies of all connections exceed their limit, the connection that has the most is closed.
 */
import { once } from "node:events";
import { chmodSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { errorMessage } from "../../../../runtime/error-message.ts";
import type { Health, Logger, Timers } from "../../../../runtime/index.ts";
import { LogThrottle } from "../../../../runtime/observe/log-throttle.ts";
import { sameUserOnly } from "../../../../runtime/own-client.ts";
import type { Clock } from "../../../../runtime/pure/ports.ts";
import { freeSocketPath } from "../../../http/server/unix-socket.ts";
import type { SharedTier } from "../../front/shared-tier.ts";
import type { RedisAddress } from "../../service/tier-resource.ts";
import { Connection, type ConnectionOwner } from "./connection.ts";
import { Keyspace } from "./keyspace.ts";
import { Refusals } from "./refusals.ts";

/** The dependencies of a listener. */
export interface RedisListenerComponents {
  readonly logger: Logger;
  readonly timers: Timers;
  readonly clock: Clock;
  readonly health: Pick<Health, "set">;
}

const limits = { connections: 4_096, heldBytes: 64 * 1_048_576 } as const;
const listenRetryMs = 1_000;

const remedies = {
  socket: "Stop the program that uses it",
  port: "Stop the program that uses it, or create the SessionTier with another redis.port",
} as const;

/** Creates a server whose connections a `RedisListener` can serve. */
export function createRedisServer(): Server {
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true, noDelay: true });
  server.maxConnections = limits.connections;
  return server;
}

/** The listener of one tier. */
export class RedisListener {
  readonly refusals: Refusals;
  /** Resolves after the first attempt to listen. A failed one is reported and repeated. */
  readonly opened: Promise<unknown>;
  readonly #name: string;
  readonly #tier: SharedTier;
  readonly #components: RedisListenerComponents;
  readonly #keyspace: Keyspace;
  readonly #throttle: LogThrottle;
  readonly #servers: Server[] = [];
  readonly #connections = new Set<Connection>();
  readonly #owner: ConnectionOwner = {
    reservedBytes: 0,
    onHeld: (moreBytes) => this.#hold(moreBytes),
    onMalformed: (reason) => {
      this.refusals.add("", reason === "tooLarge" ? reason : "error");
      this.#warn("a Redis connection was closed because of its request", { reason });
    },
    onError: (command, error) => {
      if (error === undefined) this.refusals.add(command, "unavailable");
      else this.refusals.addError(command, error);
    },
    // Only the stack is logged, because the message of a bug may quote a value.
    onBug: (error) => this.#warn("a Redis command failed unexpectedly", { at: framesOf(error) }),
  };
  readonly #problems = new Map<string, string | undefined>();
  /** Stops serving the server of its address. */
  readonly #release: (() => void) | undefined;
  #heldBytes = 0;
  #lastClient = 0;
  #isClosed = false;

  constructor(
    name: string,
    tier: SharedTier,
    address: RedisAddress,
    components: RedisListenerComponents,
  ) {
    this.#name = name;
    this.#tier = tier;
    this.#components = components;
    this.#throttle = new LogThrottle(components.clock);
    this.refusals = new Refusals(components.clock, (...line) => this.#warn(...line));
    const onDropped = (command: string): void => this.refusals.add(command, "barred");
    this.#keyspace = new Keyspace(tier, { ...components, onDropped });
    const { socketPath, port, isSameUserOnly } = address;
    this.#release = address.server && this.#serve(address.server, isSameUserOnly);
    const onSocket = async (server: Server, path: string): Promise<void> => {
      await freeSocketPath(path);
      await once(server.listen({ path, backlog: limits.connections }), "listening");
      chmodSync(path, isSameUserOnly ? 0o600 : 0o660);
    };
    const onPort = (server: Server) => once(server.listen(port, "127.0.0.1"), "listening");
    this.opened = Promise.all([
      this.#listen("socket", false, (it) => onSocket(it, socketPath)),
      port === 0 || address.server !== undefined || this.#listen("port", isSameUserOnly, onPort),
    ]);
  }

  /** Why its socket or its port is not open. */
  get problem(): string | undefined {
    return [...this.#problems.values()].find((it) => it !== undefined);
  }

  close(): void {
    this.#isClosed = true;
    this.#release?.();
    for (const server of this.#servers) server.close();
    for (const connection of this.#connections) connection.destroy();
    for (const what of ["socket", "port"]) this.#setProblem(what, undefined);
  }

  async #listen(
    what: "socket" | "port",
    checksUser: boolean,
    bind: (server: Server) => Promise<unknown>,
  ): Promise<void> {
    const server = createRedisServer();
    this.#serve(server, checksUser);
    server.on("error", (err) => this.#warn(`the Redis listener's ${what} has failed`, { err }));
    const problem = await bind(server).then(() => undefined, errorMessage);
    if (this.#isClosed || problem !== undefined) server.close();
    else this.#servers.push(server);
    if (this.#isClosed) return;
    const failure = `the Redis listener of ${this.#name} cannot open its ${what}`;
    this.#setProblem(what, problem && `${failure} (${problem}). ${remedies[what]}`);
    if (problem === undefined) return;
    this.#components.timers.after(listenRetryMs, () => {
      if (!this.#isClosed) void this.#listen(what, checksUser, bind);
    });
  }

  /** @returns a function that stops serving. */
  #serve(server: Server, checksUser: boolean): () => void {
    const acceptAny = (socket: Socket): void => this.#accept(socket);
    const onRefused = (): void =>
      this.#warn("a Redis connection was refused: no process of this user has it open", {});
    const accept = checksUser ? sameUserOnly(acceptAny, onRefused) : acceptAny;
    const warn = (): void => this.#warn("a Redis connection was refused: there are too many", {});
    server.on("connection", accept).on("drop", warn);
    return () => void server.off("connection", accept).off("drop", warn);
  }

  #setProblem(what: string, problem: string | undefined): void {
    this.#problems.set(what, problem);
    this.#components.health.set(`Redis ${what} of ${this.#name}`, problem);
  }

  #accept(socket: Socket): void {
    // An error has already destroyed the socket.
    socket.on("error", () => undefined);
    if (this.#isClosed) {
      socket.destroy();
      return;
    }
    const id = ++this.#lastClient;
    const shared = { tier: this.#tier, keyspace: this.#keyspace, command: "" };
    const client = { id, ...shared, protocol: 2, database: 0, isSubscribed: false } as const;
    const connection = new Connection(socket, client, this.#owner);
    this.#connections.add(connection);
    socket.on("close", () => this.#connections.delete(connection)).resume();
  }

  #hold(moreBytes: number): void {
    this.#heldBytes += moreBytes;
    if (moreBytes < 0 || this.#heldBytes <= limits.heldBytes) return;
    this.#warn("a Redis connection was closed because all together use too much memory", {});
    while (this.#heldBytes > limits.heldBytes) {
      const largest = [...this.#connections].reduce((one, other) =>
        other.heldBytes > one.heldBytes ? other : one,
      );
      largest.destroy();
    }
  }

  #warn(message: string, fields: object): void {
    if (!this.#throttle.shouldLog(message)) return;
    this.#components.logger.warn({ tier: this.#name, ...fields }, message);
  }
}

function framesOf(error: unknown): string[] {
  const { stack = "", message = "" } = error instanceof Error ? error : {};
  return stack
    .replace(message, "")
    .split("\n")
    .map((line) => line.trim());
}
