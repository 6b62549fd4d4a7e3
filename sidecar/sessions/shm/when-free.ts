import { setTimeout as sleep } from "node:timers/promises";
import { busy } from "../table/index.ts";
import { ShmError } from "./shm-error.ts";

/** How long a busy part of a table is tried again, ms. */
export const busyWaitMs = 100;
/** How long a write waits for a migration, ms. */
const migrationWaitMs = 10_000;
/** How often at least, however long this process was paused meanwhile. */
const minTries = 20;
/** Between two tries others have their turn, ms. */
const pauseMs = 1;

/**
 * Does something with a table, again a little later while it is busy.
 * @param refusalOf why there is no table any more, such as `SharedTable.refusal`.
 * @param isMigrating such as `SharedTable.isMigrating`. The tries are counted from its end.
 * @throws {ShmError} `TABLE_BUSY` after 100 ms and 20 tries, which is no miss; that refusal.
 */
export async function whenFree<T>(
  act: () => T | typeof busy,
  refusalOf: () => Error | undefined = () => undefined,
  isMigrating: () => boolean = () => false,
): Promise<T> {
  const beganMs = performance.now();
  let endMs = beganMs + busyWaitMs;
  for (let tries = 1; ; tries += 1) {
    const result = act();
    if (result !== busy) return result;
    if (isMigrating()) {
      if (performance.now() >= beganMs + migrationWaitMs) throw stillMigrating();
      tries = 0;
      endMs = performance.now() + busyWaitMs;
    }
    if (tries >= minTries && performance.now() >= endMs) throw refusalOf() ?? stillBusy();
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
