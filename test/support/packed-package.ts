/** Installs the npm packages as a user gets them: the packed files and their dependencies. */
import { execFileSync } from "node:child_process";
import {
  chmodSync,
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
import { npmArchives } from "../../tools/release/files.ts";
import { top } from "../tidy/tree.ts";
import { packedFolder } from "./build-once.ts";

type PackageName = keyof typeof npmArchives;

/**
 * Packing takes seconds, so the files of a run share the archives. Two of them may pack at once.
 * @returns the path of a package's archive.
 */
export function packedArchive(name: PackageName): string {
  if (!existsSync(packedFolder)) {
    mkdirSync(dirname(packedFolder), { recursive: true });
    const draft = mkdtempSync(`${packedFolder}-`);
    const release = ["tools/release/main.ts", "--dry-run", "--out", draft, "npm"];
    execFileSync(process.execPath, release, { cwd: top });
    try {
      renameSync(draft, packedFolder);
    } catch (error) {
      if (!existsSync(packedFolder)) throw error;
      rmSync(draft, { recursive: true });
    }
  }
  return join(packedFolder, npmArchives[name]);
}

/**
 * Unpacks the packages into `node_modules` of a folder. Other packages are symlinks, so this needs
 * no registry.
 * @param others packages that the user installs beside them.
 */
export function installPacked(
  folder: string,
  others: readonly string[] = [],
  packages: readonly PackageName[] = ["spillway", "spillway-cli"],
): void {
  const linked = new Set(others);
  for (const name of packages) {
    const own = join(folder, "node_modules", name);
    mkdirSync(own, { recursive: true });
    execFileSync("tar", ["-xf", packedArchive(name), "--strip-components=1"], { cwd: own });
    const fields = JSON.parse(readFileSync(join(own, "package.json"), "utf8"));
    for (const [command, path] of Object.entries<string>(fields.bin ?? {})) {
      mkdirSync(join(folder, "node_modules/.bin"), { recursive: true });
      chmodSync(join(own, path), 0o755);
      symlinkSync(join(own, path), join(folder, "node_modules/.bin", command));
    }
    for (const it of Object.keys({ ...fields.dependencies, ...fields.optionalDependencies })) {
      const isForThisPlatform = existsSync(join(top, "node_modules", it));
      if (isForThisPlatform && !fields.bundleDependencies.includes(it)) linked.add(it);
    }
  }
  for (const name of linked) {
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
