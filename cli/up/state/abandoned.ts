/**
 * Removes the state folders of deleted projects. Their `up` was killed, and no later `up` of the
 * same project will clean up after it. A state folder is removed only if its owner, mode, name and
 * run record all show that it is ours.
 */
import { existsSync } from "node:fs";
import { basename } from "node:path";
import { projectHash } from "../folder-name.ts";
import { bootId, killLeftovers, isAlive } from "./leftovers.ts";
import { readRunRecord, type RunRecord } from "./run-record.ts";
import { removeStateFolder, stateFoldersIn } from "./state-folder.ts";

/**
 * Also kills the processes that those runs left behind.
 * @param parent A folder that contains state folders.
 * @returns The removed folders.
 */
export async function removeAbandoned(parent: string): Promise<readonly string[]> {
  const removed: string[] = [];
  for (const path of stateFoldersIn(parent)) {
    const record = readRunRecord(path);
    if (record === undefined || !isAbandoned(path, record)) continue;
    await killLeftovers(record);
    try {
      removeStateFolder(path);
      removed.push(path);
    } catch {
      // Another process is removing it too, or we may not. Neither should prevent the start.
    }
  }
  return removed;
}

function isAbandoned(path: string, { folder, name, up, bootId: boot }: RunRecord): boolean {
  // A record that was copied into another folder describes another run.
  const hash8 = projectHash({ path: folder, name });
  if (!basename(path).endsWith(`-${hash8}`) || existsSync(folder)) return false;
  return boot !== bootId() || !isAlive(up);
}
