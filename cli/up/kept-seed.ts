import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { replaceFile } from "./state-folder.ts";

/**
 * The random seed from which session keys are derived. It is stored in the persistent folder, so
 * that a later run finds the sessions of an earlier one.
 */
export function persistentSeed(persistentFolder: string): string {
  const file = join(persistentFolder, "session-seed");
  if (!existsSync(file)) {
    mkdirSync(persistentFolder, { recursive: true, mode: 0o700 });
    replaceFile(file, randomUUID());
  }
  return readFileSync(file, "utf8");
}
