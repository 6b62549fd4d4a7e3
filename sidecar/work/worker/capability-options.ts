import type { CapabilitySettings } from "../../../resources/settings/index.ts";
import { largestPayloadBytes } from "../core/limits.ts";

/** The settings of a Capability, plus tuning values that users cannot configure. */
export interface CapabilityOptions extends Pick<CapabilitySettings, "concurrency" | "maxDemands"> {
  /** Scales the reference round-trip time in the latency term of the score (ranking.ts). */
  readonly rttScale: number;
  /** Placement makes a weighted random choice among this many of the best candidates. */
  readonly choices: number;
  /** The maximum random delay before a channel is opened, to avoid a thundering herd. */
  readonly joinJitterMs: number;
  /** How long a job may wait in the sidecar for the application's next pull. */
  readonly parkMs: number;
  /**
   * How long credit stays on offer after a pull has returned. The next pull usually follows at
   * once.
   */
  readonly lingerMs: number;
  /** How long to wait for the demand to confirm a settlement. */
  readonly settlementTimeoutMs: number;
  /** The maximum number of waiting pulls. */
  readonly maxPulls: number;
  /** The maximum size of one result. */
  readonly maxResultBytes: number;
}

const tuning = {
  rttScale: 1,
  choices: 3,
  joinJitterMs: 50,
  parkMs: 200,
  lingerMs: 50,
  settlementTimeoutMs: 60_000,
  maxPulls: 20_000,
  maxResultBytes: largestPayloadBytes,
} as const;

/**
 * Adds the tuning values. `deliver` needs no option: the sidecar then pulls for the application.
 */
export function capabilityOptions({
  concurrency,
  maxDemands,
}: CapabilitySettings): CapabilityOptions {
  return { concurrency, maxDemands, ...tuning };
}
