import {
  realClock,
  realRandom,
  realTimers,
  realWallClock,
  type Timers,
  type WallClock,
} from "../../runtime/clock.ts";
import type { Clock, Random } from "../../runtime/pure/ports.ts";

/** Writes one log line. */
export type LogLine = (fields: Readonly<Record<string, unknown>>, message: string) => void;

/** The loggers of pino, bunyan and similar libraries fit this interface as they are. */
export interface Log {
  readonly info: LogLine;
  readonly warn: LogLine;
  readonly error: LogLine;
}

/** Clocks, randomness and the log. They are injected, so that tests can control time. */
export interface RuntimeDependencies {
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly random: Random;
  readonly timers: Timers;
  /** Calls back after the event loop has polled for I/O. */
  readonly immediate: (callback: () => void) => void;
  readonly log: Log;
}

const silent: LogLine = () => undefined;

/** Discards all lines. */
export const silentLog: Log = { info: silent, warn: silent, error: silent };

/** The real clocks, random numbers and timers. By default, nothing is logged. */
export function realDependencies(log: Log = silentLog): RuntimeDependencies {
  return {
    clock: realClock,
    wallClock: realWallClock,
    random: realRandom,
    timers: realTimers,
    immediate: (callback) => setImmediate(callback),
    log,
  };
}
