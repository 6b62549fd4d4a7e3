/**
 * Makes the two npm packages from `dist`: the library `spillway`, which an application depends on,
 * and the command `spillway-cli`. Their manifests derive from the checkout's, which is private.
 */
import { execFileSync } from "node:child_process";
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire, findPackageJSON } from "node:module";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { build } from "rolldown";
import { dts } from "rolldown-plugin-dts";
import manifest from "../../package.json" with { type: "json" };
import { nodeVersion } from "../../runtime/process/node-version.ts";
import { repository } from "./destination.ts";

const top = join(import.meta.dirname, "../..");
const { version, license, type, dependencies } = manifest;

type Name = keyof typeof dependencies;

const commonFields = {
  version,
  license,
  type,
  keywords: ["job queue", "task queue", "background jobs", "session store", "kubernetes"],
  repository: { type: "git", url: `git+${repository}.git` },
  homepage: repository,
  bugs: `${repository}/issues`,
};

/** The members of a package.json that say what is installed with the package. */
interface Installed {
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
}

/** Their install scripts only compile an addon if there is no binary for the platform. */
const nativePackages = ["koffi", "lmdb"] as const;

/** Buf's package has the same licence as ours, but lacks the text that each copy must include. */
function licenceOfBuf(source: string): string {
  const copyright = /Copyright \d.*/;
  const [notice] = copyright.exec(readFileSync(join(source, "index.js"), "utf8")) ?? [];
  if (notice === undefined) throw new Error(`${source}/index.js has no copyright notice`);
  return readFileSync(join(top, "LICENSE"), "utf8").replace(copyright, notice);
}

/**
 * Copies a package and its dependencies into a folder's node_modules, without install scripts and
 * the C sources that those compile.
 * @param importer a file from which the package resolves.
 * @returns its optional dependencies, which are its binaries for each platform.
 */
function bundleDependency(folder: string, name: string, importer = import.meta.filename): object {
  const file = findPackageJSON(name, importer) ?? name;
  const source = dirname(file);
  const target = join(folder, "node_modules", name);
  const needed = ["**/*.{js,cjs,mjs}", "**/{LICENSE,COPYRIGHT}*", "bin/buf"];
  // The scripts in a package's dist/ are for browsers, and koffi's interp.js is part of its binary.
  const exclude = ["node_modules", "**/test*", "dist/*.js", "**/interp.js"];
  for (const path of globSync(needed, { cwd: source, exclude })) {
    cpSync(join(source, path), join(target, path));
  }
  if (name === "@bufbuild/buf") writeFileSync(join(target, "LICENSE"), licenceOfBuf(source));
  const { optionalDependencies = {}, ...own }: Installed = JSON.parse(readFileSync(file, "utf8"));
  const fields = { ...own, scripts: undefined, bin: undefined, gypfile: undefined };
  writeFileSync(join(target, "package.json"), JSON.stringify(fields, undefined, 2));
  for (const it of Object.keys(own.dependencies ?? {})) bundleDependency(target, it, file);
  return optionalDependencies;
}

/**
 * Our code contains all other packages. pnpm fails on install scripts that the user has not
 * approved, so packages that have one are inside our archive. Only their binaries are installed.
 */
function stageDependencies(folder: string, plain: readonly Name[], bundled: readonly Name[]) {
  const names = [...plain, "@fails-components/webtransport", ...bundled] as const;
  const binaries = bundled.map((name) => bundleDependency(folder, name));
  return {
    dependencies: Object.fromEntries(names.map((it) => [it, dependencies[it]])),
    bundleDependencies: bundled,
    optionalDependencies: Object.assign({}, ...binaries),
  };
}

/** Jest cannot load ES modules without a flag, so each file gets a twin in CommonJS. */
async function addCommonJs(dist: string): Promise<void> {
  await build({
    cwd: dist,
    input: globSync("**/*.js", { cwd: dist }).map((path) => join(dist, path)),
    external: /^[^./]/,
    platform: "node",
    output: {
      dir: dist,
      format: "cjs",
      exports: "named",
      esModule: true,
      charset: "ascii",
      preserveModules: true,
      entryFileNames: "[name].cjs",
      dynamicImportInCjs: false,
    },
  });
  for (const path of globSync(join(dist, "**/*.d.ts"))) {
    const types = readFileSync(path, "utf8").replaceAll(/(?<="\.[^"]+)\.js"/g, '.cjs"');
    writeFileSync(path.replace(/ts$/, "cts"), types);
  }
}

/** Node and bundlers take the ES module also for `require`, so that a program has one copy. */
function conditionsOf(stem: string): object {
  return {
    types: { require: `${stem}.d.cts`, default: `${stem}.d.ts` },
    module: `${stem}.js`,
    "module-sync": `${stem}.js`,
    require: `${stem}.cjs`,
    default: `${stem}.js`,
  };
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
  await addCommonJs(join(folder, "dist"));
  return {
    description: manifest.description,
    engines: { node: `>=${nodeVersion}` },
    exports: Object.fromEntries(
      entries.map(({ path, name }) => [path, conditionsOf(`./dist/${name}`)]),
    ),
    // TypeScript 5 does not read `exports` in a project with `"module": "commonjs"`.
    types: "./dist/index.d.cts",
    typesVersions: {
      "*": Object.fromEntries(entries.map(({ name }) => [name, [`./dist/${name}.d.cts`]])),
    },
    imports: {
      "#lua": "./dist/lua.wasm",
      "#spillway/*": { require: "./dist/chunks/*.cjs", default: "./dist/chunks/*.js" },
    },
    ...stageDependencies(folder, ["@bufbuild/protobuf"], nativePackages),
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
    engines: { node: `>=${nodeVersion}` },
    bin: manifest.bin,
    imports: { ...manifest.imports, "#lua": "./dist/lua.wasm", "#spillway/*": undefined },
    ...stageDependencies(folder, [], [...nativePackages, "@bufbuild/buf"]),
  };
}

/** Writes `npmArchives` of files.ts into a folder that exists. `dist` must have been built. */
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
