import { setTimeout as sleep } from "node:timers/promises";
import { busy } from "../table/index.ts";
import { ShmError } from "./shm-error.ts";

/** How long a busy operation is retried. */
export const busyWaitMs = 100;
/** How long a write waits for a migration. */
const migrationWaitMs = 10_000;
/** The minimum number of attempts, in case this process was paused itself. */
const minAttempts = 20;
/** The pause between two attempts. */
const pauseMs = 1;

/**
 * Runs a table operation, and retries it while it returns `busy`.
 * @param refusalOf Why the table is gone, such as `SharedTable.refusal`.
 * @param isMigrating Such as `SharedTable.isMigrating`. Attempts are counted from the migration's
 *   end.
 * @throws {ShmError} `TABLE_BUSY` after 100 ms and 20 attempts, or the error of `refusalOf`.
 */
export async function retryWhileBusy<T>(
  action: () => T | typeof busy,
  refusalOf: () => Error | undefined = () => undefined,
  isMigrating: () => boolean = () => false,
): Promise<T> {
  const startMs = performance.now();
  let endMs = startMs + busyWaitMs;
  for (let attempts = 1; ; attempts += 1) {
    const result = action();
    if (result !== busy) return result;
    if (isMigrating()) {
      if (performance.now() >= startMs + migrationWaitMs) throw stillMigrating();
      attempts = 0;
      endMs = performance.now() + busyWaitMs;
    }
    if (attempts >= minAttempts && performance.now() >= endMs) throw refusalOf() ?? stillBusy();
    await sleep(pauseMs);
  }
}

function stillMigrating(): ShmError {
  return new ShmError(
    "TABLE_BUSY",
    "the sessions have been moving to a table with other sizes for " +
      `${String(migrationWaitMs)} ms, and cannot be changed meanwhile. Try again`,
  );
}

function stillBusy(): ShmError {
  return new ShmError(
    "TABLE_BUSY",
    `another process has held a lock of the table for ${String(busyWaitMs)} ms and is ` +
      "paused. The session may exist: try again",
  );
}
