/**
 * Writes the bundled parts of the npm package: the console's page, the command and the sidecar.
 * `npm run build` runs it. A bundled program starts with half the CPU time of a compiled one, which
 * loads a thousand files.
 */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { build } from "rolldown";
import { compactOutput, unbundledPackages } from "../rolldown.config.ts";

/** The content of each file, by its path in dist/. */
type Files = Record<string, string>;

const top = join(import.meta.dirname, "..");
const dist = join(top, "dist");
const chunkFolder = "chunks";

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
  const { output } = await build({
    cwd: top,
    input: { "cli/main": "cli/main.ts", "sidecar/main": "sidecar/main.ts" },
    platform: "node",
    // With a strict installer such as pnpm, only koffi itself can resolve its native part.
    external: [...unbundledPackages, "koffi"],
    output: { ...compactOutput, chunkFileNames: `${chunkFolder}/[name].js` },
    write: false,
  });
  const chunks = output.filter((it) => it.type === "chunk");
  return {
    ...Object.fromEntries(chunks.map((it) => [it.fileName, it.code])),
    "THIRD-PARTY-LICENSES": licencesOf(chunks.flatMap((it) => it.moduleIds)),
  };
}

/** Returns the licences of the packages that these modules belong to. */
function licencesOf(modulePaths: readonly string[]): string {
  const folders = modulePaths.flatMap((it) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(it) ?? []);
  const notices = [...new Set(folders)].map((folder) => {
    const manifest = JSON.parse(read(folder, "package.json")) as Record<string, string>;
    const texts = readdirSync(folder)
      .filter((name) => /^(licen[cs]e|notice|copying)/i.test(name))
      .map((name) => read(folder, name));
    const { name, version, license } = manifest;
    return [`===== ${name} ${version} (${license})`, ...texts].join("\n\n");
  });
  return `${[...new Set(notices)].sort().join("\n\n")}\n`;
}

const files = { ...(await consolePage()), ...(await programs()) };
for (const [name, text] of Object.entries(files)) {
  const path = join(dist, name);
  mkdirSync(dirname(path), { recursive: true });
  if (existsSync(path) && read(path) === text) continue;
  // A program that starts during a build must not read half a file.
  writeFileSync(`${path}.${process.pid}`, text);
  renameSync(`${path}.${process.pid}`, path);
}
for (const name of readdirSync(join(dist, chunkFolder))) {
  if (!(`${chunkFolder}/${name}` in files)) rmSync(join(dist, chunkFolder, name));
}
