/** Finds and reads the files of a folder: manifests on its top level, .proto files at any depth. */
import { type Dirent, readdirSync, readFileSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { apiGroup, definedKinds } from "../../../resources/index.ts";
import { appsFileName } from "./apps-file.ts";
import type { FolderName } from "../folder-name.ts";
import { LocalError, type Problem } from "../local-error.ts";
import { type LocatedDocument, parseLocatedDocuments } from "./located-document.ts";
import type { ProtoFile } from "./proto-selection.ts";
import { errorMessage } from "../../../runtime/error-message.ts";

export const folderLimits = { fileBytes: 2 * 1024 * 1024, manifestFiles: 500, folders: 20_000 };

export interface FolderFiles {
  /** The names of the manifest files, sorted. */
  readonly manifests: readonly string[];
  readonly hasApps: boolean;
  /** The paths of the .proto files, relative to the folder, the shallowest first. */
  readonly protos: readonly string[];
}

/** Whether a top-level file is a manifest, judged by its name. */
export function isManifestName(name: string): boolean {
  return /\.ya?ml$/.test(name) && name !== appsFileName && !/^buf(\.|$)/.test(name);
}

/** @throws {LocalError} `FOLDER_UNREADABLE`. */
export function listFolder(folder: FolderName): FolderFiles {
  const files = entriesOf(folder.path).filter((entry) => !entry.isDirectory());
  const names = files.map(({ name }) => name);
  const manifests = names.filter(isManifestName).sort();
  if (manifests.length > folderLimits.manifestFiles) {
    const text = `${folder.shown} has ${manifests.length} manifests`;
    const remedy = `Keep ${folderLimits.manifestFiles} or fewer in one folder.`;
    throw new LocalError("FOLDER_UNREADABLE", [{ text, remedy }]);
  }
  return {
    manifests,
    hasApps: names.includes(appsFileName),
    protos: listFiles(folder, (path) => path.endsWith(".proto")),
  };
}

/**
 * Follows symbolic links. Skips hidden files and folders, and those of package managers.
 * @returns Paths relative to the folder, the shallowest first.
 */
export function listFiles(folder: FolderName, isWanted: (path: string) => boolean): string[] {
  const files: string[] = [];
  const seen = new Set<string>();
  const folders = [""];
  for (const relative of folders) {
    if (seen.size >= folderLimits.folders) break;
    const entries = unseenEntriesOf(join(folder.path, relative), seen);
    const isEnvironment = entries.some(({ name }) => environmentMarkers.includes(name));
    if (isEnvironment && relative !== "") continue;
    for (const entry of entries) {
      const path = join(relative, entry.name);
      if (entry.name.startsWith(".") || packageFolders.includes(entry.name)) continue;
      if (!entry.isDirectory() && isWanted(path)) files.push(path);
      else if (entry.isDirectory() || entry.isSymbolicLink()) folders.push(path);
    }
  }
  return files;
}

const packageFolders = ["node_modules", "site-packages"];
/** A folder with one of these is a Python environment, or a cache such as Cargo's `target`. */
const environmentMarkers = ["pyvenv.cfg", "conda-meta", "CACHEDIR.TAG"];

/** Empty if the path was seen, is not a folder, or is unreadable (such as a container's data). */
function unseenEntriesOf(path: string, seen: Set<string>): Dirent[] {
  try {
    const real = realpathSync(path);
    if (seen.has(real)) return [];
    seen.add(real);
    return entriesOf(path).sort((one, other) => (one.name < other.name ? -1 : 1));
  } catch {
    return [];
  }
}

/** Skips files that cannot be read, because no contract may need them. */
export function readProtos(folder: FolderName, paths: readonly string[]): ProtoFile[] {
  return paths.flatMap((path) => {
    try {
      return { path, text: readFileSync(join(folder.path, path), "utf8") };
    } catch {
      return [];
    }
  });
}

function entriesOf(path: string) {
  try {
    return readdirSync(path, { withFileTypes: true });
  } catch (error) {
    throw unreadable(path, error);
  }
}

/** A file that contains none of these words is not meant as a Spillway manifest. */
const spillwayWords = new RegExp(`\\b(${[apiGroup, ...definedKinds].join("|")})\\b`);

/**
 * Reads the documents of one YAML file. Another tool's file may be a template or very large. If
 * such a file cannot be parsed, it yields no documents and no problem.
 * @returns The documents, or the first problem of a file that is not valid YAML.
 * @throws {LocalError} `FOLDER_UNREADABLE`.
 */
export function readDocuments(
  folder: FolderName,
  name: string,
): { readonly documents: readonly LocatedDocument[]; readonly problems: readonly Problem[] } {
  const file = join(folder.shown, name);
  let bytes: Buffer;
  try {
    bytes = readFileSync(join(folder.path, name));
  } catch (error) {
    throw unreadable(file, error);
  }
  const text = bytes.toString("utf8");
  const refused = (problem: Problem) => ({
    documents: [],
    problems: name === appsFileName || spillwayWords.test(text) ? [problem] : [],
  });
  if (bytes.length > folderLimits.fileBytes) {
    const problem = `is too large (${bytes.length} bytes; allowed: ${folderLimits.fileBytes})`;
    return refused({ file, text: problem, remedy: "Split the file." });
  }
  const parsed = parseLocatedDocuments(file, text);
  return parsed.ok ? { documents: parsed.documents, problems: [] } : refused(parsed.problem);
}

function unreadable(path: string, error: unknown): LocalError {
  const reason = errorMessage(error);
  const problem = { text: `${path} cannot be read: ${reason}`, remedy: "Check that it exists." };
  return new LocalError("FOLDER_UNREADABLE", [problem], { cause: error });
}
