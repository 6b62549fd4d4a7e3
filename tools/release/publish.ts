/**
 * Publishes and signs the files that main.ts has written.
 *
 *     node tools/release/publish.ts FOLDER
 *
 * This is the only code of a release that has the right to publish. So it imports no package, and
 * it treats the folder as data: the build has run our dependencies, and could have put a script or
 * a tool's configuration there. For the same reason, no command runs inside the folder.
 *
 * After a failure, run it again with the same files. A command that has succeeded before then
 * changes nothing, except that cosign adds a second signature.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { errorMessage } from "../../runtime/error-message.ts";
import { registry, repository } from "./destination.ts";
import {
  allFiles,
  checkNpmArchives,
  checksumsOf,
  imageArchives,
  npmArchives,
  releaseFiles,
} from "./files.ts";

const top = join(import.meta.dirname, "../..");
const { version } = manifest;
const { host } = new URL(`oci://${registry}`);

const file = (name: string): string => `"$RELEASE/${name}"`;

/** It writes Docker's file of credentials, which Skopeo and Helm read too. */
const logIn = `cosign login ${host} -u "$REGISTRY_USER" --password-stdin <<<"$REGISTRY_PASSWORD"`;

/**
 * A tag may move after the push, so the digest comes from the file, and not from the registry. The
 * signature has the name, because it could otherwise be copied with one image over another.
 */
function publishImage([target, archive]: readonly [string, string]): string[] {
  const source = `oci-archive:${file(archive)}`;
  const image = `${registry}/spillway-${target}`;
  return [
    `skopeo copy --all --preserve-digests ${source} docker://${image}:${version}`,
    `digest=$(skopeo inspect --raw ${source} | sha256sum | cut -d " " -f 1)`,
    `cosign sign --yes --recursive -a name=spillway-${target} "${image}@sha256:$digest"`,
  ];
}

const publishChart = [
  // Helm writes the file's time into the manifest, so a repeat would get another digest.
  `touch -d "$(git log -1 --format=%cI)" ${file(releaseFiles.chart)}`,
  `pushed=$(helm push ${file(releaseFiles.chart)} oci://${registry}/charts 2>&1) ||`,
  `  { echo "$pushed" >&2; exit 1; }`,
  `digest=$(sed -n "s/^Digest: //p" <<<"$pushed")`,
  `cosign sign --yes -a name=charts/spillway "${registry}/charts/spillway@$digest"`,
];

/** npm refuses a version that it has, even with the same content. */
function publishPackage([name, archive]: readonly [string, string]): string {
  const published = `$(npm view ${name}@${version} dist.shasum 2>/dev/null)`;
  const own = `$(sha1sum <${file(archive)} | cut -d " " -f 1)`;
  return `[ "${published}" = "${own}" ] || npm publish --ignore-scripts ${file(archive)}`;
}

/** They are published in this order, so that nothing is public before what it refers to. */
const commands: Readonly<Record<string, readonly string[]>> = {
  images: [logIn, ...Object.entries(imageArchives).flatMap(publishImage)],
  chart: publishChart,
  npm: Object.entries(npmArchives).map(publishPackage),
  // uv is a single program, while twine would install packages. PyPI accepts the same file twice.
  wheel: [`uv publish --trusted-publishing always ${file(releaseFiles.wheel)}`],
  announcement: [
    `gh release create v${version} --verify-tag --title ${version} ` +
      `--notes "The changes: ${repository}/blob/v${version}/CHANGELOG.md" ` +
      allFiles.map(file).join(" "),
  ],
};

/**
 * @param parts their names. @default all
 * @returns the commands for bash that publish the files in the folder `$RELEASE`.
 */
export function publishScript(parts: readonly string[] = []): string {
  return Object.entries(commands)
    .filter(([name]) => parts.length === 0 || parts.includes(name))
    .flatMap(([, lines]) => lines.map((line) => `${line}\n`))
    .join("");
}

/** @throws {Error} unless the checkout is exactly the tagged version, and has a destination. */
export function checkPublishable(): void {
  const git = (...args: string[]): string => execFileSync("git", args, { cwd: top }).toString();
  if ([registry, repository].some((it) => it.includes(".example/"))) {
    throw new Error(
      "tools/release/destination.ts has placeholders. Replace them, or do a dry run.",
    );
  }
  if (git("status", "--porcelain") !== "") {
    throw new Error("The checkout has changes. Commit them, or do a dry run.");
  }
  const tag = `v${version}`;
  if (!git("tag", "--points-at", "HEAD").split("\n").includes(tag)) {
    throw new Error(`This commit does not have the tag ${tag}. Make one with npm version.`);
  }
}

function checkFiles(folder: string): void {
  const missing = allFiles.filter((name) => !existsSync(join(folder, name)));
  if (missing.length > 0) {
    throw new Error(`${folder} lacks ${missing.join(", ")}. Write them with npm run release.`);
  }
  const listed = readFileSync(join(folder, releaseFiles.checksums), "utf8");
  const changed = checksumsOf(folder).find((line) => !listed.includes(line));
  if (changed !== undefined) {
    throw new Error(`${releaseFiles.checksums} lacks "${changed.trim()}". Build the files again.`);
  }
  checkNpmArchives(folder);
}

if (import.meta.main) {
  try {
    const folder = resolve(process.argv[2] ?? join(top, "release"));
    checkPublishable();
    checkFiles(folder);
    // With -v, bash prints each command before it expands any secret.
    const { status } = spawnSync("bash", ["-euvo", "pipefail", "-c", publishScript()], {
      cwd: top,
      env: { ...process.env, RELEASE: folder },
      stdio: "inherit",
    });
    if (status !== 0) throw new Error("The last command has failed. Repeat with the same files.");
  } catch (error) {
    process.stderr.write(`The release has stopped: ${errorMessage(error)}\n`);
    process.exitCode = 1;
  }
}
