/** The listener for probes and scrapers; nothing else is on it. */
import type { FastifyInstance } from "fastify";
import type { Metrics, Readiness } from "../../runtime/index.ts";
import { CachedMetrics } from "../../runtime/cached-metrics.ts";
import { isLoopback } from "../../runtime/web-pages.ts";
import { closeServer, createServer, listenOn, type ServerComponents } from "./http-server.ts";
import { apiLimits } from "./limits.ts";
import { refuseWebPages } from "./web-pages.ts";

/** What the admin listener works with. */
export interface AdminComponents extends ServerComponents {
  readonly readiness: () => Readiness;
  /** Whether there is a configuration, or has been one since the start. */
  readonly isConfigured: () => boolean;
  /** What `/metrics` exposes. */
  readonly exposition: Pick<Metrics, "expose" | "contentType">;
}

/**
 * `/readyz?configured` asks for the first configuration alone. The kubelet does: a pod that works
 * stays ready, whatever its sidecar finds to mend later.
 */
interface ReadyQuery {
  readonly Querystring: { readonly configured?: string };
}

/** `/healthz`, `/readyz`, `/metrics`. */
export class AdminServer {
  /** For tests that inject calls. */
  readonly app: FastifyInstance;
  readonly #components: AdminComponents;

  constructor(components: AdminComponents) {
    this.#components = components;
    // Everybody reaches it: who sends without a pause would leave the kubelet no turn.
    const bounds = { max: apiLimits.opsConnections, maxInFlight: 1, isPublic: true };
    this.app = createServer(components, bounds);
    // No route has a body. For its 404, Fastify would buffer each tiny chunk of a stranger.
    this.app.removeAllContentTypeParsers();
    this.app.addHook("onRequest", async (_request, reply) => {
      void reply.header("connection", "close");
    });
    // In a pod it is on the pod's address, and scrapers may call it by any name.
    refuseWebPages(this.app, ({ socket }) => isLoopback(socket.localAddress));
    // Alive = this process answers; whether it can do its work is readyz.
    this.app.get("/healthz", async () => ({ status: "ok" }));
    this.app.get<ReadyQuery>("/readyz", async ({ query }, reply) => {
      const { ready, reasons } = components.readiness();
      const isReady = query.configured === undefined ? ready : components.isConfigured();
      return reply.code(isReady ? 200 : 503).send({ ready: isReady, reasons });
    });
    const metrics = new CachedMetrics([components.exposition]);
    // All unread responses share one buffer. Node would copy a string for each of them.
    let latest = { text: "", bytes: Buffer.alloc(0) };
    this.app.get("/metrics", async (_request, reply) => {
      const text = await metrics.expose();
      if (text !== latest.text) latest = { text, bytes: Buffer.from(text) };
      return reply.type(metrics.contentType).send(latest.bytes);
    });
  }

  /** @returns the bound address. @throws {ApiError} `LISTEN_FAILED`. */
  listen(address: { readonly host: string; readonly port: number }): Promise<{
    readonly host: string;
    readonly port: number;
  }> {
    return listenOn(this.app, address);
  }

  /** Stops listening. */
  close(): Promise<void> {
    return closeServer(this.app, this.#components.timers, 0);
  }
}
