/**
 * Writes the files of a release into a folder. It publishes nothing: publish.ts does that.
 *
 *     npm run release -- [--dry-run] [--out FOLDER] [PART...]
 *
 * With parts, it writes only their files, so `npm` needs neither Helm nor Python. A dry run works
 * on any commit, and prints the commands that would publish. It builds the images only if you name
 * the part `images`, because they need Docker.
 */
import { globSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import manifest from "../../package.json" with { type: "json" };
import { errorMessage } from "../../runtime/error-message.ts";
import { allFiles, checksumsOf, releaseFiles } from "./files.ts";
import { parts } from "./parts.ts";
import { checkPublishable, publishScript } from "./publish.ts";

const top = join(import.meta.dirname, "../..");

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
  const usual = Object.keys(parts).filter((name) => !isDry || name !== "images");
  mkdirSync(folder, { recursive: true });
  // The files of every earlier version go too, so that a pattern matches only one.
  const earlier = allFiles.map((name) => name.replace(manifest.version, "[0-9]*"));
  for (const name of globSync(earlier, { cwd: folder })) rmSync(join(folder, name));
  for (const name of positionals.length === 0 ? usual : positionals) await parts[name]?.(folder);
  writeFileSync(join(folder, releaseFiles.checksums), checksumsOf(folder).join(""));
  process.stdout.write(`The files are in ${folder}.\n`);
  if (isDry) process.stdout.write(publishScript(positionals).replaceAll(/^(?=.)/gm, "Not run: "));
}

try {
  await release();
} catch (error) {
  process.stderr.write(`The release has stopped: ${errorMessage(error)}\n`);
  process.exitCode = 1;
}
