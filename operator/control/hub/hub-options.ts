import { ControlError } from "../control-error.ts";
import { controlLimits } from "../control-limits.ts";
import type { NamespaceTrust } from "../config/pod-assignment.ts";

export interface HubOptions {
  /** The cluster that the sidecars belong to, `[-a-z0-9.]{1,63}`. */
  readonly clusterId: string;
  /** Returns the trust of a namespace. The result is cached until the input `trustChanged`. */
  readonly trustOf: (namespace: string) => NamespaceTrust;
  /**
   * Quiesce orders are numbered from above this value. It must exceed every number that earlier
   * leaders used, which the wall clock in ms does.
   */
  readonly firstSequence: bigint;
  /** Sidecars report at least this often, 100 ms … 1 h. @default 10 s */
  readonly reportIntervalMs?: number;
  /** Sidecars report at most this often. @default 200 ms */
  readonly minReportIntervalMs?: number;
  /**
   * How long a new leader needs to assign all pods. Until then it cannot know whom it awaits, and
   * replaces no cached set of peers. @default 10 s
   */
  readonly settlePeersMs?: number;
  /** The limit on concurrent streams. @default 20,000 */
  readonly maxStreams?: number;
}

export type ResolvedHubOptions = Required<HubOptions>;

/**
 * Fills in the defaults and validates the result.
 * @throws {ControlError} `OPTION_INVALID`, naming the option, its value and the allowed range.
 */
export function resolveHubOptions(options: HubOptions): ResolvedHubOptions {
  const resolved = {
    ...options,
    reportIntervalMs: options.reportIntervalMs ?? 10_000,
    minReportIntervalMs: options.minReportIntervalMs ?? 200,
    settlePeersMs: options.settlePeersMs ?? 10_000,
    maxStreams: options.maxStreams ?? controlLimits.maxStreams,
  };
  inRange("reportIntervalMs", resolved.reportIntervalMs, [100, 3_600_000]);
  inRange("minReportIntervalMs", resolved.minReportIntervalMs, [0, resolved.reportIntervalMs]);
  inRange("settlePeersMs", resolved.settlePeersMs, [0, 600_000]);
  inRange("maxStreams", resolved.maxStreams, [1, controlLimits.maxStreams]);
  return resolved;
}

function inRange(name: string, value: number, [min, max]: readonly [number, number]): void {
  if (value >= min && value <= max) return;
  throw new ControlError(
    "OPTION_INVALID",
    `${name} ${value.toString()} is outside ${min.toString()} … ${max.toString()}`,
  );
}
