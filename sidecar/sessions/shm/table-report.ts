/**
 * Administration of a table that other processes use: inspecting it without a lock, and removing
 * it.
 */
import { closeSync } from "node:fs";
import {
  capacityOf,
  type Counts,
  type Geometry,
  type HashSeed,
  processSlots,
  type TableStats,
} from "../table/index.ts";
import { Attachment } from "./attachment.ts";
import { wrapFileError } from "./open-shared.ts";
import { heldSlots } from "./process-slots.ts";
import { ShmError } from "./shm-error.ts";
import { TableFiles, unusableTableError } from "./table-files.ts";

/** A process or worker thread that is, or was, attached. */
export interface AttachedProcess {
  /** 0 … 254. */
  readonly slot: number;
  /** In the process's own PID namespace. */
  readonly processId: number;
  readonly isAttached: boolean;
  /** The sum over all processes that have had the slot. */
  readonly counts: Counts;
}

/** The statistics of a table. */
export interface TableReport extends TableStats {
  readonly generation: number;
  readonly geometry: Geometry;
  readonly fileBytes: number;
  /** The guaranteed capacity, in entries. */
  readonly capacity: number;
  readonly revokedTags: number;
  /** The sum over all processes, past and present. */
  readonly counts: Counts;
  readonly processes: readonly AttachedProcess[];
}

/**
 * Inspects a table.
 * @param file Its path, with or without a generation number.
 * @throws {ShmError} `TABLE_MISSING`, `TABLE_CORRUPT`, `OTHER_LAYOUT`, `FILE_REFUSED`.
 */
export function reportTable(file: string, nowMs: number): TableReport {
  try {
    return reportOf(filesOf(file), file, nowMs);
  } catch (error) {
    throw wrapFileError(error);
  }
}

/** Reads the seed of a table of any layout, and does not map it. Throws like `reportTable`. */
export function seedOfTable(file: string): HashSeed {
  const files = new TableFiles(file);
  const generation = files.current(false);
  if (generation !== undefined) closeSync(generation.descriptor);
  const header = generation?.header ?? files.unusableFile?.otherLayout;
  if (header === undefined) throw noTableError(files, file);
  return header.seed;
}

export interface RemovedTable {
  readonly fileBytes: number;
  /** Processes and worker threads that had it open. */
  readonly attachedCount: number;
}

/**
 * Removes a table, also one of another release. Attached processes see that it is retired, and wait
 * for the next generation or create it. Takes the same path and throws the same errors as
 * `reportTable`.
 */
export async function removeTable(file: string): Promise<RemovedTable> {
  try {
    const files = filesOf(file);
    const generation = files.current(false);
    if (generation !== undefined) closeSync(generation.descriptor);
    // Other programs also have numbered files, such as logs, which must not be removed.
    else if (files.unusableFile?.otherLayout === undefined) throw noTableError(files, file);
    const attachedCount = heldSlots(files.livePath).length;
    return { fileBytes: await files.remove(), attachedCount };
  } catch (error) {
    throw wrapFileError(error);
  }
}

/** A table's own name may end in a number, so that reading of the path is tried first. */
function filesOf(file: string): TableFiles {
  // Root may manage the tables of all users, such as those of pods.
  const options = { allowsAnyOwner: process.geteuid?.() === 0 };
  const files = new TableFiles(file, options);
  const isTable = files.hasBefore(Number.POSITIVE_INFINITY);
  return isTable ? files : new TableFiles(file.replace(/\.\d+$/, ""), options);
}

function reportOf(files: TableFiles, file: string, nowMs: number): TableReport {
  const generation = files.current(false);
  if (generation === undefined) throw noTableError(files, file);
  const attachment = new Attachment(generation, undefined);
  try {
    const { table, layout, header } = attachment;
    return {
      generation: generation.number,
      geometry: header.geometry,
      fileBytes: layout.fileBytes,
      capacity: capacityOf(header.geometry),
      ...table.stats(nowMs),
      revokedTags: table.revocations.count(nowMs),
      counts: table.counters.total,
      processes: processesOf(attachment, heldSlots(files.livePath)),
    };
  } finally {
    attachment.close();
  }
}

function processesOf({ table }: Attachment, held: readonly number[]): AttachedProcess[] {
  return Array.from({ length: processSlots }, (_, slot) => ({
    slot,
    isAttached: held.includes(slot),
    ...table.counters.forSlot(slot),
  })).filter(({ isAttached, processId }) => isAttached || processId !== 0);
}

function noTableError({ unusableFile }: TableFiles, file: string): ShmError {
  if (unusableFile !== undefined) return unusableTableError(file, unusableFile);
  return new ShmError(
    "TABLE_MISSING",
    `there is no table ${file}. Write the path that the programs use, such as ` +
      "/dev/shm/spillway/sessions",
  );
}
