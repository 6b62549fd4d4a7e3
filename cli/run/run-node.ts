/** Runs the node of a file in this process. */
import { createLogger, type LogLevel } from "../../runtime/index.ts";
import { CodedError } from "../../runtime/pure/coded-error.ts";
import type { NodeExtras } from "../../sidecar/process/sidecar.ts";
import { stopSignal } from "../../sidecar/process/signals.ts";
import { startStandalone } from "../../sidecar/process/standalone.ts";
import { watchMemory } from "../../sidecar/process/watch-memory.ts";
import type { HostEnvironment } from "../host-environment.ts";
import { InputError } from "../input-error.ts";
import { formatQueues, LocalError, type QueueHeaders, SavedQueues } from "../up/index.ts";
import { loadNode } from "./node-file.ts";

export interface RunOptions {
  readonly environment: HostEnvironment["environment"];
  readonly logLevel: LogLevel;
  /** Deletes the saved queues first. @default false */
  readonly empty?: boolean | undefined;
  readonly extras?: NodeExtras;
}

/**
 * Runs until SIGTERM or SIGINT, and reloads the file on SIGHUP.
 * @returns whether every step of the shutdown has succeeded.
 * @throws {LocalError | InputError} if the node cannot start, or another has its certificate.
 */
export async function runNode(file: string, options: RunOptions): Promise<boolean> {
  const loaded = await loadNode(file, options.environment);
  const saved = new SavedQueues(loaded.folder);
  let restored: QueueHeaders = new Map();
  const onOwned = (): void => {
    if (options.empty === true) saved.clear();
    restored = saved.check(loaded.demands);
  };
  const node = { ...loaded, queueFolder: saved.folder };
  const reload = async (): Promise<typeof node> => {
    const next = await loadNode(file, options.environment);
    saved.check(next.demands);
    return { ...next, queueFolder: saved.folder };
  };
  const logger = createLogger({ level: options.logLevel });
  const memory = watchMemory(logger.forComponent("sidecar:main"));
  const duplicate = Promise.withResolvers<Error>();
  const extras = { ...options.extras, onDuplicate: duplicate.resolve };
  // The start may restore a queue, which a signal must not end unsaved.
  const signalled = stopSignal();
  const sidecar = await startStandalone(node, { logger, memory, reload, extras, onOwned }).catch(
    refuse,
  );
  if (sidecar === undefined) {
    const problem = `another node already runs in ${node.folder}. Stop it, or write another \`folder\`.`;
    throw new InputError("REFUSED", [problem]);
  }
  if (restored.size > 0) sidecar.logger.info({ queues: formatQueues(restored) }, "restored");
  for (const reason of saved.unusedWarnings(restored))
    sidecar.logger.warn({ reason }, "a saved queue is not used");
  const stopped = signalled.then((signal) => sidecar.stop(signal, { drain: true }));
  await sidecar.ready();
  sidecar.logger.info({ name: node.name, addresses: sidecar.addresses }, "started");
  const end = await Promise.race([stopped, duplicate.promise]);
  if (end instanceof Error) await sidecar.stop("its certificate is in use", { drain: false });
  await logger.flush();
  return end instanceof Error ? refuse(end) : end;
}

function refuse(error: unknown): never {
  if (error instanceof LocalError || !(error instanceof CodedError)) throw error;
  throw new InputError("REFUSED", [`${error.message}.`], { cause: error });
}
