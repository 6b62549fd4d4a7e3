/**
 * The components of a sidecar process, and the order in which they stop. A `ConfigSource` decides
 * which listeners open, and when the node starts and changes. There are two sources:
 * `file-source.ts` and `operator-source.ts`.
 */
import { writeFileSync } from "node:fs";
import type { NodeConfig } from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import {
  createMetrics,
  Health,
  type Logger,
  type Metrics,
  realRandom,
  realTimers,
  realWallClock,
  type RootLogger,
  Shutdown,
} from "../../runtime/index.ts";
import type { MemoryAlarm } from "../../runtime/process/memory-alarm.ts";
import { apiMetrics } from "../http/metrics.ts";
import { ApiError } from "../http/problems/api-error.ts";
import {
  type NodeResources,
  type RunningNode,
  startNode,
  type StartNodeComponents,
} from "../node/index.ts";
import type { NodeService } from "../node/ports.ts";
import { createRedisServer } from "../sessions/api/redis/listener.ts";
import type { RedisAddressOf } from "../sessions/service/tier-resource.ts";
import { Deliveries } from "../work/api/push/deliveries.ts";
import { isAcceptedByOwnUser } from "../work/api/push/own-listener.ts";
import { type HostPort, listenerCloseTimeoutMs, Listeners } from "./listeners.ts";
import type { SqsPort } from "./sqs-port.ts";
import { unconfiguredNode } from "./unconfigured-node.ts";

/** The addresses of a sidecar's open listeners. This is the content of its ready file. */
export interface SidecarAddresses {
  readonly peer?: HostPort;
  readonly appSocket?: string;
  readonly admin?: HostPort;
  readonly ops?: HostPort;
}

export interface SidecarOptions {
  /** The root logger, from which each component derives its own. */
  readonly logger: RootLogger;
  /** Without it, the node never considers memory to be short. */
  readonly memory?: MemoryAlarm | undefined;
  /** The file that `writeReadyFile` writes, or "" for none. */
  readonly readyFile: string;
  /** The listening socket of the Redis port, if the parent holds it. @default it binds the port */
  readonly redisDescriptor?: number | undefined;
  /** The same for the SQS port. */
  readonly sqsDescriptor?: number | undefined;
  /**
   * Whether its loopback is that of a pod, whose containers it trusts. Otherwise its sockets, its
   * ports and its pushed jobs are only for this process's user. @default false
   */
  readonly isInPod?: boolean;
  /** Whether it runs inside a user's program, whose process it must not measure. @default false */
  readonly isEmbedded?: boolean;
  /** Called last when the sidecar stops, but not if it fails to start. */
  readonly onStopped?: () => void;
}

/** Where a sidecar gets its configuration from. */
export interface ConfigSource {
  /** The first part of startup. An error here means that the sidecar refuses to start. */
  start(): Promise<void>;
  /** The rest of startup, which runs after the signal handlers are installed. */
  ready(): Promise<void>;
}

/** The components that a `ConfigSource` adds to those that every node gets. */
export type NodeExtras = Omit<StartNodeComponents, "logger" | "metrics" | "health" | "memory">;

export class Sidecar {
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly health = new Health();
  readonly shutdown: Shutdown;
  /** They may open before the node has started, and return NOT_CONFIGURED until it has. */
  readonly listeners: Listeners;
  readonly #options: SidecarOptions;
  readonly #deliveries: Deliveries;
  readonly #source: ConfigSource;
  #node: RunningNode | undefined;
  #sqs: SqsPort | undefined;
  #addresses: SidecarAddresses = {};

