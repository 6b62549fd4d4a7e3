/** Installs the package as a user gets it, with only the packed files and their dependencies. */
import { execFileSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll } from "vitest";
import { top } from "../tidy/tree.ts";
import { packedArchive } from "./build-once.ts";

/** Packing takes seconds, so the files of a run share the archive. Two of them may pack at once. */
function pack(): void {
  mkdirSync(dirname(packedArchive), { recursive: true });
  const draft = mkdtempSync(`${packedArchive}-`);
  const args = ["pack", "--ignore-scripts", "--silent", "--pack-destination", draft];
  const name = execFileSync("npm", args, { cwd: top, encoding: "utf8" }).trim();
  renameSync(join(draft, name), packedArchive);
  rmSync(draft, { recursive: true });
}

/**
 * Unpacks it into `node_modules` of a folder. Other packages are symlinks, so this needs no
 * registry.
 * @param others packages that the user installs beside it.
 */
export function installPacked(folder: string, others: readonly string[] = []): void {
  const own = join(folder, "node_modules/spillway");
  mkdirSync(own, { recursive: true });
  const { dependencies } = JSON.parse(readFileSync(join(top, "package.json"), "utf8"));
  if (!existsSync(packedArchive)) pack();
  execFileSync("tar", ["-xf", packedArchive, "--strip-components=1"], { cwd: own });
  for (const name of [...Object.keys(dependencies), ...others]) {
    const link = join(folder, "node_modules", name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(top, "node_modules", name), link);
  }
}

/** @returns such a folder for all tests of a file. */
export function usersFolder(others: readonly string[] = []): string {
  const folder = mkdtempSync(join(tmpdir(), "sw-user-"));
  beforeAll(() => installPacked(folder, others));
  afterAll(() => rmSync(folder, { recursive: true }));
  return folder;
}
