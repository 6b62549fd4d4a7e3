/**
 * State folders of folders that are gone: their `up` was killed, and no later `up` of the same
 * folder will ever clear them. One is removed only when it is ours by owner, mode, name and record.
 */
import { existsSync } from "node:fs";
import { basename } from "node:path";
import { projectHash } from "./folder-name.ts";
import { bootId, endLeftovers, isAlive } from "./leftovers.ts";
import { readRunRecord, type RunRecord } from "./run-record.ts";
import { removeStateFolder, stateFoldersIn } from "./state-folder.ts";

/**
 * Removes them, with what their runs left running.
 * @param parent folder that holds state folders.
 * @returns the folders that were removed.
 */
export async function removeAbandoned(parent: string): Promise<readonly string[]> {
  const removed: string[] = [];
  for (const path of stateFoldersIn(parent)) {
    const record = readRunRecord(path);
    if (record === undefined || !isAbandoned(path, record)) continue;
    await endLeftovers(record);
    try {
      removeStateFolder(path);
      removed.push(path);
    } catch {
      // Somebody else removes it too, or it may not be removed: no reason not to start.
    }
  }
  return removed;
}

function isAbandoned(path: string, { folder, name, up, bootId: boot }: RunRecord): boolean {
  // A copy of a record in another folder speaks of another run.
  const hash8 = projectHash({ path: folder, name });
  if (!basename(path).endsWith(`-${hash8}`) || existsSync(folder)) return false;
  return boot !== bootId() || !isAlive(up);
}
