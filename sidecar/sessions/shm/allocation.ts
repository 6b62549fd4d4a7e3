/**
 * Allocates the memory of a table's file. A sparse file would be free at first, but touching it
 * would kill the process (SIGBUS) once memory runs out. So the file is allocated in steps, and the
 * free space is checked before each step.
 */
import { statfsSync } from "node:fs";
import { allocate, syscallError } from "./libc.ts";
import { availableMemory } from "./available-memory.ts";
import { NoSpaceError } from "./shm-error.ts";

/** The size of one step. */
const stepBytes = 16 * 1_048_576;
/** This much of the container's memory limit must stay free. */
const marginBytes = 4 * 1_048_576;
/** `ENOSPC` of Linux. */
const noSpace = 28;

/** Measures the space that is available for a table. */
export interface FreeSpace {
  /** The free bytes of the file's volume. */
  volumeBytes(descriptor: number): number;
  /** The bytes that the container may still use. */
  memoryBytes(): number;
}

const realFreeSpace: FreeSpace = {
  volumeBytes: (descriptor) => {
    const { bavail, bsize } = statfsSync(`/proc/self/fd/${String(descriptor)}`);
    return bavail * bsize;
  },
  memoryBytes: () => availableMemory(),
};

/**
 * Allocates all bytes of a new file.
 * @throws {ShmError} `VOLUME_TOO_SMALL`, `MEMORY_LIMIT_TOO_SMALL`. The caller must remove the file
 *   then.
 */
export async function allocateFile(
  descriptor: number,
  totalBytes: number,
  freeSpace: FreeSpace = realFreeSpace,
): Promise<void> {
  for (let offset = 0; offset < totalBytes; offset += stepBytes) {
    // Check the whole remainder, so that a table that cannot fit fails before it uses up memory.
    const remaining = totalBytes - offset;
    const volumeBytes = freeSpace.volumeBytes(descriptor);
    if (volumeBytes < remaining) throw volumeTooSmall(totalBytes, volumeBytes + offset);
    const memoryBytes = freeSpace.memoryBytes();
    if (memoryBytes - marginBytes < remaining)
      throw memoryTooSmall(totalBytes, memoryBytes + offset);
    const errno = await allocate(descriptor, offset, Math.min(stepBytes, remaining));
    if (errno === noSpace) throw volumeTooSmall(totalBytes, volumeBytes + offset);
    if (errno !== 0) throw syscallError(`allocating ${String(totalBytes)} bytes`, errno);
  }
}

function volumeTooSmall(needed: number, free: number): NoSpaceError {
  return new NoSpaceError(
    "VOLUME_TOO_SMALL",
    `the table needs ${formatMib(needed)} of shared memory, but only ${formatMib(free)} are free. ` +
      "Make the volume larger, or the table smaller",
    needed - free,
  );
}

function memoryTooSmall(needed: number, free: number): NoSpaceError {
  return new NoSpaceError(
    "MEMORY_LIMIT_TOO_SMALL",
    `the table needs ${formatMib(needed)} of memory and ${formatMib(marginBytes)} must stay free, ` +
      `but the container may use only ${formatMib(free)} more. Raise its memory limit, or make the ` +
      "table smaller",
    needed + marginBytes - free,
  );
}

function formatMib(bytes: number): string {
  return `${(bytes / 1_048_576).toFixed(1)} MiB`;
}
