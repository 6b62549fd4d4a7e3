/**
 * The identity of a project, from which its state folders, cluster id and node ids are derived. It
 * is the `name` in apps.yaml, or else the folder's real path. With a name, each release may have
 * its own folder and still finds the state of the previous one.
 */
import { createHash } from "node:crypto";
import { existsSync, readFileSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { parse } from "yaml";
import { z } from "zod";
import { appsFileName } from "./load/apps-file.ts";
import { LocalError } from "./local-error.ts";
import { errorMessage } from "../../runtime/error-message.ts";

/** A folder and the names that are derived from its identity. */
export interface FolderName {
  /** The real path. */
  readonly path: string;
  /** The path as the user gave it, for messages and commands. */
  readonly shown: string;
  /** The `name` in apps.yaml. */
  readonly name?: string | undefined;
  /** See `projectHash`. */
  readonly hash8: string;
  /** `local-HASH8`. Each project on a machine is a separate cluster. */
  readonly clusterId: string;
  /** The project's name, or else the folder's, as a DNS label. */
  readonly namespace: string;
}

/** @throws {LocalError} `FOLDER_UNREADABLE` if the path is not a folder. */
export function nameFolder(shown: string): FolderName {
  let path: string;
  try {
    path = realpathSync(shown);
  } catch (error) {
    const absent = error instanceof Error && "code" in error && error.code === "ENOENT";
    const why = errorMessage(error);
    const text = absent ? `${shown} does not exist` : `${shown} cannot be read: ${why}`;
    const remedy = "Write the name of a folder with manifests, .proto files and apps.yaml.";
    throw new LocalError("FOLDER_UNREADABLE", [{ text, remedy }], { cause: error });
  }
  if (!statSync(path).isDirectory()) {
    const remedy = "Write the name of the folder with apps.yaml.";
    throw new LocalError("FOLDER_UNREADABLE", [{ text: `${shown} is not a folder`, remedy }]);
  }
  const name = projectName(path);
  const hash8 = projectHash({ path, name });
  const namespace = dnsLabel(name ?? basename(path));
  return { path, shown, name, hash8, clusterId: `local-${hash8}`, namespace };
}

/** 8 hex digits of the SHA-256 of the project's name, or else of its real path. */
export function projectHash({ path, name }: Pick<FolderName, "path" | "name">): string {
  return createHash("sha256")
    .update(name ?? path)
    .digest("hex")
    .slice(0, 8);
}

/** Not validated here: `up` refuses a bad apps.yaml, and other commands do not need a good one. */
function projectName(path: string): string | undefined {
  try {
    const text = readFileSync(join(path, appsFileName), "utf8");
    return z.object({ name: z.string() }).parse(parse(text, { logLevel: "error" })).name;
  } catch {
    return undefined;
  }
}

/** Converts a string to a DNS label. Returns `folder` if nothing of it is left. */
export function dnsLabel(text: string): string {
  const label = text
    .toLowerCase()
    .replaceAll(/[^a-z0-9]+/g, "-")
    .slice(0, 63)
    .replaceAll(/^-+|-+$/g, "");
  return label === "" ? "folder" : label;
}

/**
 * Where a replica stores the state that outlives a run.
 * @param name `PROGRAM-REPLICA`.
 */
export function persistentStateFolder(persistentFolder: string, name: string): string {
  return join(persistentFolder, name, "state");
}

/**
 * A project that has been given a name no longer reads what it stored under the hash of its path.
 * @param persistentFolder Where the project stores its state now.
 */
export function unusedStateWarning(
  { path, name }: Pick<FolderName, "path" | "name">,
  persistentFolder: string,
): string | undefined {
  const earlier = join(dirname(persistentFolder), projectHash({ path }));
  if (name === undefined || !existsSync(earlier)) return undefined;
  return (
    `"${earlier}" has the state from before this project was named ${name}. Its queues and ` +
    "sessions are not used. To finish its jobs, run spillway up without `name` in apps.yaml. " +
    `To keep it instead of the present state, stop spillway up, delete "${persistentFolder}" and move ` +
    "it there. To give it up, delete it."
  );
}
