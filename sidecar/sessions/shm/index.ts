/**
 * Tables in shared memory: their files, mappings and attached processes. table-opener.ts explains
 * how a process attaches.
 *
 * Invariant: no process maps an incomplete table, or touches memory that was not allocated. Live
 * processes clean up what a killed one leaves behind.
 */
export { tryLockFile } from "./libc.ts";
export {
  type RemovalListener,
  type SessionToWrite,
  SharedTable,
} from "./shared-table.ts";
export { NoSpaceError, ShmError, type ShmErrorCode } from "./shm-error.ts";
export {
  type AttachedProcess,
  type RemovedTable,
  removeTable,
  reportTable,
  seedOfTable,
  type TableReport,
} from "./table-report.ts";
export { memoryGeneration, type SharedTableOptions } from "./table-opener.ts";
export { retryWhileBusy } from "./retry-while-busy.ts";
