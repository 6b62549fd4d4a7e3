/** Creates folders with `exampleProgram` for `spillway up`, and reads what its processes write. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { parse } from "yaml";
import { type FolderContent, writeFolder } from "../../support/example-folder.ts";
import { exampleProgram } from "./example-program.ts";
import { UpProcess } from "../../support/up-process.ts";

/** Registers a cleanup function for a test or a block of tests. */
type AtEnd = (end: () => Promise<void>) => void;

/** Where `up` finds its folder and keeps its state. */
export interface UpFolders {
  readonly folder: string;
  readonly runtimeFolder: string;
}

/** A folder to run, and a runtime folder beside it. */
export function prepareUp(content: FolderContent = {}, atEnd: AtEnd = onTestFinished): UpFolders {
  const base = mkdtempSync(join(tmpdir(), "sw-"));
  atEnd(async () => rmSync(base, { recursive: true, force: true }));
  const folder = join(base, "shop");
  const runtimeFolder = join(base, "run");
  mkdirSync(runtimeFolder);
  const files = { "program.mjs": exampleProgram, ...content.files };
  writeFolder(folder, { ...content, files });
  return { folder, runtimeFolder };
}

/** Runs a folder and waits until everything of it runs. */
export async function startUp(
  content: FolderContent = {},
  atEnd: AtEnd = onTestFinished,
): Promise<UpProcess & UpFolders> {
  const folders = prepareUp(content, atEnd);
  const up = new UpProcess({ ...folders, atEnd });
  await up.ready();
  return Object.assign(up, { folder: folders.folder });
}

/** The folder of the tables of `web-0`, read from its sidecar's configuration. */
export function sharedMemoryFolderOf({ runtimeFolder }: Pick<UpFolders, "runtimeFolder">): string {
  const [state = ""] = readdirSync(runtimeFolder);
  const config = parse(readFileSync(join(runtimeFolder, state, "web-0/config.yaml"), "utf8"));
  return config.sharedMemoryFolder;
}

/** What an example program wrote about itself. */
export function factsOf(
  folder: string,
  name: string,
): { env: Record<string, string>; child: number } {
  return JSON.parse(readFileSync(join(folder, `${name}.json`), "utf8"));
}

/** Whether a process runs; a zombie does not. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.startsWith("Z") === false;
  } catch {
    return false;
  }
}
