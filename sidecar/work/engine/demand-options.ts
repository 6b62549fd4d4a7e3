import type { DemandSettings } from "../../../resources/settings/index.ts";
import { largestPayloadBytes } from "./option-bound.ts";

/** How a DemandQueue behaves: what its Demand says, and bounds that nobody sets. */
export interface DemandOptions extends DemandSettings {
  readonly queue: DemandSettings["queue"] & typeof waitingBounds;
  readonly deadLetter: Required<DemandSettings["deadLetter"]> & typeof deadLetterBounds;
}

const mebibyte = 1_048_576;

const waitingBounds: {
  /** Adds that may wait for room. */
  readonly maxWaiters: number;
  /** Bytes of their requests. */
  readonly maxWaitingBytes: number;
  /** Bytes of one request, and of one result: a message holds it. */
  readonly maxPayloadBytes: number;
} = {
  maxWaiters: 20_000,
  maxWaitingBytes: 64 * mebibyte,
  maxPayloadBytes: largestPayloadBytes,
};

/** Requests are kept too. */
const deadLetterBounds: { readonly maxBytes: number } = { maxBytes: 256 * mebibyte };

/** The complete options. */
export function demandOptions(settings: DemandSettings): DemandOptions {
  return {
    ...settings,
    queue: { ...settings.queue, ...waitingBounds },
    deadLetter: {
      ...settings.deadLetter,
      // An outage that fails a whole queue must leave every item to be redriven.
      maxItems: settings.deadLetter.maxItems ?? settings.queue.maxItems,
      ...deadLetterBounds,
    },
  };
}
