/**
 * Private folders in world-writable locations such as /tmp and /dev/shm. Another user can create
 * any name there first, so nothing in a folder is used until `whyNotPrivate` has accepted it.
 */
import { lstatSync, mkdirSync } from "node:fs";
import { LocalError } from "./local-error.ts";

/**
 * Creates a folder that only this user can access, or accepts the one that an earlier run left.
 * @throws {LocalError} `STATE_FOLDER_UNSAFE` if it is a link, has another owner or is open to
 *   others.
 */
export function makePrivateFolder(path: string): void {
  try {
    mkdirSync(path, { mode: 0o700 });
    return;
  } catch (error) {
    if (!isExists(error)) throw unsafe(path, error instanceof Error ? error.message : "", error);
  }
  const why = whyNotPrivate(path);
  if (why !== undefined) throw unsafe(path, why);
}

/** Returns undefined if only this user can access the folder, and otherwise the reason. */
export function whyNotPrivate(path: string): string | undefined {
  const stat = lstatSync(path, { throwIfNoEntry: false });
  if (stat === undefined) return "it does not exist";
  if (!stat.isDirectory()) return "it is not a folder";
  const uid = process.getuid?.();
  if (uid !== undefined && stat.uid !== uid) return `it belongs to user ${stat.uid}`;
  return (stat.mode & 0o077) === 0 ? undefined : "other users can open it";
}

function isExists(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "EEXIST";
}

function unsafe(path: string, why: string, cause?: unknown): LocalError {
  const text = `${path} cannot be used for the state of spillway up: ${why}`;
  const remedy = "Remove it, or set XDG_RUNTIME_DIR to your own folder.";
  return new LocalError("STATE_FOLDER_UNSAFE", [{ text, remedy }], { cause });
}
