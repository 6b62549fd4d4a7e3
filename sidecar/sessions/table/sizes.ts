/** Sizes of what stands in a table's file; a change of one is another layout. */

/** A slot's own part: lengths, flags, version, both ends. */
export const slotHeaderBytes = 32;
/** A set's lock, tags and eviction bytes: one cache line. */
export const controlBytes = 64;
/** Processes and worker threads that may be attached at once; a lock word has 8 bits for them. */
export const processSlots = 255;
/** Counters of one process: two cache lines, since processors fetch them in pairs. */
export const counterBytes = 128;
/** The header, a page. */
export const headerBytes = 4_096;
/** A revoked tag: its hash, since when, until when it is remembered. */
export const revocationBytes = 24;
/** Revoked tags that share a place. */
export const revocationWays = 8;
/** The words of a cache. Both counts are powers of two. */
export const cacheWords = {
  /** 8 bytes each. The first belongs to no relief pod. */
  leases: 256,
  /** 4 bytes each, one for each partition of the ring. */
  grants: 1_024,
} as const;
