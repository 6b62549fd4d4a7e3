import { totalmem } from "node:os";

/** The memory limit of this process's container, or else the host's memory. Reads some files. */
export function memoryLimitBytes(): number {
  return Math.min(process.constrainedMemory() || Infinity, totalmem());
}
