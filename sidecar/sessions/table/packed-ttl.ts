/**
 * Packs a session's own TTL into 18 bits: a 16-bit number and its unit. The TTL is rounded up to
 * whole seconds above one minute, to minutes above 18 hours, and to days above 45 days.
 */
const unitsMs = [1, 1_000, 60_000, 86_400_000] as const;
const numberBits = 16;
const largestNumber = 2 ** numberBits - 1;

/**
 * @param ttlMs Greater than 0, or undefined if the session uses the table's TTL.
 * @returns 0 for undefined.
 */
export function packTtl(ttlMs: number | undefined): number {
  if (ttlMs === undefined) return 0;
  const fitting = unitsMs.findIndex((unitMs) => ttlMs <= largestNumber * unitMs);
  const unit = fitting < 0 ? unitsMs.length - 1 : fitting;
  const number = Math.min(Math.ceil(ttlMs / (unitsMs[unit] ?? 1)), largestNumber);
  return number | (unit << numberBits);
}

/** Returns milliseconds, or undefined for 0. */
export function unpackTtl(packed: number): number | undefined {
  if (packed === 0) return undefined;
  return (packed & largestNumber) * (unitsMs[packed >>> numberBits] ?? 1);
}
