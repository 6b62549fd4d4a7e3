/** Builds of other versions than the checkout: an earlier commit, or this one with changes. */
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { delimiter, dirname, join } from "node:path";
import type * as Sdk from "../../clients/typescript/index.ts";
import { brokenSource, type SourceEdit } from "../sim/breaks/install-break.ts";
import { repository } from "./running-folder.ts";

/** The commit or tag from which upgrades are tested. */
export const baseRevision = baseRevisionOf(repository);

/** The commit of a release names its own tag, so it takes the base of its parent. */
export function baseRevisionOf(checkout: string): string {
  const file = "test/upgrade-base.txt";
  const git = (...args: string[]): string =>
    spawnSync("git", args, { cwd: checkout, encoding: "utf8" }).stdout.trim();
  const named = readFileSync(join(checkout, file), "utf8").trim();
  const isRelease = git("tag", "--points-at", "HEAD").split("\n").includes(named);
  return isRelease ? git("show", `HEAD^:${file}`) : named;
}

/** Writes the sources of a commit or tag into an empty folder. */
export function extractRevision(revision: string, folder: string): void {
  const archive = join(folder, "sources.tar");
  const args = ["archive", "-o", archive, revision];
  const { status, stderr } = spawnSync("git", args, { cwd: repository, encoding: "utf8" });
  if (status !== 0) {
    throw new Error(
      `git cannot read ${revision}: ${stderr.trim()}. This test needs a clone with its history ` +
        "and tags. In a shallow one, run `git fetch --unshallow --tags`",
    );
  }
  execFileSync("tar", ["xf", archive], { cwd: folder });
}

/** Builds a commit or tag in an empty folder. @returns the folder. */
export function buildRevision(revision: string, folder: string): string {
  extractRevision(revision, folder);
  return build(folder);
}

/** Builds a changed copy of the working tree in an empty folder. @returns the folder. */
export function buildEdited(edits: readonly SourceEdit[], folder: string): string {
  copyEdited(edits, folder);
  return build(folder);
}

/** Writes a changed copy of the working tree into an empty folder. */
export function copyEdited(edits: readonly SourceEdit[], folder: string): void {
  const args = ["ls-files", "-z", "--cached", "--others", "--exclude-standard", ":!node_modules"];
  const paths = execFileSync("git", args, { cwd: repository, encoding: "utf8" }).split("\0");
  for (const path of paths.filter((it) => it !== "" && existsSync(join(repository, it)))) {
    cpSync(join(repository, path), join(folder, path));
  }
  for (const edit of edits) {
    const file = join(folder, edit.file);
    writeFileSync(file, brokenSource(edit, readFileSync(file, "utf8")));
  }
}

/** The library of a built folder, as its programs import it. */
export function sdkOf(folder: string): typeof Sdk {
  return createRequire(join(folder, "package.json"))("spillway") as typeof Sdk;
}

/** Builds the sources in a folder. @returns the folder. */
export function build(folder: string): string {
  // Without install scripts the folder gets no Node of its own.
  const PATH = [dirname(process.execPath), process.env["PATH"]].join(delimiter);
  const npm = (...args: string[]): void => {
    const options = { cwd: folder, env: { ...process.env, PATH }, encoding: "utf8" } as const;
    const { status, stdout, stderr } = spawnSync("npm", args, options);
    if (status !== 0) throw new Error(`npm ${args.join(" ")} has failed:\n${stdout}${stderr}`);
  };
  const installed = new Set(lockedPackages(repository));
  if (lockedPackages(folder).every((it) => installed.has(it))) {
    symlinkSync(join(repository, "node_modules"), join(folder, "node_modules"));
  } else npm("ci", "--ignore-scripts", "--no-audit", "--no-fund");
  npm("run", "build");
  return folder;
}

/** Each package of a folder's lock file, as `PATH VERSION`. */
function lockedPackages(folder: string): string[] {
  const { packages } = JSON.parse(readFileSync(join(folder, "package-lock.json"), "utf8")) as {
    readonly packages: Readonly<Record<string, { readonly version?: string }>>;
  };
  const entries = Object.entries(packages).filter(([path]) => path.startsWith("node_modules/"));
  return entries.map(([path, { version }]) => `${path} ${version}`);
}
