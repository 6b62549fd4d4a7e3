/** The sizes in a table's file. Changing one needs a new layout version. */

/** A slot's header: lengths, flags, version, expiry and hard expiry. */
export const slotHeaderBytes = 32;
/** A set's lock, fingerprints and eviction state: one cache line. */
export const controlBytes = 64;
/** The limit of attached processes and worker threads. A lock word has 8 bits for the slot. */
export const processSlots = 255;
/** The counters of one process: two cache lines, because processors prefetch lines in pairs. */
export const counterBytes = 128;
/** One page. */
export const headerBytes = 4_096;
/** A revoked tag: its hash, the time of the revocation, and how long it is retained. */
export const revocationBytes = 24;
/** The revoked tags in one bucket. */
export const revocationWays = 8;
/** The words of a cache. Both counts are powers of two. */
export const cacheWords = {
  /** 8 bytes each. The first belongs to no relief pod. */
  leases: 256,
  /** 4 bytes each, one for each partition of the ring. */
  grants: 1_024,
} as const;
