/** The files that the build of a release hands to its publication. This file imports no package. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import manifest from "../../package.json" with { type: "json" };

const { version } = manifest;

/** The archive of each npm package, by the package's name. */
export const npmArchives = {
  spillway: `spillway-${version}.tgz`,
  "spillway-cli": `spillway-cli-${version}.tgz`,
} as const;

/** The OCI archive of each image, with all its platforms, by its target in the Dockerfile. */
export const imageArchives = {
  operator: `spillway-operator-${version}.oci.tar`,
  sidecar: `spillway-sidecar-${version}.oci.tar`,
  example: `spillway-example-${version}.oci.tar`,
} as const;

/** The names of the files that a dry run writes. */
export const releaseFiles = {
  ...npmArchives,
  wheel: `spillway_client-${version}-py3-none-any.whl`,
  // Helm's own name for it would be that of the library.
  chart: `spillway-${version}.chart.tgz`,
  manifest: "install.yaml",
  sbom: `spillway-${version}.cdx.json`,
  checksums: "SHA256SUMS",
} as const;

/** The names of all files of a real release, which also has the images. */
export const allFiles: readonly string[] = Object.values({ ...imageArchives, ...releaseFiles });

/** @returns the lines that `sha256sum` would print for the release's files that a folder has. */
export function checksumsOf(folder: string): string[] {
  return allFiles
    .filter((name) => name !== releaseFiles.checksums && existsSync(join(folder, name)))
    .map((name) => {
      const digest = createHash("sha256").update(readFileSync(join(folder, name)));
      return `${digest.digest("hex")}  ${name}\n`;
    });
}

/**
 * npm takes the name and the version from an archive, and also options such as a proxy, which would
 * see its token.
 * @throws {Error} unless each archive of npm has one manifest, which is that of its package.
 */
export function checkNpmArchives(folder: string): void {
  for (const [name, archive] of Object.entries(npmArchives)) {
    // With a second manifest, the output is not JSON.
    const manifests = ["--exclude=package/node_modules", "--wildcards", "*package.json"];
    const args = ["-xzOf", join(folder, archive), ...manifests];
    const found = JSON.parse(execFileSync("tar", args, { encoding: "utf8" }));
    if (found.name !== name || found.version !== version || "publishConfig" in found) {
      throw new Error(`${archive} is not ${name}@${version}, or has a publishConfig.`);
    }
  }
}
