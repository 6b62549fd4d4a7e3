/**
 * Creates the sidecar's files in the volumes that it shares with the pod's applications. While the
 * sidecar was not running, they may have put anything there: symlinks, pipes or their own folders.
 * Symlinks are never followed, and whatever is in the way is renamed.
 */
import {
  closeSync,
  constants,
  fchmodSync,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  readSync,
  renameSync,
  unlinkSync,
  writeSync,
} from "node:fs";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { errorMessage } from "../../runtime/error-message.ts";
import { ControlError } from "../control/index.ts";
import { tryLockFile } from "../sessions/shm/index.ts";

/** The tokens that `openAppToken` generates: 256 bits in hex. */
const tokenPattern = /^[0-9a-f]{64}$/;
const tokenLength = 64;
const { O_CREAT, O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_RDWR } = constants;

/**
 * Creates the shared-memory folder. Members of the group may create files in it, and those files
 * belong to the group (setgid).
 * @throws Node's file system errors.
 */
export function openSharedMemory(folder: string): void {
  withPathCleared(folder, () => {
    mkdirSync(folder, { recursive: true });
    // Set the mode explicitly, because mkdir applies the umask.
    withFile(openSync(folder, O_DIRECTORY | O_NOFOLLOW), (descriptor) => {
      fchmodSync(descriptor, 0o2770);
    });
  });
}

/**
 * Frees the path for a socket. An existing socket is left over from an earlier start, or belongs to
 * a program that impersonates the sidecar.
 * @throws Node's file system errors.
 */
export function clearSocketPath(file: string): void {
  const found = lstatSync(file, { throwIfNoEntry: false });
  if (found?.isSocket() === true) unlinkSync(file);
  else if (found !== undefined) moveAside(file);
}

/**
 * Locks the persistent queue volume until the process ends, because two sidecars would overwrite
 * each other's files. The queues are in a folder that only the sidecar may write. Otherwise an
 * application could replace them with symlinks to the sidecar's keys.
 * @returns a path that leads to this folder even if something else takes its name.
 * @throws {ControlError} `STATE_UNWRITABLE`, also if another sidecar holds the lock.
 */
export function lockQueueFolder(volume: string): string {
  let folder: string;
  let lock: number;
  try {
    folder = `/proc/self/fd/${openOwnFolder(join(volume, "spillway"))}`;
    lock = openSync(join(folder, "queues.lock"), O_CREAT | O_RDWR | O_NOFOLLOW, 0o600);
  } catch (cause) {
    const remedy = "Set an fsGroup in the pod's securityContext.";
    const text = `the volume for queues: ${errorMessage(cause)}. ${remedy}`;
    throw new ControlError("STATE_UNWRITABLE", text, { cause });
  }
  if (tryLockFile(lock)) return folder;
  closeSync(lock);
  const remedy = "Use a separate volume claim for each pod, as a StatefulSet does.";
  const text = `the volume for queues is in use by the sidecar of another pod. ${remedy}`;
  throw new ControlError("STATE_UNWRITABLE", text);
}

/** @returns a descriptor of a folder that this start or an earlier one has created. */
function openOwnFolder(path: string): number {
  const own = ownerOfNewFiles(path);
  const folder = withPathCleared(path, () => {
    mkdirSync(path, { recursive: true, mode: 0o700 });
    const descriptor = openSync(path, O_DIRECTORY | O_NOFOLLOW);
    if (fstatSync(descriptor).uid === own) return descriptor;
    closeSync(descriptor);
    throw new Error(`${path} belongs to another user`);
  });
  // With an fsGroup, the folder is opened to the group for each new pod.
  fchmodSync(folder, 0o700);
  return folder;
}

/** The owner of files that we create next to `path`. Some volumes force a fixed owner. */
function ownerOfNewFiles(path: string): number {
  const file = randomSiblingPath(path);
  return withFile(openSync(file, "wx", 0o600), (descriptor) => {
    unlinkSync(file);
    return fstatSync(descriptor).uid;
  });
}

/**
 * Returns the bearer token for calls over a port, and stores it in a file of mode 0640. The token
 * of an earlier start is reused, because the application reads it only once.
 * @throws Node's file system errors.
 */
export function openAppToken(file: string): string {
  const existing = readToken(file);
  if (existing !== undefined) return existing;
  const token = randomBytes(32).toString("hex");
  // Write and rename, because an application may read the file at any moment.
  const temporary = randomSiblingPath(file);
  withFile(openSync(temporary, "wx", 0o640), (descriptor) => {
    fchmodSync(descriptor, 0o640);
    writeSync(descriptor, token);
  });
  withPathCleared(file, () => {
    renameSync(temporary, file);
  });
  return token;
}

/** @returns undefined unless the file holds a token in the format that we generate. */
function readToken(file: string): string | undefined {
  try {
    return withFile(openSync(file, O_RDONLY | O_NOFOLLOW | O_NONBLOCK), (descriptor) => {
      const bytes = Buffer.alloc(tokenLength + 1);
      const text = bytes.toString("latin1", 0, readSync(descriptor, bytes));
      return tokenPattern.test(text) ? text : undefined;
    });
  } catch {
    return undefined;
  }
}

function withFile<T>(descriptor: number, act: (descriptor: number) => T): T {
  try {
    return act(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/** Runs `act`. If it fails and something exists at `path`, moves that away and tries once more. */
function withPathCleared<T>(path: string, act: () => T): T {
  try {
    return act();
  } catch (error) {
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) throw error;
    moveAside(path);
    return act();
  }
}

function moveAside(path: string): void {
  renameSync(path, randomSiblingPath(path));
}

/** An unpredictable name next to `path`. */
function randomSiblingPath(path: string): string {
  return `${path}.${randomBytes(8).toString("hex")}`;
}
