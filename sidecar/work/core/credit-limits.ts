/** The limits on credit and leases on which a queue and its workers must agree. */

/**
 * The most credit of one channel. A queue ignores more, so a worker must not give more: it would
 * wait for ever for the rest to be used, or for its withdrawal to be confirmed.
 */
export const maxChannelCredit = 1_000;

/** A worker gives no credit while this many settlements are unconfirmed. */
export const maxUnconfirmed = 1_000;

/**
 * The most leases in one Hello. A lease that it leaves out lapses, so this covers `maxUnconfirmed`,
 * the largest concurrency and the jobs that are leased ahead.
 */
export const maxHeldLeases = 2_500;

/** Longer jobs are not leased ahead. They would gain little, and keep the parked jobs waiting. */
export const maxAheadRunMs = 40;
