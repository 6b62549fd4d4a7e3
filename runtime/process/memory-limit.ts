import { totalmem } from "node:os";

let containerBytes = Infinity;

/**
 * The memory limit of this process's container, or else the host's memory. It reads some files,
 * because Kubernetes can resize a container in place.
 */
export function memoryLimitBytes(): number {
  // Node returns 0 if it cannot open them, as in a process that has no descriptor left.
  containerBytes = process.constrainedMemory() || containerBytes;
  return Math.min(containerBytes, totalmem());
}
