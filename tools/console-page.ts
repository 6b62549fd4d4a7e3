/** Bundles cli/console/page into the files that the console serves. `npm run build` runs it. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "rolldown";

const top = join(import.meta.dirname, "..");
const source = join(top, "cli/console/page");
const target = join(top, "dist/console");

function read(...parts: string[]): string {
  return readFileSync(join(...parts), "utf8");
}

/** Their licences demand that each copy has the notice. */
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

const files = {
  "index.html": read(source, "index.html"),
  "icon.svg": read(source, "icon.svg"),
  "page.css": read(top, "node_modules/uplot/dist/uPlot.min.css") + read(source, "page.css"),
  "page.js": notices.join("") + output[0].code,
};

mkdirSync(target, { recursive: true });
for (const [name, text] of Object.entries(files)) {
  const path = join(target, name);
  // A console that starts during a build must not read half a file.
  if (!existsSync(path) || read(path) !== text) writeFileSync(path, text);
}
