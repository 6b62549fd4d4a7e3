import type { CapabilitySettings } from "../../../resources/settings/index.ts";
import { largestPayloadBytes } from "./option-bound.ts";

/** How a CapabilityPool behaves: what its Capability says, and what nobody sets. */
export interface CapabilityOptions extends Pick<CapabilitySettings, "concurrency" | "maxDemands"> {
  /** Scale of r0 = 0.2 ms × scale in the score's latency term. */
  readonly rttScale: number;
  /** Choose among the best k candidates by weight. */
  readonly choices: number;
  /** A link is asked for after a random part of this, so that providers do not herd. */
  readonly joinJitterMs: number;
  /** How long an item may wait in the sidecar for the application's next pull. */
  readonly parkMs: number;
  /** How long credit outlives an answered pull, since the next one mostly follows at once. */
  readonly lingerMs: number;
  /** A verb the demand has not confirmed is given up after this. */
  readonly verbTimeoutMs: number;
  /** Waiting pulls at most. */
  readonly maxPulls: number;
  /** Bytes of one result at most. */
  readonly maxResultBytes: number;
}

const tuning = {
  rttScale: 1,
  choices: 3,
  joinJitterMs: 50,
  parkMs: 200,
  lingerMs: 50,
  verbTimeoutMs: 60_000,
  maxPulls: 20_000,
  maxResultBytes: largestPayloadBytes,
} as const;

/** The complete options. With `deliver` the sidecar pulls, so the pool sees pulls either way. */
export function capabilityOptions({
  concurrency,
  maxDemands,
}: CapabilitySettings): CapabilityOptions {
  return { concurrency, maxDemands, ...tuning };
}
