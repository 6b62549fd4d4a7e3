/**
 * Process infrastructure: logger, metrics, durations, clocks, timers, readiness and graceful
 * shutdown. Nothing here knows about work, peers or tables.
 */
export { realClock, realRandom, realTimers, realWallClock } from "./clock.ts";
export type { Timers, WallClock } from "./clock.ts";
export { formatDuration, maxDurationMs, parseDuration } from "./duration.ts";
export type { ParsedDuration } from "./duration.ts";
export { Health } from "./observe/health.ts";
export type { Readiness } from "./observe/health.ts";
export { createLogger, silentLogger } from "./observe/logger.ts";
export type {
  LogFields,
  LogLevel,
  LogMethod,
  Logger,
  LoggerOptions,
  RootLogger,
} from "./observe/logger.ts";
export { createMetrics, declareMetrics, maxSeriesPerMetric } from "./observe/metrics.ts";
export type {
  Counter,
  Gauge,
  Handles,
  Histogram,
  MetricDeclaration,
  MetricSet,
  Metrics,
  MetricsOptions,
} from "./observe/metrics.ts";
export { RuntimeError } from "./runtime-error.ts";
export type { RuntimeErrorCode } from "./runtime-error.ts";
export { Scheduler } from "./engine/scheduler.ts";
export type { SchedulerOptions } from "./engine/scheduler.ts";
export { Shutdown } from "./process/shutdown.ts";
export type { ShutdownComponents, ShutdownStep } from "./process/shutdown.ts";
