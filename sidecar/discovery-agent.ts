#!/usr/bin/env node
/**
 * The entry point of the discovery agent: one process on each Kubernetes node, in the host's
 * network. For clusters whose pod network has no multicast, it forwards authenticated announcements
 * between the local sidecars and the multicast group on the host's interfaces. It can neither
 * create nor verify announcements: the sidecars decide which to trust.
 *
 *     node sidecar/discovery-agent.js --control HOST:PORT --token-file FILE
 *       --trust-bundle-pem PEM --state-folder DIR --host-ip IP
 *       [--port 17081] [--admin-port 17082] [--group 239.255.77.77] [--group-port 7077]
 *       [--interfaces NAME,…] [--skip-interfaces REGEXP] [--log-level LEVEL]
 *
 *     --control           the operator's control listener, the same as for a sidecar
 *     --token-file        projected ServiceAccount token with the audience spillway.dev, by which
 *                         the operator identifies this pod and issues the agent's certificate
 *     --trust-bundle-pem  PEM of the cluster's CAs: key `trustBundle` of the ConfigMap
 *                         `spillway-trust-bundle`, which the operator writes beside the DaemonSet
 *     --state-folder      stores the certificate across restarts (an emptyDir); announcements are
 *                         never stored
 *     --host-ip           the host's address (status.hostIP), to which both listeners are bound
 *     --port              for sidecars, over mutual TLS
 *     --admin-port        /healthz, /readyz, /metrics
 *     --group, --group-port, --interfaces, --skip-interfaces
 *                         the multicast group and the interfaces on which to join it; by default
 *                         all that are up, except those of container plugins
 *
 * Exit codes: 0 graceful shutdown, 1 failure, 2 invalid arguments.
 */
import "../runtime/process/small-start.ts";
import { finishStartup } from "../runtime/process/v8-settings.ts";
import { AgentError } from "./peers/agent/index.ts";
import { type AgentArguments, readAgentArguments } from "./process/agent-arguments.ts";
import { DiscoveryAgent } from "./process/agent-process.ts";
import { ApiError } from "./http/problems/api-error.ts";
import { ControlError } from "./control/index.ts";
import { MulticastError } from "./peers/multicast/index.ts";
import { createLogger, type RootLogger } from "../runtime/index.ts";
import { errorMessage } from "../runtime/error-message.ts";

const exitCode = { failed: 1, refused: 2 } as const;

function refuse(error: unknown): never {
  const message = errorMessage(error);
  process.stderr.write(`spillway-discovery-agent: ${message}\n`);
  process.exit(exitCode.refused);
}

/** The first signal starts a graceful shutdown. A second one exits immediately. */
function endOnSignals(agent: DiscoveryAgent, logger: RootLogger): void {
  let ending = false;
  const end = (signal: string): void => {
    if (ending) process.exit(exitCode.failed);
    ending = true;
    void agent.stop(signal).then(async (clean) => {
      await logger.flush();
      process.exit(clean ? 0 : exitCode.failed);
    });
  };
  process.on("SIGTERM", end);
  process.on("SIGINT", end);
}

function argumentsOrRefuse(): AgentArguments {
  try {
    return readAgentArguments();
  } catch (error) {
    return refuse(error);
  }
}

async function main(): Promise<void> {
  const args = argumentsOrRefuse();
  const logger = createLogger({ level: args.logLevel });
  const failed = (error: unknown): void => {
    logger.forComponent("agent:main").fatal({ err: error }, "the discovery agent cannot continue");
    void logger.flush().finally(() => process.exit(exitCode.failed));
  };
  try {
    const agent = await DiscoveryAgent.start({ ...args, failed }, logger);
    endOnSignals(agent, logger);
    finishStartup();
  } catch (error) {
    const expected = [AgentError, ApiError, ControlError, MulticastError];
    if (expected.some((type) => error instanceof type)) return refuse(error);
    throw error;
  }
}

await main();
