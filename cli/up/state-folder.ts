/**
 * The folder that a running `up` keeps its sockets, keys and record in: mode 0700, found again by
 * the project's identity (`folder-name.ts`), removed at a clean end.
 *
 * Its name is spillway-HASH8 under $XDG_RUNTIME_DIR, else spillway-UID-HASH8 under the temporary
 * folder.
 *
 *     run.json                 what runs: `status`, `send` and the next `up` read it
 *     ca.pem  cluster-key      shared by the sidecars; the authority's key is never written
 *     PROGRAM-REPLICA.sock     application API
 *     PROGRAM-REPLICA.ops      operations: status, send, drain
 *     PROGRAM-REPLICA/         config.yaml certificate.pem private-key.pem ready.json state/
 *
 * What outlives the run lies in spillway/NAME/ or spillway/HASH8/ of $XDG_STATE_HOME:
 * PROGRAM-REPLICA/ for queues with durability Disk, relief.REPLICA/ for sessions of tiers with
 * `aging`.
 *
 * Tables of sessions lie in a folder of the same kind in memory, PROGRAM-REPLICA/ each, with a
 * run.json that says whose they are. If that cannot be had, they lie in memory/ of this one.
 */
import { readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type FolderName, keptStateFolder } from "./folder-name.ts";
import { LocalError } from "./local-error.ts";
import type { RunContext } from "./run-plan.ts";
import type { ReplicaPaths } from "./node-config.ts";

/** Where state folders may lie. */
export interface StateRoots {
  /** `$XDG_RUNTIME_DIR`: this user's, emptied at a reboot. */
  readonly runtimeFolder?: string;
  /** Everybody's. */
  readonly temporaryFolder: string;
  /** Everybody's, in memory. @default tables of sessions lie in the state folder */
  readonly memoryFolder?: string;
  /** This user's, for what outlives a run and a reboot. @default it ends with the run */
  readonly keptFolder?: string;
}

/** Longest path of a unix socket, bytes: `sun_path` is 108 on Linux, 104 on macOS, with its end. */
export const maxSocketPathBytes = process.platform === "darwin" ? 103 : 107;

/** Names of state folders, in either place. */
const stateFolderPattern = /^spillway-(\d+-)?[0-9a-f]{8}$/;

/** Folders that are looked at in one go: a limit for a very full parent. */
const maxFolders = 1_000;

/** Lists what is named like a state folder, whoever owns it. */
export function stateFoldersIn(parent: string): string[] {
  let names: string[];
  try {
    names = readdirSync(parent);
  } catch {
    return [];
  }
  return names
    .filter((name) => stateFolderPattern.test(name))
    .slice(0, maxFolders)
    .map((name) => join(parent, name));
}

/** The state folders a folder may have, the one that `up` uses first. */
export function stateFolderCandidates(folder: FolderName, roots: StateRoots): readonly string[] {
  const shared = join(roots.temporaryFolder, sharedName(folder));
  return roots.runtimeFolder === undefined
    ? [shared]
    : [join(roots.runtimeFolder, `spillway-${folder.hash8}`), shared];
}

/** Where the tables of a folder's sidecars lie: one place, whatever its state folder is. */
export function memoryFolderOf(folder: FolderName, stateFolder: string, roots: StateRoots): string {
  return roots.memoryFolder === undefined
    ? memoryFolderWithin(stateFolder)
    : join(roots.memoryFolder, sharedName(folder));
}

/** Where they lie when there is no place in memory, or another user has taken the name there. */
export function memoryFolderWithin(stateFolder: string): string {
  return join(stateFolder, "memory");
}

function sharedName({ hash8 }: FolderName): string {
  return `spillway-${process.getuid?.() ?? 0}-${hash8}`;
}

/**
 * Where the files of a replica lie.
 * @param name `PROGRAM-REPLICA`.
 * @throws {LocalError} `SOCKET_PATH_TOO_LONG`.
 */
export function replicaPaths(
  {
    stateFolder,
    memoryFolder,
    keptFolder = stateFolder,
  }: Pick<RunContext, "stateFolder" | "memoryFolder" | "keptFolder">,
  name: string,
): ReplicaPaths {
  const own = join(stateFolder, name);
  const appSocket = join(stateFolder, `${name}.sock`);
  const sizeBytes = Buffer.byteLength(appSocket);
  if (sizeBytes > maxSocketPathBytes) {
    const bound = `(${sizeBytes} bytes; allowed: ${maxSocketPathBytes})`;
    const remedy =
      "Set XDG_RUNTIME_DIR to a folder with a shorter path, or shorten the app's name.";
    const text = `the socket path ${appSocket} is too long ${bound}`;
    throw new LocalError("SOCKET_PATH_TOO_LONG", [{ text, remedy }]);
  }
  return {
    configFile: join(own, "config.yaml"),
    stateFolder: join(own, "state"),
    keptFolder: keptStateFolder(keptFolder, name),
    certificateFile: join(own, "certificate.pem"),
    privateKeyFile: join(own, "private-key.pem"),
    caFile: join(stateFolder, "ca.pem"),
    clusterKeyFile: join(stateFolder, "cluster-key"),
    appSocket,
    // No longer than the other, whose length was checked.
    opsSocket: join(stateFolder, `${name}.ops`),
    readyFile: join(own, "ready.json"),
    unsavedFile: join(own, "unsaved.json"),
    sharedMemoryFolder: join(memoryFolder, name),
  };
}

/**
 * Writes a file beside and renames it: a reader sees the old text or the new, never half of one.
 */
export function replaceFile(path: string, text: string): void {
  const next = `${path}.next`;
  writeFileSync(next, text, { mode: 0o600 });
  renameSync(next, path);
}

/** Removes the folder with everything in it. */
export function removeStateFolder(path: string): void {
  rmSync(path, { recursive: true, force: true, maxRetries: 3 });
}
