/**
 * A sidecar that is configured by a file: its components, their start and shutdown, and reloading.
 */
import { writeFileSync } from "node:fs";
import { clone, equals } from "@bufbuild/protobuf";
import {
  type NodeConfig,
  NodeConfigSchema,
} from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { apiMetrics } from "../http/metrics.ts";
import { readNodeConfig, watchNodeConfig } from "./config.ts";
import { Deliveries } from "../work/http/deliveries.ts";
import { isAcceptedByOwnUser } from "../work/http/own-listener.ts";
import { listenerCloseTimeoutMs, Listeners, type HostPort } from "./listeners.ts";
import { type RunningNode, startNode } from "../node/index.ts";
import { Resources } from "./resources.ts";
import { maintainUnsavedFile } from "./unsaved-file.ts";
import {
  createMetrics,
  Health,
  type Logger,
  realRandom,
  realTimers,
  realWallClock,
  type RootLogger,
  Shutdown,
} from "../../runtime/index.ts";
import type { MemoryAlarm } from "../../runtime/memory-alarm.ts";
import { errorMessage } from "../../runtime/error-message.ts";

/** The addresses of a sidecar's open listeners. This is the content of its ready file. */
export interface SidecarAddresses {
  readonly peer?: HostPort;
  readonly appSocket?: string;
  readonly admin?: HostPort;
  readonly ops?: HostPort;
}

interface SidecarParts {
  readonly configFile: string;
  readonly config: NodeConfig;
  readonly logger: Logger;
  readonly node: RunningNode;
  readonly resources: Resources;
  readonly deliveries: Deliveries;
  readonly health: Health;
  readonly shutdown: Shutdown;
  readonly addresses: SidecarAddresses;
}

export class Sidecar {
  readonly addresses: SidecarAddresses;
  readonly #readyFile: string;
  readonly #parts: SidecarParts;
  #config: NodeConfig;

  private constructor(parts: SidecarParts) {
    this.addresses = parts.addresses;
    this.#readyFile = parts.config.listeners?.readyFile ?? "";
    this.#parts = parts;
    this.#config = parts.config;
  }

  /**
   * Reads the configuration and starts everything that it names.
   * @throws {ConfigError} if the file is invalid.
   * @throws {NodeError} if the identity or a contract is invalid.
   * @throws {ApiError | TransportError} if a listener cannot be opened.
   */
  static async start(
    configFile: string,
    rootLogger: RootLogger,
    memory: MemoryAlarm,
  ): Promise<Sidecar> {
    const config = readNodeConfig(configFile);
    const logger = rootLogger.forComponent("sidecar:main");
    const metrics = createMetrics({ processMetrics: true });
    const health = new Health();
    const shutdown = new Shutdown({ timers: realTimers, logger });
    const resources = new Resources(config.sharedMemoryFolder);
    const taken = resources.update(config);
    tellRefusals(health, taken.refusals);
    const node = await startNode(config, taken.resources, {
      logger: rootLogger,
      memory,
      metrics,
      health,
    });
    shutdown.add({
      name: "node",
      timeoutMs: listenerCloseTimeoutMs,
      end: () => node.close("the sidecar ends"),
    });
    const api = rootLogger.forComponent("sidecar:api");
    const apiHandles = metrics.register(apiMetrics);
    const { service } = node;
    const deliveries = new Deliveries({
      node: service,
      logger: api,
      metrics: apiHandles,
      timers: realTimers,
      wallClock: realWallClock,
      random: realRandom,
      ...(config.ownProgramsOnly && { isTrusted: isAcceptedByOwnUser }),
    });
    deliveries.configure(taken.resources.capabilities);
    const shared = { logger: api, apiMetrics: apiHandles, metrics, health, shutdown };
    const listeners = new Listeners({ node: service, ...shared });
    const { admin, opsSocket = "", appSocket = "" } = config.listeners ?? {};
    let addresses: SidecarAddresses = { peer: plain(node.peerAddress) };
    if (admin !== undefined) {
      addresses = { ...addresses, admin: await listeners.openAdmin(plain(admin)) };
    }
    if (opsSocket !== "") await listeners.openOpsSocket(opsSocket);
    if (appSocket !== "") {
      await listeners.openApp(appSocket);
      addresses = { ...addresses, appSocket };
    }
    return new Sidecar({
      configFile,
      config,
      logger,
      node,
      resources,
      deliveries,
      health,
      shutdown,
      addresses,
    });
  }

  /** Starts watching the configuration file, and writes the ready file. */
  async ready(): Promise<void> {
    const stop = watchNodeConfig(this.#parts.configFile, () => {
      this.#reload();
    });
    process.on("SIGHUP", () => {
      this.#reload();
    });
    this.#parts.shutdown.add({ name: "configuration watch", timeoutMs: 100, end: stop });
    // The file may have changed between reading it and watching it.
    if (this.#isChanged()) this.#reload();
    this.#keepUnsavedFile();
    if (this.#readyFile === "") return;
    writeFileSync(this.#readyFile, JSON.stringify(this.addresses), { mode: 0o600 });
  }

  /**
   * Shuts down gracefully: drains, and then closes the listeners and the node.
   * @returns whether every step succeeded in time.
   */
  async end(reason: string, options: { readonly drain: boolean }): Promise<boolean> {
    const { logger, node, deliveries, shutdown } = this.#parts;
    logger.info({ reason }, "ending");
    if (options.drain) {
      await node.drain();
    }
    await deliveries.close(0);
    return shutdown.run();
  }

  #keepUnsavedFile(): void {
    const { config, node, logger, shutdown } = this.#parts;
    const path = config.listeners?.unsavedFile ?? "";
    if (path === "") return;
    const end = maintainUnsavedFile(path, node, { timers: realTimers, logger });
    shutdown.add({ name: "count of unsaved items", timeoutMs: 100, end });
  }

  /** Whether the file differs from the applied configuration, or has become invalid. */
  #isChanged(): boolean {
    try {
      return !equals(NodeConfigSchema, readNodeConfig(this.#parts.configFile), this.#config);
    } catch {
      return true;
    }
  }

  /** An invalid configuration changes nothing, and is reported by readiness until it is fixed. */
  #reload(): void {
    const { configFile, logger, node, resources, health, deliveries } = this.#parts;
    try {
      const config = readNodeConfig(configFile);
      const taken = resources.update(config);
      node.configure(taken.resources, config);
      deliveries.configure(taken.resources.capabilities);
      tellRefusals(health, taken.refusals);
      const needsRestart = !equals(NodeConfigSchema, fixedPart(config), fixedPart(this.#config));
      this.#config = needsRestart ? this.#config : config;
      health.set(
        "configuration",
        needsRestart ? "a change of the configuration needs a restart" : undefined,
      );
      logger.info({ needsRestart }, "configuration taken");
    } catch (error) {
      const message = errorMessage(error);
      health.set("configuration", `the changed configuration is invalid: ${message}`);
      logger.error({ err: error }, "the changed configuration is invalid. Keeping the old one");
    }
  }
}

function tellRefusals(health: Health, refusals: readonly string[]): void {
  const reason = refusals.length === 0 ? undefined : `not used: ${refusals.join("; ")}`;
  health.set("resources", reason);
}

/** The settings that only take effect after a restart. */
function fixedPart(config: NodeConfig): NodeConfig {
  const fixed = clone(NodeConfigSchema, config);
  fixed.resources = [];
  fixed.descriptorSets = [];
  if (fixed.discovery !== undefined) fixed.discovery.staticPeers = [];
  return fixed;
}

function plain({ host, port }: HostPort): HostPort {
  return { host, port };
}
