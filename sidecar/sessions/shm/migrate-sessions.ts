/** Runs a migration in real time. `table/migration.ts` explains the protocol. */
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { Attachment } from "./attachment.ts";
import { ShmError } from "./shm-error.ts";

/** How long to wait for a process that is paused in the middle of a write. */
const drainTimeoutMs = 2_000;
/** The event loop runs after about this many bytes of slots were copied. */
const batchBytes = 1_048_576;

/**
 * Freezes the source and copies its sessions. The caller holds the file lock, and then either
 * retires the source or thaws it.
 * @throws {ShmError} `TABLE_BUSY`.
 */
export async function migrateSessions(source: Attachment, target: Attachment): Promise<void> {
  source.freeze();
  await drain(source);
  if (!source.isReady) return;
  const into = {
    migration: target.table.migration,
    key: target.key,
    hasSameSeed: isDeepStrictEqual(source.header.seed, target.header.seed),
  };
  const { sets, fileBytes } = source.layout;
  const setsPerBatch = Math.ceil((sets * batchBytes) / fileBytes);
  const nowMs = Date.now();
  for (let set = 0; set < sets; set += 1) {
    source.table.migration.copySet(set, into, nowMs);
    if ((set + 1) % setsPerBatch === 0) await nextTurn();
  }
}

async function drain({ table, layout }: Attachment): Promise<void> {
  const endMs = performance.now() + drainTimeoutMs;
  for (let set = 0; set <= layout.sets; set += 1) {
    while (!table.migration.isDrained(set)) {
      if (performance.now() >= endMs) {
        throw new ShmError(
          "TABLE_BUSY",
          "the sessions cannot move to a table with the new sizes, because another process has " +
            `held a lock for ${String(drainTimeoutMs)} ms and is paused. The old table stays in use: ` +
            "try again",
        );
      }
      await sleep(1);
    }
  }
}
