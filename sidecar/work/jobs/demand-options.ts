import type { DemandSettings } from "../../../resources/settings/index.ts";
import { largestPayloadBytes } from "../core/limits.ts";

/** The settings of a Demand, plus limits that users cannot configure. */
export interface DemandOptions extends Omit<DemandSettings, "schedules"> {
  readonly queue: DemandSettings["queue"] & typeof waitingLimits;
  /** At most 32, with different names. */
  readonly schedules?: readonly Schedule[];
}

/** A schedule of the manifest. See ../queue/scheduling.ts. */
export interface Schedule {
  /** Identifies it across changes of the configuration. At most 256 characters. */
  readonly name: string;
  /** Together with `timeZone`, it must have passed `validateCronRule`. */
  readonly cron: string;
  /** An IANA name. */
  readonly timeZone: string;
  /** The encoded request of each job. */
  readonly request: Uint8Array;
  readonly kind?: string | undefined;
}

const mebibyte = 1_048_576;

const waitingLimits: {
  /** The maximum number of adds that wait for capacity. */
  readonly maxWaiters: number;
  /** The maximum total size of their requests. */
  readonly maxWaitingBytes: number;
  /** The maximum size of one request or result, so that it fits in a message. */
  readonly maxPayloadBytes: number;
} = {
  maxWaiters: 20_000,
  maxWaitingBytes: 64 * mebibyte,
  maxPayloadBytes: largestPayloadBytes,
};

/** Adds the fixed limits to a Demand's settings. */
export function demandOptions(
  settings: DemandSettings,
  schedules: readonly Schedule[] = [],
): DemandOptions {
  return {
    ...settings,
    schedules,
    queue: { ...settings.queue, ...waitingLimits },
  };
}
