/**
 * Writes the files of a release into a folder, and publishes them.
 *
 *     npm run release -- [--dry-run] [--out FOLDER] [PART...]
 *
 * A dry run only prints the commands that would publish. With parts, it writes only their files, so
 * `npm` needs neither Helm nor Python. A real run writes all files and publishes only those parts,
 * which completes a release that has failed halfway.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import manifest from "../../package.json" with { type: "json" };
import { errorMessage } from "../../runtime/error-message.ts";
import { registry, repository } from "./destination.ts";
import { parts, releaseFiles } from "./parts.ts";

const top = join(import.meta.dirname, "../..");

/** @throws {Error} unless the checkout is exactly the tagged version, and has a destination. */
function checkPublishable(): void {
  const git = (...args: string[]): string => execFileSync("git", args, { cwd: top }).toString();
  if ([registry, repository].some((it) => it.includes(".example/"))) {
    throw new Error(
      "tools/release/destination.ts has placeholders. Replace them, or add --dry-run.",
    );
  }
  if (git("status", "--porcelain") !== "") {
    throw new Error("The checkout has changes. Commit them, or add --dry-run.");
  }
  const tag = `v${manifest.version}`;
  if (!git("tag", "--points-at", "HEAD").split("\n").includes(tag)) {
    throw new Error(`This commit does not have the tag ${tag}. Make one with npm version.`);
  }
}

function writeChecksums(folder: string): void {
  const lines = Object.values(releaseFiles)
    .filter((name) => existsSync(join(folder, name)))
    .map((name) => {
      const digest = createHash("sha256").update(readFileSync(join(folder, name)));
      return `${digest.digest("hex")}  ${name}\n`;
    });
  writeFileSync(join(folder, releaseFiles.checksums), lines.join(""));
}

async function release(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { "dry-run": { type: "boolean", default: false }, out: { type: "string" } },
  });
  const unknown = positionals.find((name) => !Object.hasOwn(parts, name));
  if (unknown !== undefined) {
    throw new Error(
      `There is no part "${unknown}". Write one of ${Object.keys(parts).join(", ")}.`,
    );
  }
  const isDry = values["dry-run"];
  if (!isDry) checkPublishable();
  const folder = resolve(values.out ?? join(top, "release"));
  const chosen = Object.entries(parts)
    .filter(([name]) => positionals.length === 0 || positionals.includes(name))
    .map(([, part]) => part);
  mkdirSync(folder, { recursive: true });
  // The files of every earlier version go too, so that a pattern matches only one.
  const earlier = Object.values(releaseFiles).map((name) =>
    name.replace(manifest.version, "[0-9]*"),
  );
  for (const name of globSync(earlier, { cwd: folder })) rmSync(join(folder, name));
  for (const part of isDry ? chosen : Object.values(parts)) await part.write?.(folder);
  writeChecksums(folder);
  process.stdout.write(`The files are in ${folder}.\n`);
  for (const [program, ...args] of chosen.flatMap((part) => part.publish(folder))) {
    process.stdout.write(`${isDry ? "Not run" : "Running"}: ${program} ${args.join(" ")}\n`);
    if (!isDry) execFileSync(program, args, { cwd: top, stdio: "inherit" });
  }
}

try {
  await release();
} catch (error) {
  process.stderr.write(`The release has stopped: ${errorMessage(error)}\n`);
  process.exitCode = 1;
}
