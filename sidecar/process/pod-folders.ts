/**
 * What a sidecar puts into the volumes that it shares with its pod's applications. These may have
 * put anything there while it did not run: links, pipes, folders of their own. No link is followed,
 * and what is in the way gets another name.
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

/** Of a token that this file makes: 256 bits. */
const tokenForm = /^[0-9a-f]{64}$/;
const tokenLength = 64;
const { O_CREAT, O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_RDWR } = constants;

/**
 * Makes the folder of shared memory: whoever is of the group may make files there, and these are
 * the group's (setgid).
 * @throws Node's errors of the file system.
 */
export function openSharedMemory(folder: string): void {
  inPlaceOfOthers(folder, () => {
    mkdirSync(folder, { recursive: true });
    // Once more: mkdir's mode goes through the umask.
    withFile(openSync(folder, O_DIRECTORY | O_NOFOLLOW), (descriptor) => {
      fchmodSync(descriptor, 0o2770);
    });
  });
}

/**
 * Makes room for a socket. One that is there is of an earlier start, or of a program that wants to
 * be taken for the sidecar. @throws Node's errors of the file system.
 */
export function openSocketPlace(file: string): void {
  const found = lstatSync(file, { throwIfNoEntry: false });
  if (found?.isSocket() === true) unlinkSync(file);
  else if (found !== undefined) setAside(file);
}

/**
 * Takes the volume of queues that outlive their pod, until the process ends: with two sidecars in
 * one each would write over the other. The queues lie in a folder that only the sidecar may write:
 * a program of the pod could put links to the sidecar's keys in their place.
 * @returns a path that leads there, whatever is put in the folder's place.
 * @throws {ControlError} `STATE_UNWRITABLE`: also when another sidecar has it.
 */
export function takeQueueFolder(volume: string): string {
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

/** @returns a descriptor of a folder that an earlier start made, or this one. */
function openOwnFolder(path: string): number {
  const own = userOfNew(path);
  const folder = inPlaceOfOthers(path, () => {
    mkdirSync(path, { recursive: true, mode: 0o700 });
    const descriptor = openSync(path, O_DIRECTORY | O_NOFOLLOW);
    if (fstatSync(descriptor).uid === own) return descriptor;
    closeSync(descriptor);
    throw new Error(`${path} belongs to another user`);
  });
  // With an fsGroup each new pod finds it open to the group.
  fchmodSync(folder, 0o700);
  return folder;
}

/** Who owns what is made there: on some volumes it is always the same user. */
function userOfNew(path: string): number {
  const file = otherNameOf(path);
  return withFile(openSync(file, "wx", 0o600), (descriptor) => {
    unlinkSync(file);
    return fstatSync(descriptor).uid;
  });
}

/**
 * The token for calls over a port, in a file of mode 0640. One of an earlier start is kept: the
 * application read it once.
 * @throws Node's errors of the file system.
 */
export function openAppToken(file: string): string {
  const kept = readToken(file);
  if (kept !== undefined) return kept;
  const token = randomBytes(32).toString("hex");
  // Whole or not there: an application may look at any moment.
  const unfinished = otherNameOf(file);
  withFile(openSync(unfinished, "wx", 0o640), (descriptor) => {
    fchmodSync(descriptor, 0o640);
    writeSync(descriptor, token);
  });
  inPlaceOfOthers(file, () => {
    renameSync(unfinished, file);
  });
  return token;
}

/** @returns undefined: there is none that this file made. */
function readToken(file: string): string | undefined {
  try {
    return withFile(openSync(file, O_RDONLY | O_NOFOLLOW | O_NONBLOCK), (descriptor) => {
      const bytes = Buffer.alloc(tokenLength + 1);
      const text = bytes.toString("latin1", 0, readSync(descriptor, bytes));
      return tokenForm.test(text) ? text : undefined;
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

/** Acts, and once more without what was there if that failed. */
function inPlaceOfOthers<T>(path: string, act: () => T): T {
  try {
    return act();
  } catch (error) {
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) throw error;
    setAside(path);
    return act();
  }
}

function setAside(path: string): void {
  renameSync(path, otherNameOf(path));
}

/** Nobody can know it before. */
function otherNameOf(path: string): string {
  return `${path}.${randomBytes(8).toString("hex")}`;
}
