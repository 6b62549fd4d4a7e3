/**
 * One logger for the process, of which each component gets a child. Lines are JSON. Five field
 * names are the same in all processes, so that one grep follows a job id through all of them.
 * Payloads and secrets are never logged. Source: https://getpino.io (pino 10).
 */
import { pino, stdTimeFunctions } from "pino";
import type { DestinationStream, Logger as PinoLogger } from "pino";
import { LogOutput } from "./log-output.ts";

/** The lowest level that is written. */
export type LogLevel = "trace" | "debug" | "info" | "warn" | "error" | "fatal" | "silent";

/** The fields of a log line. The first five names are the same in all processes. */
export interface LogFields {
  readonly jobId?: string;
  /** Name of the demand. */
  readonly demand?: string;
  /** Node id of the peer. */
  readonly peer?: string;
  /** Name of the session tier. */
  readonly tier?: string;
  /** Trace id of the W3C trace context, 32 hex digits. */
  readonly traceId?: string;
  /** A caught error: type, code, message and stack are written. */
  readonly err?: unknown;
  /** Other fields are numbers, flags or short strings. A name ends in its unit. */
  readonly [field: string]: unknown;
}

/** Writes one line. The message is constant; variable parts go into the fields. */
export type LogMethod = (fields: LogFields, message: string) => void;

/** The logger of a component. */
export interface Logger {
  readonly trace: LogMethod;
  readonly debug: LogMethod;
  readonly info: LogMethod;
  readonly warn: LogMethod;
  readonly error: LogMethod;
  readonly fatal: LogMethod;
  /** @returns a child logger that adds these fields to each line. */
  with(fields: LogFields): Logger;
}

/** The process's logger. */
export interface RootLogger {
  /**
   * @param component `process:module`, for example `sidecar:work`. It becomes the field
   *   `component`.
   */
  forComponent(component: string): Logger;
  /** Resolves when buffered lines are written, or after 300 ms. Call it last before exit. */
  flush(): Promise<void>;
}

export interface LoggerOptions {
  /** @default "info" */
  readonly level?: LogLevel;
  /**
   * Where lines go. @default standard output, without blocking: if its reader stalls, lines beyond
   * 1 MiB are dropped.
   */
  readonly destination?: DestinationStream;
  /** Fields on every line, for example `{ node }`. */
  readonly fields?: LogFields;
}

/** The longest time that a stalled reader can delay the exit of the process. */
const flushTimeoutMs = 300;

function wrap(logger: PinoLogger): Logger {
  return {
    trace: (fields, message) => {
      logger.trace(fields, message);
    },
    debug: (fields, message) => {
      logger.debug(fields, message);
    },
    info: (fields, message) => {
      logger.info(fields, message);
    },
    warn: (fields, message) => {
      logger.warn(fields, message);
    },
    error: (fields, message) => {
      logger.error(fields, message);
    },
    fatal: (fields, message) => {
      logger.fatal(fields, message);
    },
    with: (fields) => wrap(logger.child(fields)),
  };
}

/** Creates the process's logger. Call it once, in a main file. */
export function createLogger(options: LoggerOptions = {}): RootLogger {
  const stdout = options.destination === undefined ? new LogOutput(1) : undefined;
  const root = pino(
    {
      level: options.level ?? "info",
      base: { pid: process.pid, ...options.fields },
      timestamp: stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
    },
    stdout ?? options.destination,
  );
  return {
    forComponent: (component) => wrap(root.child({ component })),
    flush: () => stdout?.flush(flushTimeoutMs) ?? Promise.resolve(),
  };
}

/** A logger that discards everything, for tests and as the SDK's default. */
export const silentLogger: Logger = {
  trace: () => undefined,
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  fatal: () => undefined,
  with: () => silentLogger,
};
