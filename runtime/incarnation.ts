import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Incarnation } from "./pure/ports.ts";

/**
 * Computes and stores the node's next incarnation: a number that grows with each start, so that
 * peers can detect a restart. It is the greater of (last + 1) and the start time in ms, so it still
 * grows if either the clock is set back or the file is lost.
 * @param folder where the number is stored; created with mode 0700. If empty, nothing is stored.
 * @throws the file system's error if the folder is not writable. A node that forgets its
 *   incarnation could respond for the leases of its predecessor.
 */
export function nextIncarnation(folder: string, nowEpochMs: number): Incarnation {
  if (folder === "") {
    return nowEpochMs;
  }
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const file = join(folder, "incarnation");
  const next = Math.max(lastIncarnation(file) + 1, nowEpochMs);
  // Write and rename, so that a crash leaves the old number and not a partial one.
  writeFileSync(`${file}.new`, `${String(next)}\n`, { mode: 0o600 });
  renameSync(`${file}.new`, file);
  return next;
}

function lastIncarnation(file: string): number {
  try {
    const last = Number(readFileSync(file, "utf8"));
    return Number.isSafeInteger(last) && last >= 0 ? last : 0;
  } catch {
    return 0;
  }
}
