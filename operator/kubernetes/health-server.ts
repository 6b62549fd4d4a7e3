/**
 * Serves `/healthz`, `/readyz` and `/metrics` over HTTP for kubelets and Prometheus.
 * `/readyz?verbose` lists the result of each check.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { CachedMetrics, type MetricsSource } from "../../runtime/observe/cached-metrics.ts";
import { guardListener } from "../../runtime/listener/index.ts";
import { isLoopback, mayBeWebPage } from "../../runtime/web-pages.ts";

/** Returns why the check fails, or undefined if it passes. It must be fast. */
export type HealthCheck = () => string | undefined;

export interface HealthServerOptions {
  /** Address to listen on. @default "::", every address */
  readonly host?: string;
  /** The TCP port. 0 picks a free one. */
  readonly port: number;
  /** The checks of `/healthz`, by name. If one fails, the process is restarted. @default none */
  readonly liveness?: Readonly<Record<string, HealthCheck>>;
  /** The checks of `/readyz`, by name. @default none */
  readonly readiness?: Readonly<Record<string, HealthCheck>>;
  /** `/metrics` concatenates these sources. */
  readonly metrics: readonly MetricsSource[];
}

/** The kubelet and Prometheus need only a few. */
const maxConnections = 256;

/** It responds to the kubelet whatever other clients do with their connections. */
export class HealthServer {
  readonly #server: Server;
  readonly #metrics: CachedMetrics;
  readonly #options: HealthServerOptions;

  constructor(options: HealthServerOptions) {
    this.#options = options;
    this.#metrics = new CachedMetrics(options.metrics);
    this.#server = createServer(
      // Probes are small and quick, so no client needs to hold a connection for long.
      { requestTimeout: 5_000, headersTimeout: 5_000, maxHeaderSize: 8_192 },
      (request, response) => {
        connections.markUsed(request.socket);
        void this.#respond(request, response);
      },
    );
    const limits = { max: maxConnections, isPublic: true, maxInFlight: 1 };
    const connections = guardListener(this.#server, limits);
  }

  /**
   * Starts to listen.
   * @returns the port.
   * @throws {Error} Node's errors, for example `EADDRINUSE`.
   */
  listen(): Promise<number> {
    const { host, port } = this.#options;
    return new Promise((resolve, reject) => {
      this.#server.once("error", reject);
      this.#server.listen({ host, port }, () => {
        this.#server.off("error", reject);
        const address = this.#server.address();
        resolve(typeof address === "object" && address !== null ? address.port : port);
      });
    });
  }

  /** Closes all connections. Final. */
  async close(): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise<void>((resolve) => {
      this.#server.close(() => {
        resolve();
      });
    });
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const [path = "", query] = (request.url ?? "").split("?", 2);
    // On the pod's address, scrapers may use any host name.
    if (isLoopback(request.socket.localAddress) && mayBeWebPage(request.headers)) {
      send(response, 403, "not for web pages: call it by its IP address\n");
    } else if (request.method !== "GET" && request.method !== "HEAD") {
      send(response, 405, "only GET and HEAD\n");
    } else if (path === "/healthz") {
      sendChecks(response, this.#options.liveness ?? {}, query);
    } else if (path === "/readyz") {
      sendChecks(response, this.#options.readiness ?? {}, query);
    } else if (path === "/metrics") {
      await this.#sendMetrics(response);
    } else {
      send(response, 404, "there is /healthz, /readyz, /metrics\n");
    }
  }

  async #sendMetrics(response: ServerResponse): Promise<void> {
    try {
      send(response, 200, await this.#metrics.expose(), this.#metrics.contentType);
    } catch {
      send(response, 500, "metrics cannot be collected\n");
    }
  }
}

function sendChecks(
  response: ServerResponse,
  checks: Readonly<Record<string, HealthCheck>>,
  query: string | undefined,
): void {
  const results = Object.entries(checks).map(([name, check]) => ({ name, why: runCheck(check) }));
  const failed = results.some(({ why }) => why !== undefined);
  const verbose = failed || new URLSearchParams(query).has("verbose");
  const lines = results.map(({ name, why }) =>
    why === undefined ? `[+]${name} ok` : `[-]${name} failed: ${why}`,
  );
  send(response, failed ? 500 : 200, verbose ? `${lines.join("\n")}\n` : "ok");
}

function runCheck(check: HealthCheck): string | undefined {
  try {
    return check();
  } catch (error) {
    return error instanceof Error ? error.message : "the check threw";
  }
}

function send(response: ServerResponse, status: number, text: string, type = "text/plain"): void {
  response.writeHead(status, { "content-type": type, "x-content-type-options": "nosniff" });
  response.end(text);
}
