import { createHash, timingSafeEqual } from "node:crypto";
import { type FastifyInstance, fastify } from "fastify";
import type { Clock } from "../../../runtime/pure/ports.ts";
import { StreamRegistry } from "./event-stream.ts";
import { GrpcServer } from "../grpc/grpc-server.ts";
import type { StreamRoute } from "../grpc/server-call.ts";
import { closeServer, createServer, listenOn, type ServerComponents } from "./http-server.ts";
import { apiLimits } from "../limits.ts";
import { sendProblem } from "../problems/problem.ts";
import { notConfigured, type Refusal, shuttingDown } from "../../refusals/refusal.ts";
import type { BudgetContext } from "./program-budget.ts";
import { listenOnSocket } from "./unix-socket.ts";

/** Adds routes to a server. Called twice: the second time for the OpenAPI document. */
export type AppRoutes = (app: FastifyInstance, streams: StreamRegistry) => Promise<void>;

export interface AppServerComponents extends ServerComponents, BudgetContext {
  readonly clock: Clock;
  readonly node: { readonly configured: boolean };
  readonly routes: AppRoutes;
  readonly streamRoutes: readonly StreamRoute[];
}

/** How the clients of a listener authenticate. */
export interface AppServerOptions {
  /**
   * The bearer token that each call must present. @default anybody who can open the socket may call
   */
  readonly token?: string;
}

/** Serves the application API, HTTP/1.1 and gRPC, on one unix socket or port. */
export class AppServer {
  /** For tests that inject calls; `listen` serves the same. */
  readonly app: FastifyInstance;
  readonly #components: AppServerComponents;
  readonly #streams: StreamRegistry;
  readonly #grpc: GrpcServer;
  readonly #token: string | undefined;
  #closing = false;

  private constructor(components: AppServerComponents, { token }: AppServerOptions) {
    // Only the port has untrusted clients. On the socket, a program may pipeline without limit.
    const maxInFlight = token === undefined ? undefined : apiLimits.requestsInFlight;
    // On the socket, the connection queue enforces the limit and evicts nothing.
    const max = token === undefined ? Infinity : apiLimits.connections;
    this.app = createServer(components, { max, maxInFlight });
    // A body may have to wait for the budget. `readRequestBody` limits the client's own time.
    this.app.server.requestTimeout = apiLimits.waitMs;
    this.#components = components;
    this.#streams = new StreamRegistry(components);
    this.#token = token;
    const options = {
      routes: components.streamRoutes,
      streams: this.#streams,
      isPublic: token !== undefined,
      guard: (authorization: string | undefined) => this.#checkCall(authorization),
    };
    this.#grpc = new GrpcServer(this.app.server, options, components);
  }

  /** Registers the routes, without listening yet. */
  static async create(
    components: AppServerComponents,
    options: AppServerOptions = {},
  ): Promise<AppServer> {
    const server = new AppServer(components, options);
    server.#addHooks();
    await components.routes(server.app, server.#streams);
    server.#addOpenApiRoute();
    await server.app.ready();
    return server;
  }

  /**
   * Listens on a unix socket.
   * @param mode @default its owner and group may open it
   * @throws {ApiError} `LISTEN_FAILED`, with the path and the cause.
   */
  listen(socketPath: string, mode: 0o600 | 0o660 = 0o660): Promise<void> {
    return listenOnSocket(this.app, socketPath, mode, this.#components.timers);
  }

  /**
   * Listens on a port, for applications whose language has no unix sockets.
   * @returns the bound address. @throws {ApiError} `LISTEN_FAILED`.
   */
  listenOnPort(address: { readonly host: string; readonly port: number }): Promise<{
    readonly host: string;
    readonly port: number;
  }> {
    return listenOn(this.app, address);
  }

  /**
   * Ends every stream, refuses new calls with DRAINING, and waits for responses in flight.
   * @param graceMs after this time every connection is destroyed. @default 2,000
   */
  async close(graceMs = 2_000): Promise<void> {
    this.#closing = true;
    this.#streams.endAll();
    this.#grpc.close();
    const { timers } = this.#components;
    const cancel = timers.after(graceMs, () => this.#grpc.destroyAll());
    await closeServer(this.app, timers, graceMs).finally(cancel);
  }

  /** The checks that every HTTP and gRPC call must pass. */
  #checkCall(authorization: string | undefined): Refusal | undefined {
    if (this.#token !== undefined && !hasBearerToken(authorization, this.#token)) {
      const detail = "Send the header Authorization: Bearer, with the content of the token file.";
      return { code: "UNAUTHENTICATED", detail };
    }
    if (this.#closing) return shuttingDown;
    return this.#components.node.configured ? undefined : notConfigured;
  }

  #addHooks(): void {
    const { metrics } = this.#components;
    this.app.addHook("onRequest", (request, reply, done) => {
      const refusal = this.#checkCall(request.headers.authorization);
      if (refusal?.code === "UNAUTHENTICATED") void reply.header("www-authenticate", "Bearer");
      if (refusal === undefined) done();
      else void sendProblem(reply, refusal);
    });
    this.app.addHook("onResponse", (request, reply, done) => {
      const route = request.routeOptions.url ?? "unknown";
      const status = String(reply.raw.statusCode);
      metrics.requests.inc({ route, method: request.method, status });
      done();
    });
  }

  #addOpenApiRoute(): void {
    let document: Promise<string> | undefined;
    this.app.get("/v1/openapi.json", async (_request, reply) => {
      document ??= renderOpenApi(this.#components.routes, this.#streams);
      return reply.type("application/json").send(await document);
    });
  }
}

/**
 * Generates the OpenAPI 3.1 document from the schemas of the routes, which takes about 50 ms and 5
 * MB. It registers the routes on a second instance that never listens, so that an idle sidecar need
 * not load the generator.
 */
async function renderOpenApi(routes: AppRoutes, streams: StreamRegistry): Promise<string> {
  const { fastifySwagger } = await import("@fastify/swagger");
  const app = fastify({ exposeHeadRoutes: false });
  app.setValidatorCompiler(() => () => true);
  app.setSerializerCompiler(() => (data) => JSON.stringify(data));
  await app.register(fastifySwagger, {
    openapi: {
      openapi: "3.1.0",
      info: {
        title: "The HTTP API of the Spillway sidecar",
        version: "1",
        description:
          "Errors are application/problem+json with a code. Durations look like 250ms, 5s or " +
          "1h30m. Times are RFC 3339.",
      },
      servers: [
        { url: "http://localhost", description: "Use the unix socket in SPILLWAY_SOCKET." },
      ],
    },
  });
  await routes(app, streams);
  await app.ready();
  const document = JSON.stringify(app.swagger());
  await app.close();
  return document;
}

/**
 * Checks a bearer token (RFC 6750 §2.1) in constant time.
 * @param header the value of `Authorization`.
 */
export function hasBearerToken(header: string | undefined, token: string): boolean {
  const [scheme = "", given = ""] = (header ?? "").split(" ", 2);
  const [digest, expected] = [given, token].map((it) => createHash("sha256").update(it).digest());
  if (digest === undefined || expected === undefined) return false;
  return scheme.toLowerCase() === "bearer" && timingSafeEqual(digest, expected);
}