  private constructor(options: SidecarOptions, createSource: (sidecar: Sidecar) => ConfigSource) {
    this.metrics = createMetrics({ processMetrics: options.isEmbedded !== true });
    const { metrics, health } = this;
    this.#options = options;
    this.logger = options.logger.forComponent("sidecar:main");
    this.shutdown = new Shutdown({ timers: realTimers, logger: this.logger });
    this.onShutdown("node", async () => this.#node?.close("the sidecar ends"));
    const unconfigured = unconfiguredNode(health);
    const node = nodeProxy(() => this.#node?.service ?? unconfigured);
    const logger = options.logger.forComponent("sidecar:api");
    const apiHandles = metrics.register(apiMetrics);
    const isInPod = options.isInPod === true;
    this.#deliveries = new Deliveries({
      node,
      logger,
      metrics: apiHandles,
      timers: realTimers,
      wallClock: realWallClock,
      random: realRandom,
      ...(!isInPod && process.platform === "linux" && { isTrusted: isAcceptedByOwnUser }),
    });
    this.listeners = new Listeners({
      node,
      opsNode: nodeProxy(() => this.#node?.opsService ?? unconfigured),
      logger,
      apiMetrics: apiHandles,
      metrics,
      health,
      memory: options.memory,
      shutdown: this.shutdown,
      isInPod,
    });
    this.#source = createSource(this);
  }

  /** Creates the components and starts the source. Errors of the source are rethrown. */
  static async start(
    options: SidecarOptions,
    createSource: (sidecar: Sidecar) => ConfigSource,
  ): Promise<Sidecar> {
    const sidecar = new Sidecar(options, createSource);
    try {
      await sidecar.#source.start();
    } catch (error) {
      await sidecar.#deliveries.close(0);
      await sidecar.shutdown.run();
      throw error;
    }
    return sidecar;
  }

  /** Undefined until `startNode` has succeeded. */
  get node(): RunningNode | undefined {
    return this.#node;
  }

  get addresses(): SidecarAddresses {
    return this.#addresses;
  }

  /** Completes startup. Call it after the signal handlers are installed. */
  ready(): Promise<void> {
    return this.#source.ready();
  }

  /**
   * Starts the node with its first configuration. Call it only once.
   * @param onStarted Runs before the push deliveries start to take jobs.
   */
  async startNode(
    config: NodeConfig,
    resources: NodeResources,
    extras: NodeExtras = {},
    onStarted?: (node: RunningNode) => void,
  ): Promise<void> {
    const { logger, memory } = this.#options;
    const { metrics, health } = this;
    const socketPath = config.listeners?.redisSocket ?? "";
    const isSameUserOnly = this.#options.isInPod !== true;
    // Outside a pod the port is held from the start, though its listener may wait for the ring.
    const heldPort = isSameUserOnly && socketPath !== "" ? redisPortOf(resources) : 0;
    const held = heldPort === 0 ? undefined : createRedisServer();
    const redisAddressOf: RedisAddressOf = ({ settings: { redis } }) => {
      if (redis === undefined || socketPath === "") return undefined;
      const { port } = redis;
      return { socketPath, port, isSameUserOnly, server: port === heldPort ? held : undefined };
    };
    const onGraceOver = (): void => this.#sqs?.returnHidden();
    const components = { ...extras, logger, metrics, health, memory, redisAddressOf, onGraceOver };
    const node = await startNode(config, resources, components);
    this.#node = node;
    if (held) await this.listeners.holdRedisPort(held, heldPort, this.#options.redisDescriptor);
    const { host, port } = node.peerAddress;
    this.addAddresses({ peer: { host, port } });
    onStarted?.(node);
    this.#deliveries.configure(resources.capabilities);
    const descriptor = this.#options.sqsDescriptor;
    this.#sqs = this.listeners.addSqsPort({ port: config.listeners?.sqsPort ?? 0, descriptor });
    await this.#sqs.configure(resources);
    // Outside a pod, the port may be another user's.
    const { whyNotOpen } = this.#sqs;
    if (isSameUserOnly && whyNotOpen !== undefined) throw new ApiError("LISTEN_FAILED", whyNotOpen);
  }

  /** Applies a later configuration to the running node. */
  configure(config: NodeConfig, resources: NodeResources): void {
    this.#node?.configure(resources, config);
    this.#deliveries.configure(resources.capabilities);
    void this.#sqs?.configure(resources);
  }

  addAddresses(opened: SidecarAddresses): void {
    this.#addresses = { ...this.#addresses, ...opened };
  }

  writeReadyFile(): void {
    const { readyFile } = this.#options;
    if (readyFile === "") return;
    writeFileSync(readyFile, JSON.stringify(this.#addresses), { mode: 0o600 });
  }

  /** Adds a shutdown step, which runs before those added earlier. */
  onShutdown(name: string, end: () => Promise<void>): void {
    this.shutdown.add({ name, timeoutMs: listenerCloseTimeoutMs, end });
  }

  /**
   * Shuts down gracefully: drains, stops the push deliveries, and then closes everything else in
   * the reverse order of starting. The node is closed last.
   * @returns whether every step succeeded in time.
   */
  async stop(reason: string, options: { readonly drain: boolean }): Promise<boolean> {
    this.logger.info({ reason }, "ending");
    const drained = options.drain ? this.#node?.drain() : undefined;
    // The application has exited, so the drain would wait for its hidden messages in vain.
    this.#sqs?.returnHidden();
    await drained;
    await this.#deliveries.close(0);
    const isClean = await this.shutdown.run();
    this.#options.onStopped?.();
    return isClean;
  }
}

/** The Redis port of the tier whose front a node is, or 0. */
function redisPortOf({ tiers }: NodeResources): number {
  const tier = tiers.find(({ settings, ring }) => settings.redis && ring?.part.front !== false);
  return tier?.settings.redis?.port ?? 0;
}

/** A proxy that forwards every call to whichever node `current` returns at that time. */
function nodeProxy(current: () => NodeService): NodeService {
  return {
    get configured() {
      return current().configured;
    },
    get work() {
      return current().work;
    },
    get inspector() {
      return current().inspector;
    },
    get sessions() {
      return current().sessions;
    },
    peers: () => current().peers(),
    rings: () => current().rings?.() ?? [],
    reliefs: () => current().reliefs?.() ?? [],
    readiness: () => current().readiness(),
    drain: (options) => current().drain(options),
  };
}
