/**
 * Private folders in world-writable locations such as /tmp and /dev/shm. Another user can create
 * any name there first, so nothing in a folder is used until `whyNotPrivate` has accepted it.
 */
import { lstatSync, mkdirSync, statSync } from "node:fs";
import { errorMessage, isError } from "../error-message.ts";

/**
 * Creates a folder that only this user can access, or accepts the one that an earlier run left.
 * @returns undefined, or why the folder must not be used.
 */
export function tryPrivateFolder(path: string): string | undefined {
  try {
    mkdirSync(path, { mode: 0o700 });
    return undefined;
  } catch (error) {
    const exists = isError(error) && "code" in error && error.code === "EEXIST";
    return exists ? whyNotPrivate(path) : errorMessage(error);
  }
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

/**
 * Checks a folder that a user has named, which others may read, and which may be a symbolic link.
 * @returns why another user could plant or replace files in it. Undefined if it does not exist.
 */
export function whyOthersCanChange(path: string): string | undefined {
  const link = lstatSync(path, { throwIfNoEntry: false });
  if (link === undefined) return undefined;
  const real = statSync(path);
  const uid = process.getuid?.();
  if (uid === undefined) return undefined;
  if (real.uid !== uid) return `it belongs to user ${real.uid}`;
  if (![0, uid].includes(link.uid)) return `it is a link of user ${link.uid}`;
  return (real.mode & 0o022) === 0 ? undefined : "other users can change it";
}
