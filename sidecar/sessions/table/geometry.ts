/**
 * The size of a table and the offsets of its regions. set-locks.ts describes the regions. All
 * lengths are in bytes, and are multiples of 8.
 */
import {
  cacheWords,
  controlBytes,
  counterBytes,
  headerBytes,
  processSlots,
  revocationBytes,
  revocationWays,
} from "./sizes.ts";
import { TableError, tableLimits, ways } from "./table-limits.ts";

/** The version of the whole file format. */
export const layoutVersion = 5;

/** The requested size of a table. */
export interface TableRequest {
  /** The minimum capacity, 1 … 67,108,864. */
  readonly entryCount: number;
  /** Covers the key, the value, 8 bytes for each tag and a header of 32 bytes. 64 … 1,048,576. */
  readonly entrySizeBytes: number;
}

/** The actual size of a table. All processes that share a table must agree on it. */
export interface Geometry {
  readonly sets: number;
  readonly slotBytes: number;
}

/** The byte offset of each region. */
export interface Layout extends Geometry {
  readonly countersAt: number;
  readonly controlsAt: number;
  readonly revocationsAt: number;
  /** The number of buckets for revoked tags. Each has `revocationWays` rows. */
  readonly revocationSets: number;
  readonly leasesAt: number;
  readonly grantsAt: number;
  readonly slotsAt: number;
  readonly fileBytes: number;
}

/**
 * Allocates 25 % more slots than entries. Each key can choose between two sets, so it very rarely
 * finds both full.
 * @throws {TableError} `OUT_OF_BOUNDS`.
 */
export function geometryOf({ entryCount, entrySizeBytes }: TableRequest): Geometry {
  const { maxEntryCount, minEntrySizeBytes, maxEntrySizeBytes } = tableLimits;
  checkRange("entryCount", entryCount, [1, maxEntryCount]);
  checkRange("entrySizeBytes", entrySizeBytes, [minEntrySizeBytes, maxEntrySizeBytes]);
  return {
    // Each key has two sets.
    sets: Math.max(2, Math.ceil((entryCount * 1.25) / ways)),
    slotBytes: Math.ceil(entrySizeBytes / 8) * 8,
  };
}

/** The guaranteed capacity of a table, in entries. */
export function capacityOf({ sets }: Geometry): number {
  return Math.floor((sets * ways) / 1.25);
}

/** The inverse of `geometryOf`. */
export function requestOf(geometry: Geometry): TableRequest {
  return { entryCount: capacityOf(geometry), entrySizeBytes: geometry.slotBytes };
}

export function layoutOf(geometry: Geometry): Layout {
  const { sets, slotBytes } = geometry;
  const countersAt = headerBytes;
  const controlsAt = countersAt + processSlots * counterBytes;
  const revocationsAt = controlsAt + (sets + 1) * controlBytes;
  // One revoked tag for every fourth entry, between 1,024 and 262,144.
  const revocationSets = Math.min(32_768, Math.max(128, Math.ceil((sets * ways) / 40)));
  const leasesAt = revocationsAt + revocationSets * revocationWays * revocationBytes;
  const grantsAt = leasesAt + cacheWords.leases * 8;
  const slotsAt = grantsAt + cacheWords.grants * 4;
  const fileBytes = slotsAt + sets * ways * slotBytes;
  return {
    ...geometry,
    countersAt,
    controlsAt,
    revocationsAt,
    revocationSets,
    leasesAt,
    grantsAt,
    slotsAt,
    fileBytes,
  };
}

function checkRange(name: string, value: number, [min, max]: readonly [number, number]): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return;
  throw new TableError(
    "OUT_OF_BOUNDS",
    `${name} is ${String(value)}. It must be a whole number from ${String(min)} to ${String(max)}`,
  );
}
