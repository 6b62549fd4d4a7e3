/**
 * Makes the two npm packages from `dist`: the library `spillway`, which an application depends on,
 * and the command `spillway-cli`. Their manifests derive from the checkout's, which is private.
 */
import { execFileSync } from "node:child_process";
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { build } from "rolldown";
import { dts } from "rolldown-plugin-dts";
import manifest from "../../package.json" with { type: "json" };
import { commandNodeVersion, libraryNodeVersion } from "../../runtime/process/node-version.ts";
import { repository } from "./destination.ts";

const top = join(import.meta.dirname, "../..");
const { version, license, type, dependencies } = manifest;

/** The file that `packNpmPackages` writes for each package, by the package's name. */
export const npmArchives = {
  spillway: `spillway-${version}.tgz`,
  "spillway-cli": `spillway-cli-${version}.tgz`,
} as const;

const commonFields = {
  version,
  license,
  type,
  keywords: ["job queue", "task queue", "background jobs", "session store", "kubernetes"],
  repository: { type: "git", url: `git+${repository}.git` },
  homepage: repository,
  bugs: `${repository}/issues`,
};

/** The bundles contain all other packages. */
function installedBeside(name: keyof typeof dependencies): Record<string, string> {
  const names = [name, "@fails-components/webtransport", "koffi", "lmdb"] as const;
  return Object.fromEntries(names.map((it) => [it, dependencies[it]]));
}

function copy(folder: string, patterns: readonly string[]): void {
  for (const path of globSync(patterns, { cwd: top })) {
    cpSync(join(top, path), join(folder, path), { recursive: true });
  }
}

async function stageLibrary(folder: string): Promise<object> {
  const entries = Object.entries(manifest.exports).map(([path, { types, default: bundle }]) => ({
    path,
    types,
    name: basename(bundle, ".js"),
  }));
  cpSync(join(top, "dist/library"), join(folder, "dist"), { recursive: true });
  copy(folder, ["proto/spillway"]);
  // The compiler's declarations import packages that a user does not have, such as pino.
  await build({
    cwd: top,
    input: Object.fromEntries(entries.map(({ name, types }) => [`${name}.d`, types])),
    external: /^[^./]/,
    treeshake: { moduleSideEffects: false },
    plugins: [dts({ dtsOnly: true, tsconfig: false })],
    output: { dir: join(folder, "dist"), chunkFileNames: "types/[name].js" },
  });
  return {
    description: manifest.description,
    engines: { node: `>=${libraryNodeVersion}` },
    exports: Object.fromEntries(
      entries.map(({ path, name }) => [
        path,
        { types: `./dist/${name}.d.ts`, default: `./dist/${name}.js` },
      ]),
    ),
    imports: { "#lua": "./dist/lua.wasm" },
    dependencies: installedBeside("@bufbuild/protobuf"),
    // Only `spillway/relief` needs buf, and only if its manifests name .proto files.
    peerDependencies: { ...manifest.peerDependencies, "@bufbuild/buf": "^1.0.0" },
    peerDependenciesMeta: { ...manifest.peerDependenciesMeta, "@bufbuild/buf": { optional: true } },
  };
}

async function stageCommand(folder: string): Promise<object> {
  copy(folder, ["dist/{cli,sidecar}/main.js", "dist/{chunks,console,THIRD-PARTY-LICENSES}"]);
  // `spillway init` copies the example, and error messages name pages.
  copy(folder, ["crds", "docs", "examples/welcome-mails"]);
  return {
    description:
      "The command of Spillway: run queues and sessions on one machine, and operate them",
    engines: { node: `>=${commandNodeVersion}` },
    bin: manifest.bin,
    imports: { ...manifest.imports, "#lua": "./dist/lua.wasm" },
    dependencies: installedBeside("@bufbuild/buf"),
  };
}

/** Writes `npmArchives` into a folder that exists. `dist` must have been built. */
export async function packNpmPackages(destination: string): Promise<void> {
  const stages = { spillway: stageLibrary, "spillway-cli": stageCommand };
  for (const [name, stage] of Object.entries(stages)) {
    const folder = mkdtempSync(join(tmpdir(), "spillway-package-"));
    try {
      const fields = { name, ...commonFields, ...(await stage(folder)) };
      writeFileSync(join(folder, "package.json"), `${JSON.stringify(fields, undefined, 2)}\n`);
      copy(folder, ["README.md", "LICENSE", "CHANGELOG.md"]);
      const lua = readFileSync(createRequire(import.meta.url).resolve("#lua"));
      writeFileSync(join(folder, "dist/lua.wasm"), lua);
      execFileSync("npm", ["pack", "--silent", "--pack-destination", destination], { cwd: folder });
    } finally {
      rmSync(folder, { recursive: true });
    }
  }
}
