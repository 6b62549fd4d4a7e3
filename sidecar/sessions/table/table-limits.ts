/** The slots in a set. */
export const ways = 16;

/** The limits of a table's requested size, and of its entries. */
export const tableLimits = {
  maxEntryCount: 67_108_864,
  minEntrySizeBytes: 64,
  maxEntrySizeBytes: 1_048_576,
  /** For each entry. */
  maxTags: 4,
} as const;

/** The limits of a geometry that follow from `tableLimits`. */
export const geometryLimits = {
  maxSets: Math.ceil((tableLimits.maxEntryCount * 1.25) / ways),
  maxSlotBytes: tableLimits.maxEntrySizeBytes,
} as const;
