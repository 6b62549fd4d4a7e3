/** The protocol's durations, in ms. relief-engine.ts explains how they depend on each other. */

/** A front may serve its cache entries for this long after it sent a request. */
export const leaseMs = 1_000;

/** A primary leads for this long after it asked for the votes. */
export const leadMs = 1_500;

/** Clocks run within 1 % of true speed. The side that waits for the other counts this much more. */
export const driftFactor = 1.025;

/** A vote outlasts the lead that it gives, and the last lease that is granted in that lead. */
export const voteMs = (leadMs + leaseMs) * driftFactor;

/** The time between two requests for votes. */
export const heartbeatMs = 250;

/** An external server may silently lose a record, so a cache entry is only used for this long. */
export const serverCacheMs = 5_000;
