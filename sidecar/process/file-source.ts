/** A sidecar that is configured by a file, as under `spillway up`. */
import { clone, equals } from "@bufbuild/protobuf";
import {
  type NodeConfig,
  NodeConfigSchema,
} from "../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { errorMessage } from "../../runtime/error-message.ts";
import { type Logger, realTimers, type RootLogger, type Timers } from "../../runtime/index.ts";
import type { MemoryAlarm } from "../../runtime/memory-alarm.ts";
import { readNodeConfig, watchNodeConfig } from "./config.ts";
import { Resources } from "./resources.ts";
import { type ConfigSource, Sidecar } from "./sidecar.ts";
import { renameSync, writeFileSync } from "node:fs";
import type { RunningNode } from "../node/index.ts";

/**
 * Reads the configuration and starts everything that it names.
 * @throws {ConfigError} if the file is invalid.
 * @throws {NodeError} if the identity or a contract is invalid.
 * @throws {ApiError | TransportError} if a listener cannot be opened.
 */
export async function startFromFile(
  configFile: string,
  logger: RootLogger,
  memory: MemoryAlarm,
): Promise<Sidecar> {
  const config = readNodeConfig(configFile);
  const { ownProgramsOnly, listeners } = config;
  return Sidecar.start(
    { logger, memory, ownProgramsOnly, readyFile: listeners?.readyFile ?? "" },
    (sidecar) => new FileSource(sidecar, configFile, config),
  );
}

class FileSource implements ConfigSource {
  readonly #sidecar: Sidecar;
  readonly #file: string;
  readonly #resources: Resources;
  #config: NodeConfig;

  constructor(sidecar: Sidecar, file: string, config: NodeConfig) {
    this.#sidecar = sidecar;
    this.#file = file;
    this.#config = config;
    this.#resources = new Resources(config.sharedMemoryFolder);
  }

  /** Starts the node first, so that no listener ever returns NOT_CONFIGURED. */
  async start(): Promise<void> {
    const sidecar = this.#sidecar;
    const { resources, refusals } = this.#resources.update(this.#config);
    this.#reportRefusals(refusals);
    await sidecar.startNode(this.#config, resources);
    const { admin, opsSocket = "", appSocket = "" } = this.#config.listeners ?? {};
    if (admin !== undefined) {
      const { host, port } = admin;
      sidecar.addAddresses({ admin: await sidecar.listeners.openAdmin({ host, port }) });
    }
    if (opsSocket !== "") await sidecar.listeners.openOpsSocket(opsSocket);
    if (appSocket !== "") {
      await sidecar.listeners.openApp(appSocket);
      sidecar.addAddresses({ appSocket });
    }
  }

  /** Starts watching the configuration file, and writes the ready file. */
  async ready(): Promise<void> {
    const reload = (): void => {
      this.#reload();
    };
    const end = watchNodeConfig(this.#file, reload);
    process.on("SIGHUP", reload);
    this.#sidecar.shutdown.add({ name: "configuration watch", timeoutMs: 100, end });
    // The file may have changed between reading it and watching it.
    if (this.#isChanged()) this.#reload();
    this.#startUnsavedFile();
    this.#sidecar.writeReadyFile();
  }

  #startUnsavedFile(): void {
    const { node, logger, shutdown } = this.#sidecar;
    const path = this.#config.listeners?.unsavedFile ?? "";
    if (path === "" || node === undefined) return;
    const end = maintainUnsavedFile(path, node, { timers: realTimers, logger });
    shutdown.add({ name: "count of unsaved items", timeoutMs: 100, end });
  }

  /** Whether the file differs from the applied configuration, or has become invalid. */
  #isChanged(): boolean {
    try {
      return !equals(NodeConfigSchema, readNodeConfig(this.#file), this.#config);
    } catch {
      return true;
    }
  }

  /** An invalid configuration changes nothing, and is reported by readiness until it is fixed. */
  #reload(): void {
    const { logger, health } = this.#sidecar;
    try {
      const config = readNodeConfig(this.#file);
      const { resources, refusals } = this.#resources.update(config);
      this.#sidecar.configure(config, resources);
      this.#reportRefusals(refusals);
      const needsRestart = !equals(NodeConfigSchema, fixedPart(config), fixedPart(this.#config));
      this.#config = needsRestart ? this.#config : config;
      health.set(
        "configuration",
        needsRestart ? "a change of the configuration needs a restart" : undefined,
      );
      logger.info({ needsRestart }, "configuration applied");
    } catch (error) {
      const message = errorMessage(error);
      health.set("configuration", `the changed configuration is invalid: ${message}`);
      logger.error({ err: error }, "the changed configuration is invalid. Keeping the old one");
    }
  }

  #reportRefusals(refusals: readonly string[]): void {
    const reason = refusals.length === 0 ? undefined : `not used: ${refusals.join("; ")}`;
    this.#sidecar.health.set("resources", reason);
  }
}

/** The settings that only take effect after a restart. */
function fixedPart(config: NodeConfig): NodeConfig {
  const fixed = clone(NodeConfigSchema, config);
  fixed.resources = [];
  fixed.descriptorSets = [];
  if (fixed.discovery !== undefined) fixed.discovery.staticPeers = [];
  return fixed;
}

/** The unsaved file is at most this far out of date. It is only written on a change. */
const unsavedFilePeriodMs = 250;

/**
 * Without an operator, nobody would know how many items a crash has lost. So the sidecar writes the
 * counts to a file, which `spillway up` reads after the process has ended.
 * @returns a function that writes the file one last time and stops updating it.
 */
function maintainUnsavedFile(
  path: string,
  node: Pick<RunningNode, "unsavedItems">,
  { timers, logger }: { readonly timers: Timers; readonly logger: Logger },
): () => void {
  let written = "{}";
  const write = (): void => {
    const text = JSON.stringify(Object.fromEntries(node.unsavedItems()));
    if (text === written) return;
    written = text;
    try {
      writeFileSync(`${path}.new`, text, { mode: 0o600 });
      renameSync(`${path}.new`, path);
    } catch (err) {
      logger.debug({ err }, "cannot record how many items a crash would lose");
    }
  };
  const tick = (): void => {
    write();
    cancel = timers.after(unsavedFilePeriodMs, tick);
  };
  let cancel = timers.after(unsavedFilePeriodMs, tick);
  return () => {
    cancel();
    write();
  };
}
