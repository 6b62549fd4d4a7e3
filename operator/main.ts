#!/usr/bin/env node
/**
 * The operator's entry point, and its only file that handles signals and exits the process.
 *
 *     node operator/main.js [--namespace NAME] [--kubeconfig FILE] [--log-level LEVEL] …
 *
 * Exit codes: 0 after a graceful shutdown, 1 after a failure, 2 if it refused to start.
 */
import "../runtime/process/small-start.ts";
import { createLogger, type RootLogger } from "../runtime/index.ts";
import { ConfigError, type OperatorConfig, readConfig } from "./config.ts";
import { Operator } from "./operator.ts";
import { ApiError, keepHeapSmall } from "./kubernetes/index.ts";

const exitCode = { failed: 1, refused: 2 } as const;

function refuse(error: Error): never {
  process.stderr.write(`spillway-operator: ${error.message}\n`);
  process.exit(exitCode.refused);
}

function configOrRefuse(): OperatorConfig {
  try {
    return readConfig();
  } catch (error) {
    if (error instanceof ConfigError) return refuse(error);
    throw error;
  }
}

async function start(config: OperatorConfig, logger: RootLogger): Promise<Operator> {
  const log = logger.forComponent("operator:main");
  try {
    return await Operator.start(config, {
      logger,
      onFailed: (error) => {
        log.fatal({ err: error }, "the operator cannot continue");
        void logger.flush().finally(() => process.exit(exitCode.failed));
      },
    });
  } catch (error) {
    if (error instanceof ApiError) return refuse(error);
    throw error;
  }
}

/** The first signal starts a graceful shutdown. A second one exits at once. */
function shutDownOnSignals(operator: Operator, logger: RootLogger): void {
  let isShuttingDown = false;
  const shutDown = (signal: string): void => {
    if (isShuttingDown) process.exit(exitCode.failed);
    isShuttingDown = true;
    void operator.end(signal).then(async (clean) => {
      await logger.flush();
      process.exit(clean ? 0 : exitCode.failed);
    });
  };
  process.on("SIGTERM", shutDown);
  process.on("SIGINT", shutDown);
}

keepHeapSmall();
const config = configOrRefuse();
const logger = createLogger({ level: config.logLevel });
shutDownOnSignals(await start(config, logger), logger);
