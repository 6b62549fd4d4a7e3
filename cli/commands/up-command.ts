/** `spillway up`: runs a folder until Ctrl-C. */
import { InvalidArgumentError } from "commander";
import {
  createOutput,
  drainGraceMs,
  LocalError,
  type RunningFolder,
  startFolder,
  type UpOptions,
} from "../up/index.ts";
import type { ConsoleServer } from "../console/server.ts";
import { type ExitCode, exitCode, formatFailure, isRefusal } from "../exit-code.ts";
import type { HostEnvironment } from "../host-environment.ts";

export interface UpFlags {
  readonly json?: true;
  readonly console?: true;
  readonly empty?: true;
  readonly watch?: true;
  readonly relief: number;
}

/** 2 is not allowed: a majority of two replicas needs both, so it tolerates no failure. */
const reliefCounts = ["1", "3", "4", "5", "6", "7", "8", "9"];

/** @throws {InvalidArgumentError} If the number of relief nodes is not allowed. */
export function parseReliefCount(text: string): number {
  if (reliefCounts.includes(text)) return Number(text);
  throw new InvalidArgumentError(`It is ${JSON.stringify(text)}. Write 1, or 3 to 9.`);
}

/**
 * Two signals within this time count as one, because npm forwards a Ctrl-C that the terminal has
 * already sent us.
 */
const sameSignalMs = 1_000;

/**
 * Runs a folder until SIGINT, SIGTERM, SIGHUP or the end of standard output, and then stops it
 * gracefully. A second signal kills everything at once.
 */
export async function runUp(
  folder: string,
  flags: UpFlags,
  host: HostEnvironment,
  overrides: Pick<UpOptions, "sidecarCommand"> = {},
): Promise<ExitCode> {
  const output = createOutput({
    form: flags.json === true ? "json" : "text",
    colour: host.colour,
    write: (text) => process.stdout.write(text),
    nowEpochMs: Date.now,
  });
  const starting = new AbortController();
  let running: RunningFolder | undefined;
  const stopRequested = stopRequest(() => running?.kill());
  void stopRequested.then(() => starting.abort());
  let server: ConsoleServer | undefined;
  const serveConsole = async (): Promise<string> => {
    const { startConsole } = await import("../console/start-console.ts");
    server = await startConsole({ kind: "folder", folder }, host, false);
    return server.url;
  };
  try {
    running = await startFolder({
      folder,
      output,
      environment: host.environment,
      shellEnvironment: host.shellEnvironment,
      stateRoots: host.stateRoots,
      ownCommand: host.ownCommand,
      reliefs: flags.relief,
      watchesSources: flags.watch,
      startsEmpty: flags.empty,
      signal: starting.signal,
      nowEpochMs: Date.now,
      ...(flags.console && { serveConsole }),
      ...overrides,
    });
    const reason = await stopRequested;
    output.event(
      "info",
      `${reason}: stopping. Running work has ${drainGraceMs / 1_000} s to finish. Press Ctrl-C again to stop now.`,
    );
    await running.stop();
    output.event("info", "stopped");
    return exitCode.done;
  } catch (error) {
    if (error instanceof LocalError && error.code === "STOPPED") return exitCode.done;
    process.stderr.write(`spillway: ${formatFailure(error)}\n`);
    return isRefusal(error) ? exitCode.refused : exitCode.bad;
  } finally {
    await server?.close();
  }
}

/**
 * Resolves with the reason for stopping.
 * @param again Called for a second request to stop.
 */
export async function stopRequest(again: () => void): Promise<string> {
  return new Promise((resolve) => {
    let firstAtMs: number | undefined;
    const requestStop = (reason: string): void => {
      const nowMs = performance.now();
      if (firstAtMs === undefined) resolve(reason);
      else if (nowMs - firstAtMs > sameSignalMs) again();
      firstAtMs ??= nowMs;
    };
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
      process.on(signal, () => requestStop(signal));
    }
    // The reader of our output has gone, so nobody would see what keeps running.
    process.stdout.on("error", () => requestStop("end of the output"));
  });
}
