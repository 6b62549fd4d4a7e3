/**
 * All codes with which `explain` says why an item is not moving. docs/reference/errors.md lists
 * them.
 */
export const reasonCodes = [
  /** The item waits for its start time, or for the next attempt after a failed one. */
  "DELAYED",
  /** The item sleeps, snoozes or waits for a batch. It may sleep on after `until`. */
  "SLEEPING",
  /** Workers give items of this kind back, because they have no code for it. */
  "KIND_UNKNOWN",
  /** An earlier item with the same ordering key has not ended yet. */
  "ORDERING_KEY_BLOCKED",
  /** An earlier item with the same unique key has not ended yet. */
  "UNIQUE_KEY_BLOCKED",
  /** A worker has failed an item with `holdKey`, so no item of that fairness key starts. */
  "KEY_HELD",
  /** As many items run as `maxRunning` allows, for the Demand or for the item's fairness key. */
  "MAX_RUNNING",
  /** `rateLimit` allows no item yet, for the Demand or for the item's fairness key. */
  "RATE_LIMITED",
  /** Items of a higher priority wait too. The item's priority gets only its share. */
  "LOWER_PRIORITY",
  /** Other fairness keys have waiting items too. Each key gets one item in a round. */
  "TAKING_TURNS",
  /** A schedule has added the item. It skips times until the item ends or waits for a retry. */
  "SCHEDULED",
  /** The Demand was removed, or no longer selects the program. Its items are deleted later. */
  "DEMAND_REMOVED",
  /** The manifest or a call has paused the Demand, so providers get no items. */
  "PAUSED",
  /** The sidecar is shutting down. It accepts no new providers. Connected ones continue. */
  "DRAINING",
  /** No provider is connected to the queue. */
  "NO_PROVIDER",
  /** Providers are connected, but all are busy, or their programs do not ask for items. */
  "NO_CREDIT",
  /** The item is a retry. A provider is free, but it fails while others do not. */
  "PROVIDER_FAILING",
  /** The application of a provider does not listen on its port. */
  "APPLICATION_NOT_LISTENING",
  /** The application of a provider listens, but is not ready yet. */
  "APPLICATION_NOT_READY",
  /** A provider was refused, because its contract is different. */
  "TYPE_MISMATCH",
  /** A provider is working on the item. */
  "LEASED",
  /** The provider that has the item cannot be reached. Its lease has not ended yet. */
  "PROVIDER_LOST",
  /** The item has ended and has an outcome. */
  "ENDED",
] as const;

export type ReasonCode = (typeof reasonCodes)[number];
