/** Opens and creates the files that all programs of a pod share, with checks of their ownership. */
import {
  closeSync,
  constants,
  fchmodSync,
  fstatSync,
  openSync,
  type Stats,
  statSync,
} from "node:fs";
import { dirname } from "node:path";
import { isError } from "../../../runtime/error-message.ts";
import { ShmError } from "./shm-error.ts";

/** For the user and the group. */
const sharedMode = 0o660;
/** Used in a world-writable folder, where a common group does not imply trust. */
const privateMode = 0o600;

/** A symbolic link could lead to any file, and opening a pipe would block. */
const noFollowFlags = constants.O_NOFOLLOW | constants.O_NONBLOCK;

/**
 * Opens a file for reading and writing, and creates it if it is missing. It uses `node:fs`, whose
 * descriptors are closed with a worker thread and are not inherited by children. A leaked
 * descriptor would hold its locks forever.
 * @param allowsAnyOwner Accepts another user's file too.
 * @returns The descriptor.
 * @throws {ShmError} `FILE_REFUSED` if another user owns it. Also Node's file system errors.
 */
export function openShared(file: string, allowsAnyOwner = false): number {
  try {
    return createShared(file);
  } catch (error) {
    if (!hasErrorCode(error, "EEXIST")) throw error;
  }
  const descriptor = openNoFollow(file, true);
  const stats = fstatSync(descriptor);
  const isAllowed = allowsAnyOwner || (isTrusted(stats, file) && !isOpenToOthers(stats));
  if (stats.isFile() && isAllowed) return descriptor;
  closeSync(descriptor);
  throw new ShmError(
    "FILE_REFUSED",
    stats.isFile()
      ? `${file} belongs to another user, or other users can open it; ${ownFolderRemedy}`
      : `${file} is not a file. Remove it`,
  );
}

/**
 * Opens an existing file.
 * @throws Node's errors, `ELOOP` for a symbolic link.
 */
export function openNoFollow(file: string, isWritable: boolean): number {
  return openSync(file, (isWritable ? constants.O_RDWR : constants.O_RDONLY) | noFollowFlags);
}

/**
 * Whether a file belongs to this user or to one of its groups. In a world-writable folder anyone
 * could have planted it, so only this user's own files are trusted there.
 */
export function isTrusted({ uid, gid }: Stats, file: string): boolean {
  if (uid === process.geteuid?.()) return true;
  return !isInWorldWritableFolder(file) && process.getgroups?.().includes(gid) === true;
}

/** Whether the file's folder is world-writable, as /dev/shm is. */
function isInWorldWritableFolder(file: string): boolean {
  const folder = statSync(dirname(file), { throwIfNoEntry: false });
  return folder !== undefined && (folder.mode & 0o002) !== 0;
}

/** Whether users outside its owner and group have any permission on a file. */
export function isOpenToOthers({ mode }: Stats): boolean {
  return (mode & 0o007) !== 0;
}

/**
 * Creates a file.
 * @throws Node's errors, `EEXIST` if it exists.
 */
export function createShared(file: string): number {
  const { O_CREAT, O_EXCL, O_RDWR } = constants;
  const mode = isInWorldWritableFolder(file) ? privateMode : sharedMode;
  const descriptor = openSync(file, O_CREAT | O_EXCL | O_RDWR, mode);
  // The mode of `open` was reduced by the umask.
  fchmodSync(descriptor, mode);
  return descriptor;
}

const ownFolderRemedy = "use a folder that belongs to the user or group of the programs";

/** The remedy for each of Node's error codes. */
const remedies: Readonly<Record<string, string>> = {
  ENOENT: "create the folder first",
  EACCES: ownFolderRemedy,
  EPERM: ownFolderRemedy,
};

/** Converts a file system error to `FILE_REFUSED`. Other errors are returned unchanged. */
export function wrapFileError(error: unknown): unknown {
  if (!(isError(error) && "syscall" in error && "code" in error)) return error;
  const remedy = remedies[String(error.code)] ?? "correct that, or use another path";
  return new ShmError("FILE_REFUSED", `${error.message}; ${remedy}`, { cause: error });
}

/** Whether `error` is a Node error with this code. */
export function hasErrorCode(error: unknown, code: string): boolean {
  return isError(error) && "code" in error && error.code === code;
}
