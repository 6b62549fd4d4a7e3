/**
 * Sets the version everywhere. `npm version 0.2.0` runs this file after it has changed package.json
 * and the lock file. Then npm commits all changes, and tags the commit.
 */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { readFiles, type SourceFile, top } from "../../test/tidy/tree.ts";

/** The project's version follows one of its own names, or a field of a manifest. */
const before = /spillway[\w$-]*[-:@]|^(?:version|appVersion): |^version = "|^ARG VERSION=/;

/** @returns the files that differ in the new version, with their new text. */
export function filesAtVersion(from: string, to: string): SourceFile[] {
  // Python would spell a pre-release differently, and npm would need a tag for it.
  if (!/^\d+\.\d+\.\d+$/.test(to)) throw new Error(`"${to}" is not a version such as 0.2.0`);
  const pattern = new RegExp(`(?<=${before.source})${from.replaceAll(".", "\\.")}\\b`, "gm");
  return readFiles(/^(?!test\/).*(\.(md|yaml|toml)|Dockerfile|typescript\/program\.ts)$/).flatMap(
    ({ path, text }) => {
      const changed =
        path === "CHANGELOG.md"
          ? text.replace("## Unreleased\n", `$&\n## ${to}\n`)
          : text.replace(pattern, to);
      return changed === text ? [] : [{ path, text: changed }];
    },
  );
}

if (import.meta.main) {
  const { npm_old_version: from = "", npm_new_version: to = "" } = process.env;
  const files = filesAtVersion(from, to);
  // npm first runs it with this flag, before it changes anything.
  if (process.argv.includes("--check")) process.exit(0);
  for (const { path, text } of files) writeFileSync(join(top, path), text);
  // From now on, upgrades are tested from this release.
  writeFileSync(join(top, "test/upgrade-base.txt"), `v${to}\n`);
  execFileSync("git", ["add", "--update"], { cwd: top });
}
