/** The shared sessions in a project's persistent folder. state-folder.ts has its layout. */
import { randomUUID } from "node:crypto";
import { existsSync, globSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { LocalError } from "../local-error.ts";
import { removeStateFolder, replaceFile } from "./state-folder.ts";

/** The random seed from which session keys are derived. With it, a later run finds the sessions. */
export function persistentSeed(persistentFolder: string): string {
  const file = join(persistentFolder, "session-seed");
  if (!existsSync(file)) {
    mkdirSync(persistentFolder, { recursive: true, mode: 0o700 });
    replaceFile(file, randomUUID());
  }
  return readFileSync(file, "utf8");
}

export function removeSessions(persistentFolder: string): void {
  for (const name of globSync(["relief.*", "session-seed"], { cwd: persistentFolder })) {
    removeStateFolder(join(persistentFolder, name));
  }
}

/**
 * Other relief nodes would not find the sessions, or would bring back ended ones.
 * @throws {LocalError} `SAVED_STATE_UNUSABLE` if an earlier run has had another number of them.
 */
export function checkReliefCount(persistentFolder: string, count: number): void {
  const file = join(persistentFolder, "relief.count");
  if (!existsSync(file)) replaceFile(file, String(count));
  const earlier = Number(readFileSync(file, "utf8"));
  if (earlier === count) return;
  const text = `the sessions of earlier runs need --relief ${earlier}, and this run has ${count}`;
  const remedy = "Use that number. To give up the sessions and the saved queues, add --empty.";
  throw new LocalError("SAVED_STATE_UNUSABLE", [{ text, remedy }]);
}
