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
/** Lease words of a cache, 8 bytes each. A power of two. The first belongs to no relief pod. */
export const leaseCount = 256;
/** Grants of a cache, 4 bytes each: one for each partition of the ring. A power of two. */
export const grantCount = 1_024;
