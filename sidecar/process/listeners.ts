/** The listeners of a sidecar: what each serves, where it is bound, and how it is closed. */
import { once } from "node:events";
import type { Server, Socket } from "node:net";
import { errorMessage } from "../../runtime/error-message.ts";
import { ApiError } from "../http/problems/api-error.ts";
import { apiLimits } from "../http/limits.ts";
import { OpsServer } from "./ops-server.ts";
import { OpsTokens } from "./ops-tokens.ts";
import { type SqsAddress, SqsPort } from "./sqs-port.ts";
import type { ApiMetrics } from "../http/metrics.ts";
import { AppServer } from "../http/server/app-server.ts";
import { appRoutes } from "./app-routes.ts";
import { appStreams } from "./app-streams.ts";
import { AdminServer } from "../http/server/admin-server.ts";
import { createProgramBudget } from "../http/server/program-budget.ts";
import type { NodeService } from "../node/ports.ts";
import {
  type Health,
  type Logger,
  type Metrics,
  realClock,
  realTimers,
  type Shutdown,
} from "../../runtime/index.ts";
import type { MemoryAlarm } from "../../runtime/process/memory-alarm.ts";
import { packageVersion } from "../../runtime/process/package-version.ts";

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

export interface ListenerComponents {
  readonly node: NodeService;
  /** See `RunningNode.opsService`. @default `node` */
  readonly opsNode?: NodeService;
  readonly logger: Logger;
  readonly apiMetrics: ApiMetrics;
  readonly metrics: Metrics;
  readonly health: Health;
  /** Without it, the budget of the programs does not follow the memory limit. */
  readonly memory?: MemoryAlarm | undefined;
  /** Closes the listeners in the reverse order of opening. */
  readonly shutdown: Shutdown;
  /** The programs of a pod have other users than its sidecar, but its group. @default false */
  readonly isInPod?: boolean;
}

/** The time for each listener to close. With the drain, a local shutdown stays below 10 s. */
export const listenerCloseTimeoutMs = 1_500;

/** Opens the listeners of one sidecar. Call each method at most once. */
export class Listeners {
  readonly #components: ListenerComponents;
  readonly #server: Omit<ConstructorParameters<typeof OpsServer>[0], "version">;
  readonly #streamRoutes: ReturnType<typeof appStreams>;
  #sqs: SqsPort | undefined;

  constructor(components: ListenerComponents) {
    this.#components = components;
    const { node, logger, apiMetrics } = components;
    this.#server = {
      node,
      logger,
      metrics: apiMetrics,
      timers: realTimers,
      budget: createProgramBudget(components.memory),
      opsTokens: new OpsTokens(realClock),
      sqsProblems: () => this.#sqs?.problems ?? [],
    };
    this.#streamRoutes = appStreams({ node, timers: realTimers, logger });
  }

  /**
   * @param isHeld whether the pod must stay unready, although it is configured.
   * @returns the bound address.
   * @throws {ApiError} `LISTEN_FAILED`.
   */
  async openAdmin(address: HostPort, isHeld = (): boolean => false): Promise<HostPort> {
    const { metrics, health, node } = this.#components;
    const admin = new AdminServer({
      ...this.#server,
      exposition: metrics,
      readiness: () => health.readiness(),
      isConfigured: () => node.configured,
      isHeld,
    });
    const { host, port } = await admin.listen(address);
    this.#onShutdown("admin listener", () => admin.close());
    return { host, port };
  }

  /** @returns the bound address. @throws {ApiError} `LISTEN_FAILED`. */
  async openOps(address: HostPort): Promise<HostPort> {
    const { host, port } = await this.#opsServer().listen(address);
    return { host, port };
  }

  /** Opens a socket for this process's user only. @throws {ApiError} `LISTEN_FAILED`. */
  async openOpsSocket(socketPath: string): Promise<void> {
    await this.#opsServer().listenOnSocket(socketPath);
  }

  /** @throws {ApiError} `LISTEN_FAILED`. */
  async openApp(socketPath: string): Promise<void> {
    const app = await AppServer.create(this.#appComponents());
    await app.listen(socketPath, this.#components.isInPod === true ? 0o660 : 0o600);
    this.#onShutdown("app listener", () => app.close(listenerCloseTimeoutMs / 2));
  }

  /**
   * Serves the application API on a port too.
   * @param token The bearer token that each call must send.
   * @returns the bound address.
   * @throws {ApiError} `LISTEN_FAILED`.
   */
  async openAppPort(address: HostPort, token: string): Promise<HostPort> {
    const app = await AppServer.create(this.#appComponents(), { token });
    const bound = await app.listenOnPort(address);
    this.#onShutdown("app port", () => app.close(listenerCloseTimeoutMs / 2));
    return bound;
  }

  /**
   * Keeps the Redis port until the shutdown, so that no other user can take it between two Redis
   * listeners. While none serves it, connections are closed.
   * @param descriptor The port's listening socket, if the parent process has passed it.
   * @throws {ApiError} `LISTEN_FAILED`.
   */
  async holdRedisPort(server: Server, port: number, descriptor?: number): Promise<void> {
    server.on("connection", (socket: Socket) => {
      if (server.listenerCount("connection") === 1) socket.destroy();
    });
    const address = descriptor === undefined ? { host: "127.0.0.1", port } : { fd: descriptor };
    try {
      await once(server.listen(address, apiLimits.waitingConnections), "listening");
    } catch (cause) {
      const message =
        `cannot open the Redis port ${port} (${errorMessage(cause)}). Whoever has it gets the ` +
        "sessions of programs that connect there. Stop that program, or write another " +
        "redis.port. With 0 there is only the unix socket";
      throw new ApiError("LISTEN_FAILED", message, { cause });
    }
    server.on("error", (err) => this.#components.logger.warn({ err }, "the Redis port has failed"));
    this.#onShutdown("Redis port", async () => void server.close());
  }

  /** Call it when the node has started. The port opens when a configuration needs it. */
  addSqsPort(address: SqsAddress): SqsPort {
    const { node, health, isInPod, memory } = this.#components;
    const isSameUserOnly = !isInPod && process.platform === "linux";
    const own = { work: node.work, health, memory, isSameUserOnly };
    const sqs = new SqsPort(address, { ...this.#server, ...own });
    this.#sqs = sqs;
    this.#onShutdown("SQS listener", () => sqs.close());
    return sqs;
  }

  #opsServer(): OpsServer {
    const { opsNode: node = this.#components.node } = this.#components;
    const ops = new OpsServer({ ...this.#server, node, version: packageVersion() });
    this.#onShutdown("ops listener", () => ops.close());
    return ops;
  }

  #appComponents(): Parameters<typeof AppServer.create>[0] {
    return {
      ...this.#server,
      clock: realClock,
      routes: appRoutes(this.#server),
      streamRoutes: this.#streamRoutes,
    };
  }

  #onShutdown(name: string, end: () => Promise<void>): void {
    this.#components.shutdown.add({ name, timeoutMs: listenerCloseTimeoutMs, end });
  }
}
