#!/usr/bin/env node
/**
 * The entry point of the sidecar. It starts the sidecar, and shuts it down on a signal or when the
 * parent process ends.
 *
 *     node sidecar/main.js --config FILE [--parent-pipe FD] [--redis-port-fd FD] [--sqs-port-fd FD]
 *       [--log-level LEVEL]
 *     node sidecar/main.js --control HOST:PORT --token-file FILE --trust-bundle-pem TEXT
 *       --state-folder DIR --pod-ip IP[,IP] [the options of `arguments.ts`]
 */
import "../runtime/process/small-start.ts";
import { finishStartup } from "../runtime/process/v8-settings.ts";
import type { MemoryAlarm } from "../runtime/process/memory-alarm.ts";
import { Socket } from "node:net";
import { ApiError } from "./http/problems/api-error.ts";
import { type Arguments, readArguments } from "./process/arguments.ts";
import { NodeError } from "./node/index.ts";
import { signalProgram, watchParent } from "../runtime/process/parent-pipe.ts";
import { createLogger, type RootLogger } from "../runtime/index.ts";
import type { Sidecar } from "./process/sidecar.ts";
import { stopSignal } from "./process/signals.ts";
import { watchMemory } from "./process/watch-memory.ts";
import { TransportError } from "./peers/transport/index.ts";
import { errorMessage } from "../runtime/error-message.ts";

/** Exit codes: 0 graceful shutdown, 1 failure, 2 invalid arguments or configuration. */
const exitCode = { failed: 1, refused: 2 } as const;

function refuse(error: unknown): never {
  const message = errorMessage(error);
  process.stderr.write(`spillway-sidecar: ${message}\n`);
  process.exit(exitCode.refused);
}

/** When the parent process ends for any reason, kills the application and shuts down. */
function endWithParent(fd: number, sidecar: Sidecar, logger: RootLogger): void {
  // A socket, because reading a file would block one of libuv's four threads forever.
  watchParent(new Socket({ fd, readable: true, writable: false }), (program) => {
    logger.forComponent("sidecar:main").warn({}, "the parent process has ended. Stopping too");
    if (program !== null) signalProgram(program, "SIGKILL");
    void sidecar.stop("end of the parent", { drain: false }).finally(() => {
      process.exit(exitCode.failed);
    });
  });
}

async function start(args: Arguments, logger: RootLogger, memory: MemoryAlarm): Promise<Sidecar> {
  // A sidecar loads either the YAML parser or the control client.
  if (args.source === "file") {
    const { startFromFile } = await import("./process/file-source.ts");
    const { configFile, redisDescriptor, sqsDescriptor } = args;
    return startFromFile(configFile, { logger, memory, redisDescriptor, sqsDescriptor });
  }
  const { startFromOperator } = await import("./process/operator-source.ts");
  const failed = (error: unknown): void => {
    logger.forComponent("sidecar:main").fatal({ err: error }, "the sidecar cannot start");
    void logger.flush().finally(() => process.exit(exitCode.failed));
  };
  return startFromOperator({ ...args.options, failed, memory }, logger);
}

/**
 * Whether the error tells the user what to fix. Any other is a bug, and is shown with its stack.
 */
async function isExpected(error: unknown, args: Arguments): Promise<boolean> {
  const expected = [ApiError, NodeError, TransportError];
  if (expected.some((type) => error instanceof type)) return true;
  return args.source === "file"
    ? error instanceof (await import("./process/config.ts")).ConfigError
    : error instanceof (await import("./control/index.ts")).ControlError;
}

async function main(): Promise<void> {
  let args: Arguments;
  try {
    args = readArguments();
  } catch (error) {
    return refuse(error);
  }
  const logger = createLogger({ level: args.logLevel });
  const memory = watchMemory(logger.forComponent("sidecar:main"));
  let sidecar: Sidecar;
  // The start may restore a queue, which a signal must not end unsaved.
  const supervised = args.parentPipe === undefined ? undefined : stopSignal({ isSupervised: true });
  try {
    sidecar = await start(args, logger, memory);
  } catch (error) {
    if (!(await isExpected(error, args))) throw error;
    return refuse(error);
  }
  void (supervised ?? stopSignal()).then(async (signal) => {
    const isClean = await sidecar.stop(signal, { drain: true });
    await logger.flush();
    process.exit(isClean ? 0 : exitCode.failed);
  });
  if (args.parentPipe !== undefined) endWithParent(args.parentPipe, sidecar, logger);
  await sidecar.ready();
  finishStartup();
  logger.forComponent("sidecar:main").info({ addresses: sidecar.addresses }, "ready");
}

await main();
