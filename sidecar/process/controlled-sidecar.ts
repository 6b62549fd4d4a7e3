/**
 * A sidecar in a cluster, configured by the operator. The application's listener opens immediately
 * and returns NOT_CONFIGURED. Startup waits a few seconds for a configuration and then completes
 * anyway, so that an unavailable operator does not block the pod.
 */
import type { MemoryAlarm } from "../../runtime/memory-alarm.ts";
import { writeFileSync } from "node:fs";
import { apiMetrics } from "../http/metrics.ts";
import { ControlClient, controlMetrics } from "../control/index.ts";
import { LateControlledNode, type PodSettings } from "./controlled-node.ts";
import { Deliveries } from "../work/http/deliveries.ts";
import { lateNode, unconfiguredNode } from "./late-node.ts";
import { listenerCloseTimeoutMs, Listeners, type HostPort } from "./listeners.ts";
import type { RunningNode } from "../node/index.ts";
import { openAppToken, openSharedMemory, clearSocketPath, lockQueueFolder } from "./pod-folders.ts";
import { nextIncarnation } from "../../runtime/incarnation.ts";
import {
  createMetrics,
  Health,
  realClock,
  realRandom,
  realTimers,
  realWallClock,
  type RootLogger,
  Shutdown,
} from "../../runtime/index.ts";
import type { OwnPorts } from "./resources.ts";
import type { SidecarAddresses } from "./sidecar.ts";

export interface ControlledSidecarOptions extends PodSettings {
  /** "HOST:PORT" of the operator's control listener. */
  readonly control: string;
  /** The pod's projected ServiceAccount token. */
  readonly tokenFile: string;
  /** The PEM of the CAs that were injected into the pod. */
  readonly trustBundlePem: string;
  /** The folder that stores the incarnation, the certificate and the last configuration. */
  readonly stateFolder: string;
  /** The unix socket of the application API, at most 107 bytes. */
  readonly appSocket: string;
  /** A loopback port that also serves the application API. @default only the socket */
  readonly appPort?: HostPort & {
    /** The file from which applications read the bearer token for this port. */
    readonly tokenFile: string;
  };
  /** The listener for probes and metrics, on the pod's address. Port 0 picks a free one. */
  readonly admin: HostPort;
  /** The listener for operations, on loopback. Port 0 picks a free one. */
  readonly ops: HostPort;
  /** A file to which the bound addresses are written whenever they change, or "" for none. */
  readonly readyFile: string;
  /** The version of the sidecar program. */
  readonly sidecarVersion: string;
  /** Without it, the node never considers memory to be short. */
  readonly memory?: MemoryAlarm;
  /** Called if the node cannot start. Must end the process. */
  readonly failed: (error: unknown) => void;
}

/** Startup completes after this time even without a configuration. */
const configurationWaitMs = 5_000;
const notConfigured = "no configuration has come from the operator yet";

export class ControlledSidecar {
  readonly #options: ControlledSidecarOptions;
  readonly #logger: RootLogger;
  readonly #health = new Health();
  readonly #metrics = createMetrics({ processMetrics: true });
  readonly #shutdown: Shutdown;
  readonly #listeners: Listeners;
  readonly #deliveries: Deliveries;
  readonly #node: LateControlledNode;
  readonly #configured = Promise.withResolvers<void>();
  readonly #incarnation: number;
  #running: RunningNode | undefined;
  #addresses: SidecarAddresses = {};

