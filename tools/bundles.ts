/**
 * Writes the code of the npm packages: the library, the command, the sidecar and the console.
 * `npm run build` runs it, so that the tests run what users get. A bundled program starts with half
 * the CPU time of a compiled one, which loads a thousand files.
 */
import {
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { build, type BuildOptions, type Plugin } from "rolldown";
import { transformSync } from "rolldown/utils";
import * as realTimers from "../clients/typescript/injected/real-timers.ts";
import manifest from "../package.json" with { type: "json" };
import { compactOutput, unbundledPackages } from "../rolldown.config.ts";
import { nodeVersion } from "../runtime/process/node-version.ts";
import { licences } from "./licences.ts";

/** The content of each file, by its path in dist/. */
type Files = Record<string, string>;

const top = join(import.meta.dirname, "..");
const dist = join(top, "dist");

/** With a strict installer such as pnpm, only koffi itself can resolve its native part. */
const installedPackages = [...unbundledPackages, "koffi"];

function read(...parts: string[]): string {
  return readFileSync(join(...parts), "utf8");
}

async function consolePage(): Promise<Files> {
  const source = join(top, "cli/console/page");
  // Their licences demand that each copy has the notice.
  const notices = ["preact", "uplot"].map(
    (name) => `/*! ${name}\n${read(top, "node_modules", name, "LICENSE")}*/\n`,
  );
  const { output } = await build({
    input: join(source, "main.tsx"),
    platform: "browser",
    tsconfig: join(source, "tsconfig.json"),
    output: { minify: true },
    write: false,
  });
  const chartStyle = read(top, "node_modules/uplot/dist/uPlot.min.css");
  return {
    "console/index.html": read(source, "index.html"),
    "console/icon.svg": read(source, "icon.svg"),
    "console/page.css": chartStyle + read(source, "page.css"),
    "console/page.js": notices.join("") + output[0].code,
  };
}

async function programs(): Promise<Files> {
  return bundled("", {
    input: { "cli/main": "cli/main.ts", "sidecar/main": "sidecar/main.ts" },
    external: installedPackages,
    plugins: [licences(["preact", "uplot"])],
    output: { ...compactOutput, chunkFileNames: "chunks/[name].js" },
  });
}

/** Makes a chunk for each dynamic import of the client, and lets `importChunk` load it by name. */
function hiddenImports(): Plugin {
  const names = new Set<string>();
  const dynamicImport = /(?<!typeof )\bimport\(\s*"(\.[^"]+)"\s*\)/g;
  return {
    name: "hidden-imports",
    transform: {
      filter: { id: [join(top, "clients/typescript/**"), join(top, "cli/relief.ts")] },
      handler(code, importer) {
        return code.replaceAll(dynamicImport, (_, path: string) => {
          const id = join(dirname(importer), path);
          const name = relative(top, id).replace(/\.ts$/, "").replaceAll(/\W/g, "-");
          if (!names.has(name)) this.emitFile({ type: "chunk", id, fileName: `chunks/${name}.js` });
          names.add(name);
          return `importChunk("#spillway/${name}")`;
        });
      },
    },
  };
}

/** Lets our own code, but not that of packages, take globals from clients/typescript/injected. */
function injectedGlobals(): Plugin {
  const folder = join(top, "clients/typescript/injected");
  const timers = Object.keys(realTimers).map((name) => [
    name in globalThis ? name : `process.${name}`,
    [join(folder, "real-timers.ts"), name],
  ]);
  const importChunk = [join(folder, "import-chunk.ts"), "importChunk"];
  const inject = { ...Object.fromEntries(timers), importChunk };
  return {
    name: "injected-globals",
    transform: {
      filter: { id: { include: /\.ts$/, exclude: /node_modules/ } },
      handler: (code, id) => transformSync(id, code, { inject }).code,
    },
  };
}

/** It is not minified, because its lines appear in the stack traces of users' programs. */
async function library(): Promise<Files> {
  const entries = Object.values(manifest.exports).map(({ types, default: bundle }) => [
    basename(bundle, ".js"),
    types.replace(/^\.\/dist\/(.*)\.d\.ts$/, "$1.ts"),
  ]);
  // The library uses the program's own copies of these.
  const shared = [/^@bufbuild\/protobuf($|\/)/, "express-session"];
  return bundled("library/", {
    input: Object.fromEntries(entries),
    external: [...installedPackages, ...shared],
    plugins: [hiddenImports(), injectedGlobals(), licences()],
    transform: { target: `node${nodeVersion}` },
    // An entry that needs one name of this file would otherwise load all that the file lists.
    treeshake: { moduleSideEffects: [{ test: /shared-with-clients\.ts$/, sideEffects: false }] },
    // The compiler of schemas shares a chunk with Fastify, which runs it only on demand too.
    checks: { ineffectiveDynamicImport: false },
    output: {
      charset: "ascii",
      comments: { legal: true, annotation: true, jsdoc: false },
      chunkFileNames: "chunks/[name].js",
    },
  });
}

async function bundled(folder: string, options: BuildOptions): Promise<Files> {
  const { output } = await build({
    ...options,
    cwd: top,
    platform: "node",
    write: false,
  });
  return Object.fromEntries(
    output.map((it) => [folder + it.fileName, it.type === "chunk" ? it.code : String(it.source)]),
  );
}

/** `schemaSql` reads these from beside its own file, which is a chunk of the command. */
function sqlFiles(): Files {
  const source = join(top, "sidecar/work/postgres");
  const names = globSync("sql/**/*.sql", { cwd: source });
  return Object.fromEntries(names.map((name) => [`chunks/${name}`, read(source, name)]));
}

const files = {
  ...sqlFiles(),
  ...(await consolePage()),
  ...(await programs()),
  ...(await library()),
};
for (const [name, text] of Object.entries(files)) {
  const path = join(dist, name);
  mkdirSync(dirname(path), { recursive: true });
  if (existsSync(path) && read(path) === text) continue;
  // A program that starts during a build must not read half a file.
  writeFileSync(`${path}.${process.pid}`, text);
  renameSync(`${path}.${process.pid}`, path);
}
for (const name of globSync(["chunks/*.js", "library/**/*.js"], { cwd: dist })) {
  if (!(name in files)) rmSync(join(dist, name));
}
