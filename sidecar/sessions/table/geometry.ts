/**
 * The parts of a table's file: header, counters of each process, a control line for each set and
 * one more, revocations, leases and grants, slots. Lengths in bytes, all multiples of 8.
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
import { tableLimits, ways } from "./table-limits.ts";
import { TableError } from "./table-error.ts";

/** What a table is asked for. */
export interface TableRequest {
  /** Entries that it keeps at least, 1 … 67,108,864. */
  readonly entryCount: number;
  /** Of key, value, 8 for each tag, and 32; 64 … 1,048,576. */
  readonly entrySizeBytes: number;
}

/** What a table is: two tables of other geometry do not understand each other. */
export interface Geometry {
  readonly sets: number;
  readonly slotBytes: number;
}

/** Where the parts begin. */
export interface Layout extends Geometry {
  readonly countersAt: number;
  readonly controlsAt: number;
  readonly revocationsAt: number;
  /** Places for revoked tags, `revocationWays` in each. */
  readonly revocationSets: number;
  readonly leasesAt: number;
  readonly grantsAt: number;
  readonly slotsAt: number;
  readonly fileBytes: number;
}

/**
 * A quarter more slots than entries: with two sets to choose from hardly any key finds both full.
 * @throws {TableError} `OUT_OF_BOUNDS`.
 */
export function geometryOf({ entryCount, entrySizeBytes }: TableRequest): Geometry {
  const { maxEntryCount, minEntrySizeBytes, maxEntrySizeBytes } = tableLimits;
  bounded("entryCount", entryCount, [1, maxEntryCount]);
  bounded("entrySizeBytes", entrySizeBytes, [minEntrySizeBytes, maxEntrySizeBytes]);
  return {
    // Each key has two sets.
    sets: Math.max(2, Math.ceil((entryCount * 1.25) / ways)),
    slotBytes: Math.ceil(entrySizeBytes / 8) * 8,
  };
}

/** Entries that a table of this geometry keeps at least. */
export function capacityOf({ sets }: Geometry): number {
  return Math.floor((sets * ways) / 1.25);
}

/** What a table of this geometry is asked for by. */
export function requestOf(geometry: Geometry): TableRequest {
  return { entryCount: capacityOf(geometry), entrySizeBytes: geometry.slotBytes };
}

/** Where the parts of a table of this geometry begin. */
export function layoutOf(geometry: Geometry): Layout {
  const { sets, slotBytes } = geometry;
  const countersAt = headerBytes;
  const controlsAt = countersAt + processSlots * counterBytes;
  const revocationsAt = controlsAt + (sets + 1) * controlBytes;
  // A tag for every fourth entry, 1,024 to 262,144 of them.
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

function bounded(name: string, value: number, [min, max]: readonly [number, number]): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return;
  throw new TableError(
    "OUT_OF_BOUNDS",
    `${name} is ${String(value)}. It must be a whole number from ${String(min)} to ${String(max)}`,
  );
}