  private constructor(options: ControlledSidecarOptions, logger: RootLogger) {
    this.#options = options;
    this.#logger = logger;
    this.#shutdown = new Shutdown({
      timers: realTimers,
      logger: logger.forComponent("sidecar:main"),
    });
    const unconfigured = unconfiguredNode(this.#health);
    const service = lateNode(() => this.#node.service ?? unconfigured);
    const api = logger.forComponent("sidecar:api");
    const metrics = this.#metrics.register(apiMetrics);
    this.#incarnation = nextIncarnation(options.stateFolder, realWallClock.nowEpochMs());
    this.#deliveries = new Deliveries({
      node: service,
      logger: api,
      metrics,
      timers: realTimers,
      wallClock: realWallClock,
      random: realRandom,
    });
    this.#node = new LateControlledNode(options, {
      logger,
      metrics: this.#metrics,
      health: this.#health,
      deliveries: this.#deliveries,
      incarnation: this.#incarnation,
      ownPorts: ownPortsOf(options),
      started: (node) => {
        this.#started(node);
      },
      failed: options.failed,
      memory: options.memory,
    });
    this.#listeners = new Listeners({
      node: service,
      logger: api,
      apiMetrics: metrics,
      metrics: this.#metrics,
      health: this.#health,
      shutdown: this.#shutdown,
    });
    this.#health.set("control", notConfigured);
  }

  /** The addresses of the listeners that are open. */
  get addresses(): SidecarAddresses {
    return this.#addresses;
  }

  /**
   * Opens the application and operations listeners, and starts connecting to the operator.
   * @throws {ApiError} if a listener cannot be opened.
   * @throws {ControlError} if the trust bundle, the state folder or the queue folder is unusable.
   */
  static async start(
    options: ControlledSidecarOptions,
    logger: RootLogger,
  ): Promise<ControlledSidecar> {
    const { queueFolder: volume } = options;
    const queueFolder = volume === undefined ? undefined : lockQueueFolder(volume);
    const place = { ...withSharedMemory(options, logger), queueFolder };
    const sidecar = new ControlledSidecar(place, logger);
    await sidecar.#start();
    return sidecar;
  }

  /**
   * Completes startup when the first configuration has arrived, or after 5 s without one. The
   * startup probe fails until then, because the admin listener is not open.
   * @throws {ApiError} if the admin listener cannot be opened.
   */
  async ready(): Promise<void> {
    await this.#waitForConfiguration();
    if (this.#shutdown.hasStarted) return;
    const bound = await this.#listeners.openAdmin(this.#options.admin);
    this.#addresses = { ...this.#addresses, admin: bound };
    this.#writeReadyFile();
  }

  /**
   * Shuts down gracefully: drains, and then closes the listeners, the control stream and the node.
   * @returns whether every step succeeded in time.
   */
  async end(reason: string, options: { readonly drain: boolean }): Promise<boolean> {
    this.#logger.forComponent("sidecar:main").info({ reason }, "ending");
    if (options.drain) await this.#running?.drain();
    await this.#deliveries.close(0);
    return this.#shutdown.run();
  }

  async #start(): Promise<void> {
    const { appSocket, appPort, ops } = this.#options;
    this.#endLater("node", async () => this.#running?.close("the sidecar ends"));
    clearSocketPath(appSocket);
    await this.#listeners.openApp(appSocket);
    if (appPort !== undefined) {
      await this.#listeners.openAppPort(appPort, openAppToken(appPort.tokenFile));
    }
    this.#addresses = { appSocket, ops: await this.#listeners.openOps(ops) };
    const client = await ControlClient.start(
      {
        address: this.#options.control,
        tokenFile: this.#options.tokenFile,
        trustBundlePem: this.#options.trustBundlePem,
        stateFolder: `${this.#options.stateFolder}/control`,
        sidecarVersion: this.#options.sidecarVersion,
        incarnation: this.#incarnation,
      },
      {
        node: this.#node,
        clock: realClock,
        wallClock: realWallClock,
        timers: realTimers,
        random: realRandom,
        logger: this.#logger.forComponent("sidecar:control"),
        metrics: this.#metrics.register(controlMetrics),
      },
    );
    this.#endLater("control stream", () => client.stop());
  }

  async #waitForConfiguration(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = realTimers.after(configurationWaitMs, () => {
      const waitedMs = configurationWaitMs;
      const message = `${notConfigured}. The application starts, but its calls get NOT_CONFIGURED`;
      this.#logger.forComponent("sidecar:main").warn({ waitedMs }, message);
      resolve();
    });
    await Promise.race([this.#configured.promise, promise]);
    cancel();
  }

  #started(node: RunningNode): void {
    this.#running = node;
    const { host, port } = node.peerAddress;
    this.#addresses = { ...this.#addresses, peer: { host, port } };
    this.#health.set("control", undefined);
    this.#configured.resolve();
    if (this.#addresses.admin !== undefined) this.#writeReadyFile();
  }

  #writeReadyFile(): void {
    const { readyFile } = this.#options;
    if (readyFile === "") return;
    writeFileSync(readyFile, JSON.stringify(this.#addresses), { mode: 0o600 });
  }

  #endLater(name: string, end: () => Promise<void>): void {
    this.#shutdown.add({ name, timeoutMs: listenerCloseTimeoutMs, end });
  }
}

/**
 * Creates the folder for session tables. An application that runs as root can block its path for
 * good, because the volume lets nobody move files that others own. The sidecar then runs without
 * session tables, but its queues work.
 */
function withSharedMemory(
  options: ControlledSidecarOptions,
  logger: RootLogger,
): ControlledSidecarOptions {
  const { shmFolder, ...others } = options;
  if (shmFolder === undefined) return options;
  try {
    openSharedMemory(shmFolder);
    return options;
  } catch (err) {
    const message = `no session tables, because ${shmFolder} cannot be created. Delete the pod, or the file that is in the way`;
    logger.forComponent("sidecar:main").error({ err }, message);
    return others;
  }
}

function ownPortsOf({ peerPort, admin, ops, appPort }: ControlledSidecarOptions): OwnPorts {
  return new Map([
    [peerPort, "other sidecars"],
    [admin.port, "probes and metrics"],
    [ops.port, "operations"],
    ...(appPort === undefined ? [] : [[appPort.port, "calls of the application"] as const]),
  ]);
}
